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

	clusterLen = 16

	// greetingLen is the fixed part of a greeting: magic 4, format 1, purpose 1, shard 2,
	// cluster 16, length of the target's id 1, length of the own id 1, process 2.
	greetingLen = 28
)

// Purpose is what a connection is for.
type Purpose uint8

const (
	forFrames Purpose = iota
	// Snapshots of Raft; see Endpoint.Open.
	Snapshots
	// Backups, and what restores them.
	Backups

	purposes
)

// greeting is what the dialling side says first. It names the cluster and the node it wants,
// so that a connection that ends up elsewhere (an address that changed hands) is closed
// before it carries a message. Its format is that of all that follows, in both directions.
type greeting struct {
	format       format.Version
	purpose      Purpose
	shard        uint16
	cluster      string // hex
	target, self string
	process      uint16 // random; 0: a router, or an older version
}

// verdict is the accepting side's answer, one byte. With welcomeBy follow the two bytes of its own process,
// for those who have told theirs.
type verdict uint8

const (
	welcome verdict = iota + 1
	newerFormat
	otherCluster
	otherNode
	notThatNode
	alreadyHere
	welcomeBy
)

var verdicts = map[verdict]string{
	newerFormat:  "it runs an older version that does not support the cluster's format",
	otherCluster: "it belongs to another cluster",
	otherNode:    "a different node responds at this address",
	notThatNode:  "the certificate does not match the node named in the handshake",
	alreadyHere:  ErrTwin.Error(),
}

// greet performs the dialling side of the handshake, and returns the process on the other side.
func greet(c net.Conn, g greeting, deadline time.Time) (process uint16, err error) {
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
	if process, err = readAnswer(c); err != nil {
		return 0, err
	}
	return process, c.SetDeadline(time.Time{})
}

func readAnswer(r io.Reader) (process uint16, err error) {
	var answer [3]byte
	if _, err := io.ReadFull(r, answer[:1]); err != nil {
		return 0, fmt.Errorf("no response to the handshake: %w", err)
	}
	switch v := verdict(answer[0]); v {
	case welcome:
		return 0, nil
	case welcomeBy:
		_, err := io.ReadFull(r, answer[1:])
		return binary.BigEndian.Uint16(answer[1:]), err
	case alreadyHere:
		return 0, fmt.Errorf("the peer rejected the connection: %w", ErrTwin)
	default:
		why := verdicts[v]
		if why == "" {
			why = fmt.Sprintf("unknown handshake response %d", v)
		}
		return 0, errors.New("the peer rejected the connection: " + why)
	}
}

// answer encodes the accepting side's answer.
func (g greeting) answer(v verdict, process uint16) []byte {
	if v == welcome && g.process != 0 {
		return binary.BigEndian.AppendUint16([]byte{byte(welcomeBy)}, process)
	}
	return []byte{byte(v)}
}

// encode encodes the greeting.
func (g greeting) encode() (b []byte, err error) {
	cluster, err := hex.DecodeString(g.cluster)
	if err != nil || len(cluster) != clusterLen || len(g.target) > 255 || len(g.self) > 255 {
		return nil, fmt.Errorf("cannot encode handshake: cluster %q, from %q to %q", g.cluster, g.self, g.target)
	}
	b = append(b, Magic...)
	b = append(b, byte(g.format), byte(g.purpose))
	b = binary.BigEndian.AppendUint16(b, g.shard)
	b = append(b, cluster...)
	b = append(b, byte(len(g.target)), byte(len(g.self)))
	b = binary.BigEndian.AppendUint16(b, g.process)
	return append(append(b, g.target...), g.self...), nil
}

// readGreeting reads a greeting whose magic has been read. It takes no byte beyond it, and no
// more memory than two length bytes allow.
func readGreeting(r io.Reader) (g greeting, err error) {
	var fixed [greetingLen - len(Magic)]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return g, err
	}
	g.format = format.Version(fixed[0])
	g.purpose = Purpose(fixed[1])
	g.shard = binary.BigEndian.Uint16(fixed[2:])
	g.cluster = hex.EncodeToString(fixed[4 : 4+clusterLen])
	g.process = binary.BigEndian.Uint16(fixed[22:])
	names := make([]byte, int(fixed[20])+int(fixed[21]))
	if _, err := io.ReadFull(r, names); err != nil {
		return g, err
	}
	g.target, g.self = string(names[:fixed[20]]), string(names[fixed[20]:])
	return g, nil
}
