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
	handshakeMagic   = "STKDGSP1"
	maxHandshakeLen  = 2048
	handshakeTimeout = 2 * time.Second
)

// handshakeMessage is the message in both directions.
type handshakeMessage struct {
	Cluster string `json:"cluster,omitempty"` // empty in the question of a member that does not know
	Name    string `json:"name,omitempty"`
	Facts   *Facts `json:"facts,omitempty"` // of who speaks
	Refused string `json:"refused,omitempty"`
}

// dialHandshake sends a greeting to an address.
func dialHandshake(ctx context.Context, addr string, req handshakeMessage) (resp handshakeMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return resp, err
	}
	defer func() { _ = c.Close() }()
	deadline, _ := ctx.Deadline()
	_ = c.SetDeadline(deadline)
	if resp, err = exchangeHandshake(c, req); err != nil {
		if op := (*net.OpError)(nil); errors.As(err, &op) {
			op.Source = nil // a port of each attempt's own: the same failure is to read the same, and be logged once
		}
		return resp, fmt.Errorf("no response from the gossip port: %w", err)
	}
	return resp, nil
}

// exchangeHandshake sends a greeting on an open connection. Another kind of server may close
// the connection before, during or after that; the error is the same.
func exchangeHandshake(c io.ReadWriter, req handshakeMessage) (resp handshakeMessage, err error) {
	if _, err := io.WriteString(c, handshakeMagic); err != nil {
		return resp, err
	}
	if err := writeHandshake(c, req); err != nil {
		return resp, err
	}
	return readHandshake(c)
}

func (m *Membership) serveHandshake(c net.Conn) {
	defer func() { _ = c.Close() }()
	req, err := readHandshake(c)
	if err != nil {
		m.metrics.rejected.WithLabelValues(rejectedHandshake).Inc()
		return
	}
	self := m.currentMeta()
	resp := handshakeMessage{Cluster: m.cfg.Cluster, Name: m.name, Facts: &self}
	if err := m.checkHandshake(req); err != nil {
		resp.Refused = err.Error()
		m.metrics.rejected.WithLabelValues(rejectedMember).Inc()
	}
	_ = writeHandshake(c, resp) // the other side will retry
}

// checkHandshake returns why the sender can't be a member, if so.
func (m *Membership) checkHandshake(req handshakeMessage) error {
	if req.Cluster == "" {
		return nil
	}
	if req.Cluster != m.cfg.Cluster {
		return fmt.Errorf("it belongs to cluster %s, not to cluster %s", m.cfg.Cluster, req.Cluster)
	}
	if req.Facts == nil {
		return errors.New("the handshake does not identify the sender")
	}
	return m.cfg.checkMember(req.Facts)
}

func writeHandshake(w io.Writer, h handshakeMessage) error {
	b, err := json.Marshal(h)
	if err != nil || len(b) > maxHandshakeLen {
		return fmt.Errorf("invalid handshake of %d bytes: %w", len(b), err)
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...))
	return err
}

func readHandshake(r io.Reader) (h handshakeMessage, err error) {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return h, err
	}
	n := binary.BigEndian.Uint16(size[:])
	if n > maxHandshakeLen {
		return h, fmt.Errorf("invalid handshake size: %d bytes", n)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, err
	}
	return h, json.Unmarshal(b, &h)
}
