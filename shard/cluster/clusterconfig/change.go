package clusterconfig

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// Op names a change of a cluster.
type Op string

// The changes. Each may be repeated: what is so already stays as it is.
const (
	Join            Op = "join"    // the member of the change becomes one, or is one and says in which zone it is now
	Drain           Op = "drain"   // a node leads no shards any more
	Undrain         Op = "undrain" // it leads again; also takes back Replace
	Remove          Op = "remove"  // a node gives its replicas to others, and then leaves
	Replace         Op = "replace" // a node has lost its data: an empty one of its name may take its place
	Handoff         Op = "handoff" // another replica leads a shard
	opFinishRemoval Op = "forget"  // a node that was removed has no replicas any more
	NewSecret       Op = "secret"  // the hash secret is that of a backup, and the same shards are in use
	Upgrade         Op = "upgrade" // a newer format is used, which all nodes know
	Split           Op = "split"   // all shards sell
	SetSales        Op = "sales"   // all sales are stopped, or resumed
	SetReturns      Op = "returns" // units can be returned for another time, whatever the nodes' settings say

	NewToken    Op = "new-token"    // there is a further token; another one of its name is in the way
	SetToken    Op = "set-token"    // a token is as the change has it; without a hash it keeps its secret
	RevokeToken Op = "revoke-token" // nobody gets in with it any more
)

// Change is one change of a cluster.
type Change struct {
	Op      Op               `json:"Op"`
	Node    shardrpc.NodeID  `json:"Node"`             // whom it is about; with Handoff who shall lead, empty: the next host
	Shard   int              `json:"Shard"`            // with Handoff
	Member  Member           `json:"Member"`           // with Join
	Token   Token            `json:"Token"`            // with the changes of tokens; of RevokeToken its name is enough
	Format  format.Version   `json:"Format"`           // with Upgrade
	Stop    bool             `json:"Stop,omitzero"`    // with SetSales
	Sales   Sales            `json:"Sales,omitzero"`   // with SetSales: since when, and by whom
	Returns allocator.Millis `json:"Returns,omitzero"` // with SetReturns
	secret  string           // with NewSecret; Ask does not send it
	inUse   int              // nor these
	split   bool

	// Key is the idempotency key of the request, or empty. It is ignored before format 6.
	Key string `json:"Key,omitzero"`
	// IfSalesVersion makes SetSales conditional on Sales.Version, unless it is 0. It is ignored before format 6.
	IfSalesVersion uint64 `json:"IfSalesVersion,omitzero"`
}

// Forget is the last change of a node that was removed.
func Forget(id shardrpc.NodeID) Change { return Change{Op: opFinishRemoval, Node: id} }

// Rekey has keys, buyers and ids hashed with another secret, and so many shards in use or split, as in a backup.
func Rekey(secret [hashSecretBytes]byte, inUse int, split bool) Change {
	return Change{Op: NewSecret, secret: hex.EncodeToString(secret[:]), inUse: inUse, split: split}
}

// RefusedError says why a change can't work, and what to do.
type RefusedError struct {
	Reason  string `json:"Reason"`
	Unknown bool   `json:"Unknown"` // there is no such node or shard

	// Outdated reports that Change.IfSalesVersion did not match.
	Outdated bool `json:"Outdated,omitzero"`
}

// Error gives the reason.
func (e *RefusedError) Error() string { return e.Reason }

// Refuse makes a RefusedError.
func Refuse(format string, args ...any) error {
	return &RefusedError{Reason: fmt.Sprintf(format, args...)}
}

// Changed gives the cluster after a change: the same one if there is nothing to change. The error is
// a RefusedError.
func (c *Cluster) Changed(change Change) (*Cluster, error) {
	next, err := c.apply(change)
	if err != nil || c.Format < format.Rules {
		return next, err
	}
	return c.guardRequest(change, next)
}

// apply returns the cluster after a change, regardless of the change's idempotency key and precondition.
func (c *Cluster) apply(change Change) (*Cluster, error) {
	switch change.Op {
	case Join:
		return c.withJoinedMember(change.Member)
	case Handoff:
		return c.withPreferredLeader(change.Shard, change.Node)
	case NewSecret:
		return c.withHashSecret(change), nil
	case Upgrade:
		return c.withFormat(change.Format), nil
	case Split:
		return c.withAllShardsActive()
	case SetSales:
		return c.withSalesState(change), nil
	case SetReturns:
		return c.withReturnWindow(change.Returns)
	case NewToken, SetToken, RevokeToken:
		return c.withTokenChange(change.Op, change.Token)
	}
	m, ok := c.Member(change.Node)
	if !ok {
		return nil, &RefusedError{Unknown: true, Reason: fmt.Sprintf("node %q is not in the cluster (members: %s)", change.Node, joinMemberNames(c.Members))}
	}
	if m.State == Leaving && change.Op != Remove && change.Op != opFinishRemoval {
		return nil, Refuse("node %s is being removed", m.ID)
	}
	switch change.Op {
	case Drain:
		return c.withDrainedMember(m)
	case Undrain:
		return c.withMemberState(m, Serving), nil
	case Replace:
		return c.withMemberState(m, Lost), nil
	case Remove:
		return c.replan(c.withMemberState(m, Leaving))
	case opFinishRemoval:
		return c.withoutMember(m)
	}
	return nil, Refuse("this version does not support the cluster change %q", change.Op)
}

// nextRevision is the cluster with other members, sorted by id.
func (c *Cluster) nextRevision(members []Member) *Cluster {
	next := *c
	next.Revision++
	next.Members = members
	return &next
}

func (c *Cluster) withHashSecret(change Change) *Cluster {
	inUse := cmp.Or(change.inUse, c.Shards)
	if change.secret == "" || change.secret == c.HashSecret && inUse == c.Used() && change.split == c.Split { // it is not sent: another process can't change it
		return c
	}
	next := c.nextRevision(c.Members)
	next.HashSecret, next.Split = change.secret, change.split
	if inUse != c.Used() {
		next.InUse, next.Founded = inUse, c.UsedFirst()
	}
	return next
}

// withAllShardsActive has all shards sell, once and for ever.
func (c *Cluster) withAllShardsActive() (*Cluster, error) {
	switch {
	case c.Split:
		return c, nil
	case c.Shards == 1:
		return nil, Refuse("cannot activate more shards: this cluster was created with only one shard, and shards cannot be added")
	case c.Used() > 1:
		return nil, Refuse("cannot activate more shards: this cluster was created with %d active shards, and only a cluster with one active shard can activate the rest", c.Used())
	}
	next := c.nextRevision(c.Members)
	next.Split = true
	return next, nil
}

// Sales is the last time that all sales were stopped or resumed.
type Sales struct {
	Turn  allocator.SalesTurn `json:"turn"`
	Since time.Time           `json:"since"`
	By    string              `json:"by"`

	// Requests counts the requests to stop or resume sales since format 6, including those that had no effect.
	Requests uint64 `json:"requests,omitzero"`
}

func (c *Cluster) withSalesState(change Change) *Cluster {
	if c.Sales.Turn.Stopped() == change.Stop {
		return c
	}
	next := c.nextRevision(c.Members)
	next.Sales, next.Sales.Turn = change.Sales, c.Sales.Turn+1
	return next
}

func (c *Cluster) withReturnWindow(window allocator.Millis) (*Cluster, error) {
	switch {
	case c.Format < format.Facts || window < 1 || window > allocator.MaxReturnsFor:
		return nil, Refuse("cannot set a return window of %d ms: the value is out of range or is not supported in format %d", window, c.Format)
	case c.ReturnsMS == int64(window):
		return c, nil
	}
	next := c.nextRevision(c.Members)
	next.ReturnsMS = int64(window)
	return next, nil
}

// withFormat never goes back: there is data in the format that is used.
func (c *Cluster) withFormat(to format.Version) *Cluster {
	if to <= c.Format {
		return c
	}
	next := c.nextRevision(c.Members)
	next.Format = to
	return next
}

func (c *Cluster) withMemberState(m Member, s State) *Cluster {
	if m.State == s {
		return c
	}
	m.State = s
	return c.withMember(m)
}

// withMember adds a member, or replaces the one of the same name.
func (c *Cluster) withMember(m Member) *Cluster {
	members := slices.Clone(c.Members)
	i, found := slices.BinarySearchFunc(members, m, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
	if found {
		members[i] = m
	} else {
		members = slices.Insert(members, i, m)
	}
	return c.nextRevision(members)
}

func (c *Cluster) withJoinedMember(m Member) (*Cluster, error) {
	if !validNodeID(m.ID) || !validIncarnation(m.Incarnation) || m.Address == "" {
		return nil, Refuse("node %q did not provide a valid identity and address", m.ID)
	}
	m.State = Serving
	if c.hasMember(m) {
		return c.withMemberZone(m)
	}
	if err := c.checkIdentity(m.ID, m.Incarnation); err == nil { // it takes the place of a lost one, with its replicas
		return c.withMember(m), nil
	} else if _, known := c.Member(m.ID); known {
		return nil, &RefusedError{Reason: err.Error()}
	}
	return c.replanIfEnoughNodes(c.withMember(m))
}

// withMemberZone changes the zone of a member, and nothing else that is known of it.
func (c *Cluster) withMemberZone(m Member) (*Cluster, error) {
	known, _ := c.Member(m.ID)
	if known.Zone == m.Zone {
		return c, nil
	}
	known.Zone = m.Zone
	return c.replanIfEnoughNodes(c.withMember(known))
}

// replanIfEnoughNodes places the replicas anew once there is a node for each replica that a shard shall have. Until then all stay:
// on more nodes, without more replicas, there would only be more that can fail.
func (c *Cluster) replanIfEnoughNodes(next *Cluster) (*Cluster, error) {
	if len(placementNodes(next.Members)) < c.Replicas {
		return next, nil
	}
	return c.replan(next)
}

// replan places the replicas anew after a change, unless there was none.
func (c *Cluster) replan(next *Cluster) (*Cluster, error) {
	if next == c {
		return c, nil
	}
	nodes, replicas := placementNodes(next.Members), len(c.Hosts[0])
	if len(nodes) >= c.Replicas {
		replicas = c.Replicas
	}
	if len(nodes) < replicas {
		return nil, Refuse("each shard requires %d replicas, but only %d nodes would remain: add a node first, or use stockade cluster replace if the node has lost its disk", replicas, len(nodes))
	}
	hosts, err := placement.Plan(nodes, replicas, c.Hosts)
	if err != nil {
		return nil, &RefusedError{Reason: err.Error()}
	}
	next.Hosts = hosts
	return next, nil
}

func (c *Cluster) withDrainedMember(m Member) (*Cluster, error) {
	canLeadInstead := func(o Member) bool { return o.ID != m.ID && o.State == Serving }
	if m.State == Serving && !slices.ContainsFunc(c.Members, canLeadInstead) {
		return nil, Refuse("cannot drain node %s: no other node could lead the shards, because all others are drained or are being removed or replaced", m.ID)
	}
	return c.withMemberState(m, Drained), nil
}

func (c *Cluster) withoutMember(m Member) (*Cluster, error) {
	if m.State != Leaving {
		return nil, Refuse("node %s has not been removed", m.ID)
	}
	return c.nextRevision(slices.DeleteFunc(slices.Clone(c.Members), func(o Member) bool { return o.ID == m.ID })), nil
}

// withPreferredLeader has a shard led by one of its hosts: the first one of its row.
func (c *Cluster) withPreferredLeader(shard int, to shardrpc.NodeID) (*Cluster, error) {
	if shard < 0 || shard >= c.Shards {
		return nil, &RefusedError{Unknown: true, Reason: fmt.Sprintf("shard %d does not exist: the cluster has shards 0 to %d", shard, c.Shards-1)}
	}
	hosts := slices.Clone(c.Hosts[shard])
	i := slices.IndexFunc(hosts, func(h string) bool {
		m, _ := c.Member(shardrpc.NodeID(h))
		return m.State == Serving && (m.ID == to || to == "" && h != hosts[0])
	})
	switch {
	case i < 0:
		return nil, Refuse("cannot transfer leadership of shard %d: the new leader must be a node that hosts a replica (%s) and is not drained", shard, strings.Join(hosts, ", "))
	case i == 0:
		return c, nil
	}
	hosts[0], hosts[i] = hosts[i], hosts[0]
	next := c.nextRevision(c.Members)
	next.Hosts = slices.Clone(c.Hosts)
	next.Hosts[shard] = hosts
	return next, nil
}
