package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
)

// An agreement is how the initial nodes come to one cluster. Each introduces itself to all
// others, with the settings that it would form the cluster with. A node forms it when it has
// heard all nodes, their settings are the same, and each says that it heard the same nodes.
// Then no two nodes can form different clusters, even if one lost its disk in between. From
// then on a node answers with its cluster, so that slower ones can adopt it.
//
// It answers other nodes for the whole life of this one. Methods may be called from any
// goroutine.
type bootstrap struct {
	cfg  Config
	self Member

	mu             sync.Mutex
	seen           map[shardrpc.NodeID]Member // this node, and those that introduced themselves
	proposedIDs    map[shardrpc.NodeID]string // the id of the cluster that each would form
	cluster        *Cluster                   // once there is one
	clusterChanged chan struct{}              // closed with the next cluster
	err            error                      // once there can't be one
	done           chan struct{}              // closed with cluster or err set
	changeHandler  func(context.Context, Change) (*Cluster, error)
	fetchConfig    func(context.Context, shardrpc.NodeID) // nil: the node does not follow the cluster yet
}

// newBootstrap begins one. cluster is that of an earlier start; nil: there is none yet.
func newBootstrap(cfg Config, self Member, cluster *Cluster) *bootstrap {
	b := &bootstrap{
		cfg: cfg, self: self, cluster: cluster,
		seen:           map[shardrpc.NodeID]Member{self.ID: self},
		proposedIDs:    make(map[shardrpc.NodeID]string),
		done:           make(chan struct{}),
		clusterChanged: make(chan struct{}),
	}
	if cluster != nil {
		close(b.done)
	} else {
		b.formIfAgreed() // a cluster of one is complete
	}
	return b
}

// result is the cluster, or why there can't be one. Both are nil until done is closed.
func (b *bootstrap) result() (*Cluster, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cluster, b.err
}

// helloMessage is what a node says of itself.
type helloMessage struct {
	Member
	Settings sharedSettings `json:"Settings"`
	// View is the id of the cluster that it would form with everyone it has heard; empty while somebody is
	// missing.
	View     string `json:"View"`
	Formed   bool   `json:"Formed"`   // it belongs to the cluster already
	Revision uint64 `json:"Revision"` // of the cluster, as far as it knows
}

// response is how a node answers. That of a question has no cluster, which may be long.
type response struct {
	helloMessage
	Cluster *Cluster      `json:"Cluster"` // that it belongs to
	Refused *RefusedError `json:"Refused"` // why the rest is empty
}

// handleHello takes the introduction of another node, and answers with that of this one.
func (b *bootstrap) handleHello(ctx context.Context, hello helloMessage) (r response, err error) {
	if from, ok := ctx.Value(peerConnKey{}).(Caller); ok && from.CheckNode(string(hello.ID)) != nil {
		return r, Refuse("the process claims to be node %q, but its certificate has a different name: each node requires its own certificate", hello.ID)
	}
	if err := b.recordHello(&hello); errors.Is(err, errOutdated) {
		return r, err
	} else if err != nil {
		return r, &RefusedError{Reason: err.Error()}
	}
	b.fetchIfNewer(ctx, &hello)
	return b.ownResponse(), nil
}

// fetchIfNewer fetches the cluster of a member that says that it knows a newer one. It asks at the address that it knows of
// that member, because anybody may have said so.
func (b *bootstrap) fetchIfNewer(ctx context.Context, hello *helloMessage) {
	b.mu.Lock()
	fetch, newer := b.fetchConfig, b.cluster != nil && hello.View == b.cluster.ID && hello.Revision > b.cluster.Revision
	b.mu.Unlock()
	if fetch != nil && newer {
		fetch(ctx, hello.ID)
	}
}

// clusterRequest asks for a cluster. A node that knows only an older revision waits for the newer one, for revisionWaitTimeout
// at the most.
type clusterRequest struct {
	Revision uint64 `json:"Revision"`
}

// revisionWaitTimeout leaves time for the answer before the other side gives up.
const revisionWaitTimeout = requestTimeout / 2

// handleClusterRequest tells anyone who may reach the peer port which cluster the node belongs to.
func (b *bootstrap) handleClusterRequest(ctx context.Context, req clusterRequest) (response, error) {
	b.awaitRevision(ctx, req.Revision)
	r := b.ownResponse()
	if r.Cluster == nil {
		return r, errors.New("the cluster has not formed yet")
	}
	return r, nil
}

// awaitRevision waits for a revision of the cluster.
func (b *bootstrap) awaitRevision(ctx context.Context, revision uint64) {
	ctx, cancel := context.WithTimeout(ctx, revisionWaitTimeout)
	defer cancel()
	for {
		b.mu.Lock()
		c, changed := b.cluster, b.clusterChanged
		b.mu.Unlock()
		if c == nil || c.Revision >= revision {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// ownHello is what this node says of itself now.
func (b *bootstrap) ownHello() helloMessage { return b.ownResponse().helloMessage }

// ownResponse is its introduction with the cluster.
func (b *bootstrap) ownResponse() response {
	b.mu.Lock()
	defer b.mu.Unlock()
	hello := helloMessage{Member: b.self, Settings: b.cfg.sharedSettings(), View: b.proposedClusterID()}
	if b.cluster != nil {
		hello.Formed, hello.Revision = true, b.cluster.Revision
	}
	return response{helloMessage: hello, Cluster: b.cluster}
}

// proposedClusterID is the id of the cluster that the nodes heard would make; empty while one is missing.
// a.mu is held.
func (b *bootstrap) proposedClusterID() string {
	if b.cluster != nil {
		return b.cluster.ID
	}
	if len(b.seen) < len(b.cfg.Initial) || b.cfg.isJoining() { // a node that joins never forms a cluster
		return ""
	}
	return b.candidateCluster().ID
}

// candidateCluster is the cluster that the nodes heard would make. a.mu is held.
func (b *bootstrap) candidateCluster() *Cluster {
	members := make([]Member, 0, len(b.seen))
	for _, m := range b.seen {
		members = append(members, m)
	}
	return newCluster(b.cfg, members)
}

// recordHello takes an introduction. The error is what the other node is told.
func (b *bootstrap) recordHello(hello *helloMessage) error {
	id := hello.ID
	if !validNodeID(id) || !validIncarnation(hello.Incarnation) {
		return fmt.Errorf("malformed handshake from node %q", id)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cluster != nil {
		return b.checkMember(hello)
	}
	if b.err != nil {
		return b.err
	}
	addr, ok := b.cfg.initialAddress(id)
	if !ok {
		return fmt.Errorf("node %q is not in the --initial-cluster list of node %q (%s)", id, b.self.ID, joinPeerIDs(b.cfg.Initial))
	}
	if err := b.checkCompatible(hello); err != nil {
		b.finish(nil, err)
		return err
	}
	b.seen[id] = Member{ID: id, Incarnation: hello.Incarnation, Address: addr, Zone: hello.Zone}
	b.proposedIDs[id] = hello.View
	b.formIfAgreed()
	return nil
}

// checkMember returns an error if a node does not belong to the cluster that has formed. One that has no cluster yet is let
// pass: it learns of this one, and then asks whether it may join. One that knows a newer cluster may have become a
// member in that. a.mu is held.
func (b *bootstrap) checkMember(hello *helloMessage) error {
	err := b.cluster.checkIdentity(hello.ID, hello.Incarnation)
	if err == nil || !hello.Formed {
		return nil
	}
	if hello.View == b.cluster.ID && hello.Revision > b.cluster.Revision {
		return errOutdated
	}
	return err
}

// errOutdated is the answer of a node that knows an older cluster than the one that asks.
var errOutdated = errors.New("the node does not have the latest cluster configuration yet")

// checkCompatible looks for what keeps this node from forming a cluster with another one. a.mu is
// held.
func (b *bootstrap) checkCompatible(hello *helloMessage) error {
	if d := describeDifferences(b.cfg.sharedSettings(), hello.Settings); d != "" {
		return fmt.Errorf("nodes %q and %q have conflicting cluster settings: %s; start all initial nodes with the same version and settings", b.self.ID, hello.ID, d)
	}
	if m, ok := b.seen[hello.ID]; ok && m.Incarnation != hello.Incarnation {
		return fmt.Errorf("node %q is running twice, or its data directory was replaced while the cluster was forming "+
			"(identities %s and %s): stop all nodes, delete their data directories, and start each node once", hello.ID, m.ShortIncarnation(), hello.ShortIncarnation())
	}
	return nil
}

// processResponse uses what the node at p answered to this node's introduction.
func (b *bootstrap) processResponse(p Peer, resp *response) error {
	if resp.ID != p.ID {
		return b.fail(fmt.Errorf("the node at %s should be %q but is %q: check --initial-cluster", p.Addr, p.ID, resp.ID))
	}
	c := resp.Cluster
	if c == nil {
		return b.recordHello(&resp.helloMessage)
	}
	if err := c.validate("the cluster configuration from node " + string(p.ID)); err != nil {
		return err
	}
	if c.hasMember(b.self) { // else it joins, and takes the cluster as it is
		if err := c.checkMatchesConfig(b.cfg); err != nil {
			return b.fail(err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(c, nil)
	return nil
}

// setCluster takes a newer cluster.
func (b *bootstrap) setCluster(c *Cluster) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster = c
	close(b.clusterChanged)
	b.clusterChanged = make(chan struct{})
}

// formIfAgreed forms the cluster if all nodes heard the same. a.mu is held.
func (b *bootstrap) formIfAgreed() {
	id := b.proposedClusterID()
	if id == "" {
		return
	}
	for _, p := range b.cfg.Initial {
		if p.ID != b.self.ID && b.proposedIDs[p.ID] != id {
			return
		}
	}
	c := b.candidateCluster()
	c.Formed = time.Now().UTC()
	b.finish(c, nil)
}

// fail ends the agreement, and returns why.
func (b *bootstrap) fail(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(nil, err)
	return err
}

// finish sets the result. Only the first one counts. a.mu is held.
func (b *bootstrap) finish(c *Cluster, err error) {
	if b.cluster == nil && b.err == nil {
		b.cluster, b.err = c, err
		close(b.done)
	}
}

// sharedSettings are what all initial nodes must have in common.
type sharedSettings struct {
	Newest      format.Version `json:"Newest"`
	Shards      int            `json:"Shards"`
	InUse       int            `json:"InUse"`
	Replicas    int            `json:"Replicas"`
	RetentionMS int64          `json:"RetentionMS"`
	Initial     []Peer         `json:"Initial"` // sorted by id
}

func (c Config) sharedSettings() sharedSettings {
	sorted := slices.SortedFunc(slices.Values(c.Initial), func(a, b Peer) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return sharedSettings{c.Newest, c.Shards, c.inUse(), c.replicas(), c.Retention.Milliseconds(), sorted}
}

// describeDifferences names what the settings of two nodes differ in; empty: nothing.
func describeDifferences(ours, theirs sharedSettings) string {
	var all []string
	differ := func(what string, a, b any) {
		if a != b {
			all = append(all, fmt.Sprintf("%s: %v and %v", what, a, b))
		}
	}
	differ("newest supported format", ours.Newest, theirs.Newest)
	differ("--shards", ours.Shards, theirs.Shards)
	differ("--in-use", ours.InUse, theirs.InUse)
	differ("replicas per shard", ours.Replicas, theirs.Replicas)
	differ("retention period in ms", ours.RetentionMS, theirs.RetentionMS)
	differ("--initial-cluster", formatInitialCluster(ours.Initial), formatInitialCluster(theirs.Initial))
	return strings.Join(all, "; ")
}

func formatInitialCluster(peers []Peer) string {
	all := make([]string, len(peers))
	for i, p := range peers {
		all[i] = p.String()
	}
	return strings.Join(all, ",")
}
