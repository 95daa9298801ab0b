package clusterconfig

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

const (
	// clusterIDBytes is enough for random clusters never to have the same id, and short
	// enough to be read out.
	clusterIDBytes = 16
	// hashSecretBytes is the key length of SipHash-128.
	hashSecretBytes = clusterIDBytes

	// maxExpiriesPerBatch bounds the reservations that one batch expires, so that a
	// batch takes milliseconds at most.
	maxExpiriesPerBatch = 1024
)

// Peer is a node with the address of its peer port.
type Peer struct {
	ID   shardrpc.NodeID `json:"ID"`
	Addr string          `json:"Addr"`
}

// String gives the peer as --initial-cluster spells it.
func (p Peer) String() string { return string(p.ID) + "=" + p.Addr }

// Member is a node as the cluster knows it.
type Member struct {
	ID          shardrpc.NodeID `json:"id"`
	Incarnation string          `json:"incarnation"` // of its data directory; secret but for its beginning
	Address     string          `json:"address"`     // of its peer port when it became a member
	Zone        string          `json:"zone,omitempty"`
	State       State           `json:"state,omitempty"`
}

// State is what was decided about a member.
type State string

// States.
const (
	Serving State = ""        // it hosts and leads shards
	Drained State = "drained" // it leads none
	Leaving State = "leaving" // it is a member until no shard has a replica there
	Lost    State = "lost"    // its data is gone: a new node of the same name may take its place
)

// ShortIncarnation is the part of the incarnation that is no secret. It tells a node from one
// that lost its data directory and has the same name.
func (m Member) ShortIncarnation() string { return m.Incarnation[:shortIncarnationLen] }

// Server names the node's replicas in Raft, and its end of connections: node id, dot, the first digits of
// the incarnation. A node that lost its disk comes back under another name, so
// that votes and acknowledgements of its former life can't be counted for it.
//
// It also stands where Raft wants an address. Addresses are looked up when a
// connection is made, so a node may move without a change to any log.
func (m Member) Server() string { return string(m.ID) + "." + m.ShortIncarnation() }

// NodeOf gives the node of a server; empty for an empty name.
func NodeOf[S ~string](server S) shardrpc.NodeID {
	node, _, _ := strings.Cut(string(server), ".")
	return shardrpc.NodeID(node)
}

// Cluster is what the nodes of a cluster have agreed on. A value does not change: change.go makes
// the next one. The log of shard 0 has the newest, as its record, unless it is the first.
type Cluster struct {
	Format      format.Version  `json:"format"` // that its nodes write, and all know
	ID          string          `json:"cluster_id"`
	Revision    uint64          `json:"revision"` // how often it was changed since it formed
	Shards      int             `json:"shards"`
	InUse       int             `json:"in_use,omitempty"`  // so many of them have stock, the first ones; 0: all
	Split       bool            `json:"split,omitempty"`   // all have had it since then
	Founded     int             `json:"founded,omitempty"` // InUse until a restore changed it; 0: none has. Logs begin with it
	Replicas    int             `json:"replicas"`          // wanted of each shard; fewer while there are fewer nodes
	RetentionMS int64           `json:"retention_ms"`
	HashSecret  string          `json:"hash_secret"`
	Members     []Member        `json:"members"`             // sorted by id
	Hosts       placement.Table `json:"hosts"`               // where replicas shall be, by shard
	Tokens      []Token         `json:"tokens,omitempty"`    // sorted by name
	Sales       Sales           `json:"sales,omitzero"`      // from format 5 on
	ReturnsMS   int64           `json:"returns_ms,omitzero"` // from format 5 on; 0: the nodes' settings say it
	Formed      time.Time       `json:"formed"`

	// Requests has the IDs of the latest changes that had an idempotency key, oldest first. It is used from format 6 on.
	Requests []string `json:"requests,omitempty"`
}

// newCluster is the cluster that members make. Every node that knows the same members computes
// the same id, secret and hosts.
func newCluster(cfg Config, members []Member) *Cluster {
	members = slices.Clone(members)
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
	replicas := cfg.replicas()
	// It can't fail: the configuration was validated.
	hosts, _ := placement.Plan(placementNodes(members), min(replicas, len(members)), make(placement.Table, cfg.Shards))
	return &Cluster{
		Hosts:       hosts,
		Format:      cfg.Newest,
		ID:          hashMembers(idPurpose, members),
		Shards:      cfg.Shards,
		InUse:       cfg.inUse(),
		Replicas:    replicas,
		RetentionMS: cfg.Retention.Milliseconds(),
		HashSecret:  hashMembers(secretPurpose, members),
		Members:     members,
	}
}

// What the hashes of the members are for. The id is public, and must not reveal the secret.
const (
	idPurpose     = "stockade cluster id"
	secretPurpose = "stockade hash secret"
)

// hashMembers is a hash of what the members said of themselves, in hex.
func hashMembers(purpose string, members []Member) string {
	h := sha256.New()
	fmt.Fprintf(h, "%s\x00", purpose)
	for _, m := range members {
		fmt.Fprintf(h, "%s\x00%s\x00%s\x00", m.ID, m.Incarnation, m.Zone)
	}
	return hex.EncodeToString(h.Sum(nil)[:clusterIDBytes])
}

// Member finds a node.
func (c *Cluster) Member(id shardrpc.NodeID) (Member, bool) {
	for _, m := range c.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Servers names the replicas that a shard shall have; the first one shall lead.
func (c *Cluster) Servers(shard allocator.ShardID) (names []string) {
	for _, host := range c.Hosts[shard] {
		m, _ := c.Member(shardrpc.NodeID(host))
		names = append(names, m.Server())
	}
	return names
}

// Allocator is the configuration of a shard's state machine, the same on all replicas.
func (c *Cluster) Allocator(shard allocator.ShardID) ledger.Config {
	return ledger.Config{Shard: shard, Shards: c.Shards, InUse: c.UsedFirst(), Retention: allocator.Millis(c.RetentionMS), ExpiryPerStamp: maxExpiriesPerBatch}
}

// Secret is the key of the hashes that all nodes and routers must agree on.
func (c *Cluster) Secret() (key [hashSecretBytes]byte) {
	_, _ = hex.Decode(key[:], []byte(c.HashSecret)) // check has verified its form
	return key
}

// Retention is how long a finished reservation answers for its key.
func (c *Cluster) Retention() time.Duration { return time.Duration(c.RetentionMS) * time.Millisecond }

// Used is how many shards anchor SKUs, the first ones. All others have no stock unless the cluster was split.
func (c *Cluster) Used() int { return cmp.Or(c.InUse, c.Shards) }

// Selling is how many shards decide reservations: those in use, and all since a split.
func (c *Cluster) Selling() int {
	if c.Split {
		return c.Shards
	}
	return c.Used()
}

// UsedFirst is how many shards anchored SKUs when the cluster formed.
func (c *Cluster) UsedFirst() int { return cmp.Or(c.Founded, c.Used()) }

// Settings describes the cluster's fixed settings. Do not reword the result: nodes exchange it through gossip as their
// fingerprint, and reject a node whose fingerprint differs. A new wording would split the gossip in a rolling upgrade.
func (c *Cluster) Settings() string {
	return fmt.Sprintf("%d shards, a retention of %v", c.Shards, c.Retention())
}

// Peers are the members with their addresses: those in known, else those of when they became
// members.
func (c *Cluster) Peers(known []Peer) []Peer {
	peers := make([]Peer, len(c.Members))
	for i, m := range c.Members {
		peers[i] = Peer{m.ID, m.Address}
		for _, p := range known {
			if p.ID == m.ID {
				peers[i] = p
			}
		}
	}
	return peers
}

// placementNodes are the members that shall have replicas.
func placementNodes(members []Member) []placement.Node {
	var nodes []placement.Node
	for _, m := range members {
		if m.State != Leaving {
			nodes = append(nodes, placement.Node{Name: string(m.ID), Zone: m.Zone})
		}
	}
	return nodes
}

func memberNames(members []Member) []string {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = string(m.ID)
	}
	return names
}

func joinMemberNames(members []Member) string { return strings.Join(memberNames(members), ", ") }

// Parse reads a cluster from the record of shard 0, or from another node, and checks it.
func Parse(content []byte, source string) (*Cluster, error) {
	c := new(Cluster)
	if err := json.Unmarshal(content, c); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", source, err)
	}
	return c, c.validate(source)
}

// Record is the cluster as Parse reads it.
func (c *Cluster) Record() []byte {
	b, _ := json.Marshal(c) // it has nothing that can't be written
	return b
}

// validate returns an error if a cluster that was read from where is invalid. That may be another
// machine, so each number is checked before it is used.
func (c *Cluster) validate(source string) error {
	const remedy = "copy cluster.json from another node of the cluster"
	switch {
	case c.Format == 0:
		return fmt.Errorf("%s is corrupt: the format version is missing; %s", source, remedy)
	case !validHash(c.ID), !validHash(c.HashSecret):
		return fmt.Errorf("%s is corrupt: the cluster ID is invalid; %s", source, remedy)
	case c.Shards < 1 || c.Shards > allocator.MaxShards, c.Replicas < 1 || c.Replicas > MaxReplicas, c.RetentionMS < 1, c.RetentionMS > math.MaxInt64/int64(time.Millisecond):
		return fmt.Errorf("%s is corrupt: invalid settings (%d shards, %d replicas per shard, retention period %d ms); %s",
			source, c.Shards, c.Replicas, c.RetentionMS, remedy)
	case min(c.InUse, c.Founded) < 0, max(c.InUse, c.Founded) > c.Shards:
		return fmt.Errorf("%s is corrupt: invalid number of active shards (%d of %d); %s", source, max(c.InUse, c.Founded), c.Shards, remedy)
	case !validMembers(c.Members):
		return fmt.Errorf("%s is corrupt: a member has an invalid ID or incarnation; %s", source, remedy)
	case !c.validHosts():
		return fmt.Errorf("%s is corrupt: a shard has no hosts, or has a host that is not a member; %s", source, remedy)
	case !validTokens(c.Tokens):
		return fmt.Errorf("%s is corrupt: an API token is invalid; %s", source, remedy)
	}
	return nil
}

func validHash(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == clusterIDBytes
}

func validMembers(members []Member) bool {
	for i, m := range members {
		if !validNodeID(m.ID) || !validIncarnation(m.Incarnation) || i > 0 && members[i-1].ID >= m.ID {
			return false
		}
	}
	return len(members) > 0
}

func (c *Cluster) validHosts() bool {
	names := memberNames(c.Members)
	for _, hosts := range c.Hosts {
		for i, h := range hosts {
			if !slices.Contains(names, h) || slices.Contains(hosts[:i], h) {
				return false
			}
		}
		if len(hosts) == 0 || len(hosts) > MaxReplicas {
			return false
		}
	}
	return len(c.Hosts) == c.Shards
}

// checkIdentity reports whether a node with this identity is a member, or may take the place of one.
func (c *Cluster) checkIdentity(id shardrpc.NodeID, incarnation string) error {
	m, ok := c.Member(id)
	if !ok {
		return fmt.Errorf("node %q is not a member of cluster %s (members: %s): if the node was removed, its data directory can no longer be used; start it with an empty data directory to join as a new node",
			id, c.ID, joinMemberNames(c.Members))
	}
	if m.Incarnation != incarnation && m.State != Lost {
		return fmt.Errorf("node %q is a member of cluster %s with a different identity (expected %s…, found %s…), so its data directory was lost or replaced. Start "+
			`the node with its original data directory. If that is permanently lost, run "stockade cluster replace %s" and start the node with an empty data directory`,
			id, c.ID, m.ShortIncarnation(), incarnation[:shortIncarnationLen], id)
	}
	return nil
}

// ErrRemoved: the node was a member of its cluster, and is none any more.
var ErrRemoved = errors.New("its data directory can no longer be used; start it with an empty data directory to join as a new node")

// removalError is why a node that was a member can't go on.
func (c *Cluster) removalError(id shardrpc.NodeID) error {
	why := "was removed from"
	if _, ok := c.Member(id); ok {
		why = "was replaced in"
	}
	return fmt.Errorf("node %q %s cluster %s: %w", id, why, c.ID, ErrRemoved)
}

// checkFormatSupported returns an error if a node that knows the formats up to newest can't be part of the cluster.
func (c *Cluster) checkFormatSupported(newest format.Version) error {
	if c.Format <= newest {
		return nil
	}
	return fmt.Errorf("cluster %s uses format %d, but this version of Stockade supports formats up to %d: run the same version as the other nodes", c.ID, c.Format, newest)
}

// hasMember reports whether exactly this node is a member.
func (c *Cluster) hasMember(self Member) bool {
	m, ok := c.Member(self.ID)
	return ok && m.Incarnation == self.Incarnation
}

// checkMatchesConfig compares the cluster with what a start asks for. Addresses may have changed.
func (c *Cluster) checkMatchesConfig(cfg Config) error {
	if err := c.checkFormatSupported(cfg.Newest); err != nil {
		return err
	}
	if cfg.Shards != c.Shards {
		return fmt.Errorf("cluster %s has %d shards, but this node is configured for %d: start with --shards %d", c.ID, c.Shards, cfg.Shards, c.Shards)
	}
	if cfg.Retention.Milliseconds() != c.RetentionMS {
		return fmt.Errorf("cluster %s was created with a retention period of %v, but this node is configured for %v: the retention period cannot be changed; start with --retention %[2]v",
			c.ID, c.Retention(), cfg.Retention)
	}
	if cfg.Replicas != 0 && cfg.Replicas != c.Replicas {
		return fmt.Errorf("cluster %s was created with %d replicas per shard, but this node is configured for %d: use the original value", c.ID, c.Replicas, cfg.Replicas)
	}
	if len(cfg.Initial) == 0 || c.Revision > 0 { // others have come and gone since
		return nil
	}
	if len(cfg.Initial) != len(c.Members) || slices.ContainsFunc(cfg.Initial, func(p Peer) bool { _, ok := c.Member(p.ID); return !ok }) {
		return fmt.Errorf("cluster %s was formed by %s, but --initial-cluster lists %s: list the original IDs, or omit --initial-cluster",
			c.ID, joinMemberNames(c.Members), joinPeerIDs(cfg.Initial))
	}
	return nil
}

// joinPeerIDs names peers for a message.
func joinPeerIDs(peers []Peer) string {
	all := make([]string, len(peers))
	for i, p := range peers {
		all[i] = string(p.ID)
	}
	return strings.Join(all, ", ")
}
