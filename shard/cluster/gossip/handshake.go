package gossip

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"
)

// A handshake is one request and one response on a separate TCP connection. The client sends the magic string
// first. Each message consists of a two-byte length and JSON. The magic cannot be confused with memberlist's
// messages, which start with a type byte that is never 'S'.
const (
	handshakeMagic   = "STKDGSP1"
	maxHandshakeLen  = 2048
	handshakeTimeout = 2 * time.Second
)

// handshakeMessage is both the request and the response of a handshake.
type handshakeMessage struct {
	ClusterID string `json:"cluster,omitempty"` // Empty if the sender does not know its cluster yet.
	Name      string `json:"name,omitempty"`
	Meta      *Meta  `json:"facts,omitempty"` // The sender's metadata.
	Rejection string `json:"refused,omitempty"`
	// LiveNode is set in a router's response to a query, so that a new node can join through a router.
	LiveNode *Meta `json:"node,omitempty"`
}

// dialHandshake connects to addr and performs a handshake.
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
		if op, ok := errors.AsType[*net.OpError](err); ok {
			// Omit the local port, which changes with each attempt, so that a repeated failure has the same text
			// and is logged only once.
			op.Source = nil
		}
		return resp, fmt.Errorf("no response from the gossip port: %w", err)
	}
	return resp, nil
}

// exchangeHandshake sends req on an open connection and reads the response. A server of another protocol may close
// the connection at any point, so the caller reports all errors alike.
func exchangeHandshake(c io.ReadWriter, req handshakeMessage) (resp handshakeMessage, err error) {
	if _, err := io.WriteString(c, handshakeMagic); err != nil {
		return resp, err
	}
	if err := writeHandshake(c, req); err != nil {
		return resp, err
	}
	return readHandshake(c)
}

// serveHandshake responds to a handshake whose magic has already been read, and closes c.
func (m *Membership) serveHandshake(c net.Conn) {
	defer func() { _ = c.Close() }()
	req, err := readHandshake(c)
	if err != nil {
		m.metrics.rejected.WithLabelValues(rejectedHandshake).Inc()
		return
	}
	self := m.currentMeta()
	resp := handshakeMessage{ClusterID: m.cfg.ClusterID, Name: m.memberlistName, Meta: &self}
	if nodes := m.View().Alive(Node); req.ClusterID == "" && self.Role == Router && len(nodes) > 0 {
		resp.LiveNode = &nodes[rand.N(len(nodes))].Meta // If the client cannot reach that node, its retry gets another.
	}
	if err := m.checkHandshake(req); err != nil {
		resp.Rejection = err.Error()
		m.metrics.rejected.WithLabelValues(rejectedMember).Inc()
	}
	_ = writeHandshake(c, resp) // If this fails, the client retries.
}

// checkHandshake returns an error if the sender of req cannot be a member. A request without a cluster ID is only a
// query, and is always accepted.
func (m *Membership) checkHandshake(req handshakeMessage) error {
	if req.ClusterID == "" {
		return nil
	}
	if req.ClusterID != m.cfg.ClusterID {
		return fmt.Errorf("it belongs to cluster %s, not to cluster %s", m.cfg.ClusterID, req.ClusterID)
	}
	if req.Meta == nil {
		return errors.New("the handshake does not identify the sender")
	}
	return m.cfg.checkMember(req.Meta)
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
