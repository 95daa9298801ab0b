package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// MaxMetaBytes limits the encoded metadata of a member. memberlist panics on larger metadata.
const MaxMetaBytes = 512

// Role is the kind of a member.
type Role string

// These are the roles of a member.
const (
	Node   Role = "node"
	Router Role = "router"
)

// Meta is the metadata that a member publishes about itself.
type Meta struct {
	ID   string `json:"i"`
	Role Role   `json:"r"`
	// Incarnation identifies a node's data directory.
	Incarnation string `json:"n,omitempty"`
	// ClusterSettings describes the fixed settings of the cluster, such as "6 shards, a retention of 15m0s". Nodes with
	// different settings are rejected.
	ClusterSettings string `json:"f,omitempty"`

	// PeerAddr is the address of the peer port. It is empty for a router.
	PeerAddr string `json:"p,omitempty"`

	// These fields are set only for a router, because nodes report them over the peer port.
	DataAddr  string `json:"h,omitempty"`
	AdminAddr string `json:"o,omitempty"`
	Version   string `json:"v,omitempty"`

	Leaving bool `json:"l,omitempty"` // The member is shutting down gracefully.
}

func (f *Meta) encode() ([]byte, error) {
	b, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	if len(b) > MaxMetaBytes {
		return nil, fmt.Errorf("the gossip metadata of %s %q is %d bytes, but the limit is %d: use shorter hostnames",
			f.Role, f.ID, len(b), MaxMetaBytes)
	}
	return b, nil
}

var errInvalidMeta = errors.New("invalid member metadata")

// decodeMeta decodes and validates a member's metadata. It ignores fields from later versions.
func decodeMeta(b []byte) (f Meta, err error) {
	if len(b) > MaxMetaBytes || json.Unmarshal(b, &f) != nil || f.ID == "" {
		return f, errInvalidMeta
	}
	return f, nil
}

// nameSeparator separates the ID and the start time in a member's name. IDs have no @.
const nameSeparator = "@"

// formatMemberlistName returns a member's name in memberlist, which is unique to one run of its process.
func formatMemberlistName(role Role, id string, started int64) string {
	return string(role) + "/" + id + nameSeparator + strconv.FormatInt(started, 36)
}

// parseStartTime extracts the start time, in Unix nanoseconds, from a result of formatMemberlistName. It returns false
// if name is malformed.
func parseStartTime(name string) (started int64, ok bool) {
	_, after, ok := strings.CutLast(name, nameSeparator)
	if !ok {
		return 0, false
	}
	started, err := strconv.ParseInt(after, 36, 64)
	return started, err == nil
}
