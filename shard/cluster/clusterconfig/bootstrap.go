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

// bootstrap is the protocol by which the initial nodes agree on one cluster.
//
// Each node sends a hello message with its cluster settings to all the others. A node forms the cluster once it has
// seen all initial nodes, their settings match, and each of them proposes the same cluster ID. The ID is a hash of
// the members, so no two nodes can form different clusters, even if a node loses its disk in between. From then on,
// the node includes the cluster configuration in its responses, so that slower nodes can adopt it.
//
// bootstrap also holds the current configuration and serves it to other nodes for as long as the node runs. Its
// methods are safe for concurrent use.
type bootstrap struct {
	cfg  Config
	self Member

	mu             sync.Mutex
	seen           map[shardrpc.NodeID]Member // This node, and the nodes that have sent a hello.
	proposedIDs    map[shardrpc.NodeID]string // The cluster ID that each node proposes.
	cluster        *Cluster                   // nil until the cluster has formed.
	clusterChanged chan struct{}              // Closed when cluster is replaced.
	err            error                      // Set if the cluster cannot form.
	done           chan struct{}              // Closed when cluster or err is set.
	changeHandler  func(context.Context, Change) (*Cluster, error)
	fetchConfig    func(context.Context, shardrpc.NodeID) // nil until the node has started its replicas.
}

// newBootstrap returns the bootstrap state of a node. cluster is the stored configuration, or nil on the first
// start.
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
		b.formIfAgreed() // A single node forms its cluster immediately.
	}
	return b
}

// result returns the current configuration, or the reason why the cluster cannot form. Both are nil until done is
// closed.
func (b *bootstrap) result() (*Cluster, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cluster, b.err
}

// helloMessage describes a node to another node.
type helloMessage struct {
	Member
	Settings sharedSettings `json:"Settings"`
	// ClusterID is the ID of the node's cluster, or of the cluster that it proposes to form. It is empty while the
	// node has not seen all initial nodes.
	ClusterID string `json:"View"`
	Formed    bool   `json:"Formed"`   // The node already has a cluster.
	Revision  uint64 `json:"Revision"` // The node's revision of the configuration.
}

// response is the response to every request of this package. Only responses carry the cluster configuration,
// because it can be large.
type response struct {
	helloMessage
	Cluster   *Cluster       `json:"Cluster"` // The configuration of the responding node.
	Rejection *RejectedError `json:"Refused"` // If set, the other fields are empty.
}

// handleHello processes the hello message of another node, and responds with this node's own.
func (b *bootstrap) handleHello(ctx context.Context, hello helloMessage) (r response, err error) {
	if from, ok := ctx.Value(peerConnKey{}).(PeerConn); ok && from.CheckNode(string(hello.ID)) != nil {
		return r, Reject("the process claims to be node %q, but its certificate has a different name: each node requires its own certificate", hello.ID)
	}
	if err := b.recordHello(&hello); errors.Is(err, errOutdated) {
		return r, err
	} else if err != nil {
		return r, &RejectedError{Reason: err.Error()}
	}
	b.fetchIfNewer(ctx, &hello)
	return b.ownResponse(), nil
}

// fetchIfNewer fetches the configuration of a member whose hello announces a newer revision. It contacts the member
// at its known address, because anyone could have sent the hello.
func (b *bootstrap) fetchIfNewer(ctx context.Context, hello *helloMessage) {
	b.mu.Lock()
	fetch := b.fetchConfig
	newer := b.cluster != nil && hello.ClusterID == b.cluster.ID && hello.Revision > b.cluster.Revision
	b.mu.Unlock()
	if fetch != nil && newer {
		fetch(ctx, hello.ID)
	}
}

// clusterRequest requests the cluster configuration. If the node has an older revision than Revision, it waits up
// to revisionWaitTimeout for a newer one before it responds.
type clusterRequest struct {
	Revision uint64 `json:"Revision"`
}

// revisionWaitTimeout limits the wait for a revision. It leaves time to respond before the request times out.
const revisionWaitTimeout = requestTimeout / 2

// handleClusterRequest returns the cluster configuration to any process that may connect to the peer port.
func (b *bootstrap) handleClusterRequest(ctx context.Context, req clusterRequest) (response, error) {
	b.awaitRevision(ctx, req.Revision)
	r := b.ownResponse()
	if r.Cluster == nil {
		return r, errors.New("the cluster has not formed yet")
	}
	return r, nil
}

// awaitRevision waits until the node has at least the given revision, for up to revisionWaitTimeout. It returns
// immediately if the cluster has not formed.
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

// ownHello returns the current hello message of this node.
func (b *bootstrap) ownHello() helloMessage { return b.ownResponse().helloMessage }

// ownResponse returns this node's hello message together with its cluster configuration.
func (b *bootstrap) ownResponse() response {
	b.mu.Lock()
	defer b.mu.Unlock()
	hello := helloMessage{Member: b.self, Settings: b.cfg.sharedSettings(), ClusterID: b.proposedClusterID()}
	if b.cluster != nil {
		hello.Formed, hello.Revision = true, b.cluster.Revision
	}
	return response{helloMessage: hello, Cluster: b.cluster}
}

// proposedClusterID returns the ID of the existing cluster, or of the cluster that the nodes seen so far would
// form. It returns "" while an initial node is missing. The caller must hold b.mu.
func (b *bootstrap) proposedClusterID() string {
	if b.cluster != nil {
		return b.cluster.ID
	}
	if len(b.seen) < len(b.cfg.InitialPeers) || b.cfg.isJoining() { // A joining node never forms a cluster.
		return ""
	}
	return b.candidateCluster().ID
}

// candidateCluster returns the cluster that the nodes seen so far would form. The caller must hold b.mu.
func (b *bootstrap) candidateCluster() *Cluster {
	members := make([]Member, 0, len(b.seen))
	for _, m := range b.seen {
		members = append(members, m)
	}
	return newCluster(b.cfg, members)
}

// recordHello validates and stores a hello message, and forms the cluster if all nodes now agree. The error is sent
// back to the other node.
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
		return fmt.Errorf("node %q is not in the --initial-cluster list of node %q (%s)",
			id, b.self.ID, joinPeerIDs(b.cfg.InitialPeers))
	}
	if err := b.checkCompatible(hello); err != nil {
		b.finish(nil, err)
		return err
	}
	b.seen[id] = Member{ID: id, Incarnation: hello.Incarnation, Address: addr, Zone: hello.Zone}
	b.proposedIDs[id] = hello.ClusterID
	b.formIfAgreed()
	return nil
}

// checkMember returns an error if the sender of hello does not belong to the existing cluster. A node without a
// cluster is accepted, so that it can learn the configuration and ask to join. A node with a newer revision gets
// errOutdated, because it may have become a member in that revision. The caller must hold b.mu.
func (b *bootstrap) checkMember(hello *helloMessage) error {
	err := b.cluster.checkIdentity(hello.ID, hello.Incarnation)
	if err == nil || !hello.Formed {
		return nil
	}
	if hello.ClusterID == b.cluster.ID && hello.Revision > b.cluster.Revision {
		return errOutdated
	}
	return err
}

// errOutdated is the response to an unknown node that has a newer revision of the configuration than this node.
var errOutdated = errors.New("the node does not have the latest cluster configuration yet")

// checkCompatible returns an error if this node cannot form a cluster with the sender of hello. The caller must
// hold b.mu.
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

// processResponse handles the response of peer p to this node's hello. If p already has a cluster, this node takes
// that configuration.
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
	if c.hasMember(b.self) { // A node that is not yet a member accepts any settings.
		if err := c.checkMatchesConfig(b.cfg); err != nil {
			return b.fail(err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(c, nil)
	return nil
}

// setCluster replaces the configuration with a newer one, and wakes the requests that wait for a revision.
func (b *bootstrap) setCluster(c *Cluster) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster = c
	close(b.clusterChanged)
	b.clusterChanged = make(chan struct{})
}

// formIfAgreed forms the cluster if all initial nodes propose the same cluster ID. The caller must hold b.mu.
func (b *bootstrap) formIfAgreed() {
	id := b.proposedClusterID()
	if id == "" {
		return
	}
	for _, p := range b.cfg.InitialPeers {
		if p.ID != b.self.ID && b.proposedIDs[p.ID] != id {
			return
		}
	}
	c := b.candidateCluster()
	c.FormedAt = time.Now().UTC()
	b.finish(c, nil)
}

// fail ends the bootstrap with err, and returns err.
func (b *bootstrap) fail(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.finish(nil, err)
	return err
}

// finish sets the result of the bootstrap, unless it is already set. The caller must hold b.mu.
func (b *bootstrap) finish(c *Cluster, err error) {
	if b.cluster == nil && b.err == nil {
		b.cluster, b.err = c, err
		close(b.done)
	}
}

// sharedSettings are the settings that must be equal on all initial nodes.
type sharedSettings struct {
	Newest      format.Version `json:"Newest"`
	Shards      int            `json:"Shards"`
	InUse       int            `json:"InUse"`
	Replicas    int            `json:"Replicas"`
	RetentionMS int64          `json:"RetentionMS"`
	Initial     []Peer         `json:"Initial"` // Sorted by ID.
}

func (c Config) sharedSettings() sharedSettings {
	byID := func(a, b Peer) int { return strings.Compare(string(a.ID), string(b.ID)) }
	sorted := slices.SortedFunc(slices.Values(c.InitialPeers), byID)
	return sharedSettings{c.NewestFormat, c.Shards, c.inUse(), c.replicas(), c.Retention.Milliseconds(), sorted}
}

// describeDifferences lists the differences between the settings of two nodes. It returns "" if there are none.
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
