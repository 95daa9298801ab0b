package gossip

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// MaxFacts is the limit for the encoded facts of a member; memberlist panics beyond it.
const MaxFacts = 512

// Role is the kind of a member.
type Role string

// Roles.
const (
	Node   Role = "node"
	Router Role = "router"
)

// Facts is what a member publishes about itself.
type Facts struct {
	ID   string `json:"i"`
	Role Role   `json:"r"`
	// Incarnation identifies a node's data directory.
	Incarnation string `json:"n,omitempty"`
	// Fingerprint has the settings that are fixed for the cluster, such as "16 shards,
	// formats 1.1.1.1". Members with another one are refused.
	Fingerprint string `json:"f,omitempty"`

	// Peer is the address of the peer port; empty for a router.
	Peer string `json:"p,omitempty"`

	Leaving bool `json:"l,omitempty"` // it is leaving the gossip
}

func (f *Facts) encode() ([]byte, error) {
	b, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	if len(b) > MaxFacts {
		return nil, fmt.Errorf("the gossip metadata of %s %q is %d bytes, but the limit is %d: use shorter hostnames", f.Role, f.ID, len(b), MaxFacts)
	}
	return b, nil
}

var errInvalidMeta = errors.New("invalid member metadata")

// decodeMeta ignores fields of later versions.
func decodeMeta(b []byte) (f Facts, err error) {
	if len(b) > MaxFacts || json.Unmarshal(b, &f) != nil || f.ID == "" {
		return f, errInvalidMeta
	}
	return f, nil
}

// nameSeparator separates the ID and the start time in a member's name. IDs have no @.
const nameSeparator = "@"

// memberName is unique to one run of a member.
func memberName(role Role, id string, started int64) string {
	return string(role) + "/" + id + nameSeparator + strconv.FormatInt(started, 36)
}

// parseStartTime is when the member with this name started; false: it is no such name.
func parseStartTime(name string) (started int64, ok bool) {
	i := strings.LastIndex(name, nameSeparator)
	if i < 0 {
		return 0, false
	}
	started, err := strconv.ParseInt(name[i+1:], 36, 64)
	return started, err == nil
}
