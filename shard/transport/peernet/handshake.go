package peernet

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"stockade/raftfsm/format"
)

const (
	// Magic opens every connection. It differs from the first bytes of HTTP/2 and of a TLS
	// record.
	Magic = "STKD"

	// HandshakeTimeout bounds how long a connection may take to say who it is.
	HandshakeTimeout = 5 * time.Second

	clusterIDLen = 16

	// handshakeLen is the fixed part of a greeting: magic 4, format 1, purpose 1, shard 2,
	// cluster 16, length of the target's id 1, length of the own id 1, process 2.
	handshakeLen = 28
)

// Purpose is what a connection is for.
type Purpose uint8

const (
	purposeFrames Purpose = iota
	// Snapshots of Raft; see Endpoint.Open.
	Snapshots
	// Backups, and what restores them.
	Backups

	numPurposes
)

// handshake is what the dialling side says first. It names the cluster and the node it wants,
// so that a connection that ends up elsewhere (an address that changed hands) is closed
// before it carries a message. Its format is that of all that follows, in both directions.
type handshake struct {
	format       format.Version
	purpose      Purpose
	shard        uint16
	cluster      string // hex
	target, self string
	processID    uint16 // random; 0: a router, or an older version
}

// handshakeReply is the accepting side's answer, one byte. With replyAcceptedWithID follow the two bytes of its own process,
// for those who have told theirs.
type handshakeReply uint8

const (
	replyAccepted handshakeReply = iota + 1
	replyUnsupportedFormat
	replyWrongCluster
	replyWrongNode
	replyUnauthorized
	replyDuplicateNode
	replyAcceptedWithID
)

var rejectionMessages = map[handshakeReply]string{
	replyUnsupportedFormat: "it runs an older version that does not support the cluster's format",
	replyWrongCluster:      "it belongs to another cluster",
	replyWrongNode:         "a different node responds at this address",
	replyUnauthorized:      "the certificate does not match the node named in the handshake",
	replyDuplicateNode:     ErrTwin.Error(),
}

// clientHandshake performs the dialling side of the handshake, and returns the process on the other side.
func clientHandshake(c net.Conn, g handshake, deadline time.Time) (processID uint16, err error) {
	b, err := g.encode()
	if err != nil {
		return 0, err
	}
	if err := c.SetDeadline(deadline); err != nil {
		return 0, err
	}
	if _, err := c.Write(b); err != nil {
		return 0, err
	}
	if processID, err = readHandshakeReply(c); err != nil {
		return 0, err
	}
	return processID, c.SetDeadline(time.Time{})
}

func readHandshakeReply(r io.Reader) (processID uint16, err error) {
	var reply [3]byte
	if _, err := io.ReadFull(r, reply[:1]); err != nil {
		return 0, fmt.Errorf("no response to the handshake: %w", err)
	}
	switch v := handshakeReply(reply[0]); v {
	case replyAccepted:
		return 0, nil
	case replyAcceptedWithID:
		_, err := io.ReadFull(r, reply[1:])
		return binary.BigEndian.Uint16(reply[1:]), err
	case replyDuplicateNode:
		return 0, fmt.Errorf("the peer rejected the connection: %w", ErrTwin)
	default:
		why := rejectionMessages[v]
		if why == "" {
			why = fmt.Sprintf("unknown handshake response %d", v)
		}
		return 0, errors.New("the peer rejected the connection: " + why)
	}
}

// encodeReply encodes the accepting side's answer.
func (g handshake) encodeReply(v handshakeReply, processID uint16) []byte {
	if v == replyAccepted && g.processID != 0 {
		return binary.BigEndian.AppendUint16([]byte{byte(replyAcceptedWithID)}, processID)
	}
	return []byte{byte(v)}
}

// encode encodes the greeting.
func (g handshake) encode() (b []byte, err error) {
	cluster, err := hex.DecodeString(g.cluster)
	if err != nil || len(cluster) != clusterIDLen || len(g.target) > 255 || len(g.self) > 255 {
		return nil, fmt.Errorf("cannot encode handshake: cluster %q, from %q to %q", g.cluster, g.self, g.target)
	}
	b = append(b, Magic...)
	b = append(b, byte(g.format), byte(g.purpose))
	b = binary.BigEndian.AppendUint16(b, g.shard)
	b = append(b, cluster...)
	b = append(b, byte(len(g.target)), byte(len(g.self)))
	b = binary.BigEndian.AppendUint16(b, g.processID)
	return append(append(b, g.target...), g.self...), nil
}

// readHandshake reads a greeting whose magic has been read. It takes no byte beyond it, and no
// more memory than two length bytes allow.
func readHandshake(r io.Reader) (g handshake, err error) {
	var fixed [handshakeLen - len(Magic)]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return g, err
	}
	g.format = format.Version(fixed[0])
	g.purpose = Purpose(fixed[1])
	g.shard = binary.BigEndian.Uint16(fixed[2:])
	g.cluster = hex.EncodeToString(fixed[4 : 4+clusterIDLen])
	g.processID = binary.BigEndian.Uint16(fixed[22:])
	names := make([]byte, int(fixed[20])+int(fixed[21]))
	if _, err := io.ReadFull(r, names); err != nil {
		return g, err
	}
	g.target, g.self = string(names[:fixed[20]]), string(names[fixed[20]:])
	return g, nil
}
