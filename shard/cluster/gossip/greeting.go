package gossip

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// A greeting is one question and one answer on a connection of its own: the
// magic, then for each a length of two bytes and JSON. memberlist's own messages
// begin with their type, which is never an S.
const (
	greetingMagic = "STKDGSP1"
	maxGreeting   = 2048
	greetTimeout  = 2 * time.Second
)

// hello is the message in both directions.
type hello struct {
	Cluster string `json:"cluster,omitempty"` // empty in the question of a member that does not know
	Name    string `json:"name,omitempty"`
	Facts   *Facts `json:"facts,omitempty"` // of who speaks
	Refused string `json:"refused,omitempty"`
}

// greet sends a greeting to an address.
func greet(ctx context.Context, addr string, question hello) (answer hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return answer, err
	}
	defer func() { _ = c.Close() }()
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	if answer, err = ask(c, question); err != nil {
		if op := (*net.OpError)(nil); errors.As(err, &op) {
			op.Source = nil // a port of each attempt's own: the same failure is to read the same, and be logged once
		}
		return answer, fmt.Errorf("no response from the gossip port: %w", err)
	}
	return answer, nil
}

// ask sends a greeting on an open connection. Another kind of server may close
// the connection before, during or after that; the error is the same.
func ask(c io.ReadWriter, question hello) (answer hello, err error) {
	if _, err := io.WriteString(c, greetingMagic); err != nil {
		return answer, err
	}
	if err := writeHello(c, question); err != nil {
		return answer, err
	}
	return readHello(c)
}

func (m *Membership) answer(c net.Conn) {
	defer func() { _ = c.Close() }()
	question, err := readHello(c)
	if err != nil {
		m.metrics.refused.WithLabelValues(refusedGreeting).Inc()
		return
	}
	self := m.facts()
	reply := hello{Cluster: m.cfg.Cluster, Name: m.name, Facts: &self}
	if err := m.refusal(question); err != nil {
		reply.Refused = err.Error()
		m.metrics.refused.WithLabelValues(refusedMember).Inc()
	}
	_ = writeHello(c, reply) // the other side will retry
}

// refusal returns why the sender can't be a member, if so.
func (m *Membership) refusal(question hello) error {
	if question.Cluster == "" {
		return nil
	}
	if question.Cluster != m.cfg.Cluster {
		return fmt.Errorf("it belongs to cluster %s, not to cluster %s", m.cfg.Cluster, question.Cluster)
	}
	if question.Facts == nil {
		return errors.New("the handshake does not identify the sender")
	}
	return m.cfg.admits(question.Facts)
}

func writeHello(w io.Writer, h hello) error {
	b, err := json.Marshal(h)
	if err != nil || len(b) > maxGreeting {
		return fmt.Errorf("invalid handshake of %d bytes: %w", len(b), err)
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	return err
}

func readHello(r io.Reader) (h hello, err error) {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return h, err
	}
	n := binary.BigEndian.Uint16(size[:])
	if n > maxGreeting {
		return h, fmt.Errorf("invalid handshake size: %d bytes", n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, err
	}
	return h, json.Unmarshal(b, &h)
}
