package api

import (
	"slices"
	"strconv"
	"strings"
)

// Cluster says which nodes and shards there are and how they are.
type Cluster struct {
	ClusterID        string  `json:"cluster_id"`
	Nodes            []Node  `json:"nodes"`
	Shards           []Shard `json:"shards"`
	FailureTolerance int     `json:"failure_tolerance"` // nodes that may fail now without stopping a shard
	RetentionSeconds int64   `json:"retention_seconds"` // how long a finished request answers for its key
	Format           int     `json:"format"`            // that the nodes write; all know it

	ReturnsForSeconds int64 `json:"returns_for_seconds,omitzero"` // how long sold units can be returned; 0: not known yet

	// WayBackUntil is when the cluster changes by itself to a newer format, which all nodes know. Until then each can
	// go back to the version from before.
	WayBackUntil Time `json:"way_back_until,omitzero"`

	SalesStopped *Sales `json:"sales_stopped,omitempty"` // nil: the cluster sells

	Operations []Operation `json:"operations,omitzero"` // as in Operations, where that is asked for
}

// Node is one process of the cluster.
type Node struct {
	ID      string `json:"id"`
	HTTP    string `json:"http"`
	Ops     string `json:"ops"`
	Peer    string `json:"peer"`
	Alive   bool   `json:"alive"`
	Version string `json:"version"`
	Format  int    `json:"format"` // the newest that it knows
	Zone    string `json:"zone,omitempty"`
	State   string `json:"state"`          // serving, drained, leaving or lost
	Seen    Time   `json:"seen,omitzero"`  // when it last answered, if it is not alive
	Fault   *Fault `json:"fault,omitzero"` // why it ended: with Data until it runs again, else until fault.json is deleted from its data directory

	// MemoryUsed is the part used of what may live in its memory; from 1 on it has no room for new reservations.
	MemoryUsed float64 `json:"memory_used,omitzero"`
}

// Fault is damage of a node's data, or a difference from that of the others, which ended the node.
type Fault struct {
	At     Time   `json:"at"`
	Shard  *int   `json:"shard,omitzero"` // missing: all that the node has
	Reason string `json:"reason"`
	Data   bool   `json:"data,omitzero"` // its disk is damaged, or others were started from old copies: no sum or hash was wrong
}

// ReturnsForRequest sets how long sold units can be returned.
type ReturnsForRequest struct {
	Seconds int64 `json:"seconds"`
}

// ReturnsFor is what that does.
type ReturnsFor struct {
	Seconds    int64 `json:"seconds"`
	WasSeconds int64 `json:"was_seconds,omitzero"`
	Forgets    int   `json:"forgets"` // sales that can never be returned then, at most
}

// Operations lists what the cluster is not done with.
type Operations struct {
	Operations       []Operation `json:"operations"`
	FailureTolerance *int        `json:"failure_tolerance,omitzero"` // only of a removal that was asked about: nodes that may fail after it
}

// Operation is something that a node or its replica of a shard waits for.
type Operation struct {
	Kind    string `json:"kind"` // awaited, fills, drops, leads, leaves or missing
	Node    string `json:"node"`
	Shard   *int   `json:"shard,omitzero"`
	Percent *int   `json:"percent,omitzero"` // of the log that a replica which is filled has
}

// NodeList says which nodes a client of the data port can choose from.
type NodeList struct {
	ClusterID string        `json:"cluster_id"`
	Nodes     []NodeAddress `json:"nodes"`
}

// NodeAddress is where one node takes requests.
type NodeAddress struct {
	ID    string `json:"id"`
	HTTP  string `json:"http"`
	Alive bool   `json:"alive"` // it answered within the last two seconds
}

// Shard is one shard group.
type Shard struct {
	Shard        int       `json:"shard"`
	Idle         bool      `json:"idle,omitempty"`        // it has no stock, and serves nobody
	Leader       *string   `json:"leader"`                // a node id; nil when none is known
	LeaderSince  Time      `json:"leader_since,omitzero"` // since when Leader has been what it is
	Term         uint64    `json:"term"`
	Voters       []string  `json:"voters"` // node ids
	CommitIndex  uint64    `json:"commit_index"`
	AppliedIndex uint64    `json:"applied_index"`
	Lag          uint64    `json:"lag"`      // entries committed and not yet applied by the slowest replica that answers
	Replicas     []Replica `json:"replicas"` // those whose nodes answer
}

// Replica is a shard's replica on one node. Two that have applied as many commands have
// the same hash, or one of them is wrong.
type Replica struct {
	Node         string `json:"node"` // its id
	AppliedIndex uint64 `json:"applied_index"`
	Rebuilding   bool   `json:"rebuilding,omitzero"` // it has lost its log, and does not vote until the others have filled it
	Applied      uint64 `json:"applied"`             // commands, ever
	Hash         string `json:"hash"`                // rolling hash after them: 16 hexadecimal digits
}

// Readiness is the answer of /readyz?verbose=1.
type Readiness struct {
	Ready bool `json:"ready"`
	// AcceptsPlain: connections without TLS are accepted too, while a cluster changes to it.
	AcceptsPlain bool `json:"accepts_plain,omitempty"`

	Shards []ShardReadiness `json:"shards,omitempty"`
}

// ShardReadiness says whether a shard can be used from here and, if not, what
// is missing and since when.
type ShardReadiness struct {
	Shard   int    `json:"shard"`
	Ready   bool   `json:"ready"`
	Missing string `json:"missing,omitempty"`
	Since   Time   `json:"since,omitzero"`
}

// ShardList names shards for people: "shard 3", or "shards 0-5, 7".
func ShardList(shards []int) string {
	shards = slices.Sorted(slices.Values(shards))
	var words []string
	for i := 0; i < len(shards); {
		last := i
		for last+1 < len(shards) && shards[last+1] == shards[last]+1 {
			last++
		}
		word := strconv.Itoa(shards[i])
		if last > i {
			word += "-" + strconv.Itoa(shards[last])
		}
		words, i = append(words, word), last+1
	}
	if len(shards) == 1 {
		return "shard " + words[0]
	}
	return "shards " + strings.Join(words, ", ")
}
