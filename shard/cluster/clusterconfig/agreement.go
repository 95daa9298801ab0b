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
type agreement struct {
	cfg  Config
	self Member

	mu      sync.Mutex
	heard   map[shardrpc.NodeID]Member // this node, and those that introduced themselves
	views   map[shardrpc.NodeID]string // the id of the cluster that each would form
	cluster *Cluster                   // once there is one
	news    chan struct{}              // closed with the next cluster
	err     error                      // once there can't be one
	done    chan struct{}              // closed with cluster or err set
	make    func(context.Context, Change) (*Cluster, error)
	fetch   func(context.Context, shardrpc.NodeID) // nil: the node does not follow the cluster yet
}

// newAgreement begins one. cluster is that of an earlier start; nil: there is none yet.
func newAgreement(cfg Config, self Member, cluster *Cluster) *agreement {
	a := &agreement{
		cfg: cfg, self: self, cluster: cluster,
		heard: map[shardrpc.NodeID]Member{self.ID: self},
		views: make(map[shardrpc.NodeID]string),
		done:  make(chan struct{}),
		news:  make(chan struct{}),
	}
	if cluster != nil {
		close(a.done)
	} else {
		a.advance() // a cluster of one is complete
	}
	return a
}

// result is the cluster, or why there can't be one. Both are nil until done is closed.
func (a *agreement) result() (*Cluster, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cluster, a.err
}

// introduction is what a node says of itself.
type introduction struct {
	Member
	Settings settings `json:"Settings"`
	// View is the id of the cluster that it would form with everyone it has heard; empty while somebody is
	// missing.
	View     string `json:"View"`
	Formed   bool   `json:"Formed"`   // it belongs to the cluster already
	Revision uint64 `json:"Revision"` // of the cluster, as far as it knows
}

// reply is how a node answers. That of a question has no cluster, which may be long.
type reply struct {
	introduction
	Cluster *Cluster      `json:"Cluster"` // that it belongs to
	Refused *RefusedError `json:"Refused"` // why the rest is empty
}

// hello takes the introduction of another node, and answers with that of this one.
func (a *agreement) hello(ctx context.Context, in introduction) (r reply, err error) {
	if from, ok := ctx.Value(callerKey{}).(Caller); ok && from.CheckNode(string(in.ID)) != nil {
		return r, Refuse("the process claims to be node %q, but its certificate has a different name: each node requires its own certificate", in.ID)
	}
	if err := a.receive(&in); errors.Is(err, errOutdated) {
		return r, err
	} else if err != nil {
		return r, &RefusedError{Reason: err.Error()}
	}
	a.hear(ctx, &in)
	return a.reply(), nil
}

// hear fetches the cluster of a member that says that it knows a newer one. It asks at the address that it knows of
// that member, because anybody may have said so.
func (a *agreement) hear(ctx context.Context, in *introduction) {
	a.mu.Lock()
	fetch, newer := a.fetch, a.cluster != nil && in.View == a.cluster.ID && in.Revision > a.cluster.Revision
	a.mu.Unlock()
	if fetch != nil && newer {
		fetch(ctx, in.ID)
	}
}

// lookUp asks for a cluster. A node that knows only an older revision waits for the newer one, for newsWait
// at the most.
type lookUp struct {
	Revision uint64 `json:"Revision"`
}

// newsWait leaves time for the answer before the other side gives up.
const newsWait = helloTimeout / 2

// describe tells anyone who may reach the peer port which cluster the node belongs to.
func (a *agreement) describe(ctx context.Context, wanted lookUp) (reply, error) {
	a.await(ctx, wanted.Revision)
	r := a.reply()
	if r.Cluster == nil {
		return r, errors.New("the cluster has not formed yet")
	}
	return r, nil
}

// await waits for a revision of the cluster.
func (a *agreement) await(ctx context.Context, revision uint64) {
	ctx, cancel := context.WithTimeout(ctx, newsWait)
	defer cancel()
	for {
		a.mu.Lock()
		c, news := a.cluster, a.news
		a.mu.Unlock()
		if c == nil || c.Revision >= revision {
			return
		}
		select {
		case <-news:
		case <-ctx.Done():
			return
		}
	}
}

// introduction is what this node says of itself now.
func (a *agreement) introduction() introduction { return a.reply().introduction }

// reply is its introduction with the cluster.
func (a *agreement) reply() reply {
	a.mu.Lock()
	defer a.mu.Unlock()
	in := introduction{Member: a.self, Settings: a.cfg.settings(), View: a.view()}
	if a.cluster != nil {
		in.Formed, in.Revision = true, a.cluster.Revision
	}
	return reply{introduction: in, Cluster: a.cluster}
}

// view is the id of the cluster that the nodes heard would make; empty while one is missing.
// a.mu is held.
func (a *agreement) view() string {
	if a.cluster != nil {
		return a.cluster.ID
	}
	if len(a.heard) < len(a.cfg.Initial) || a.cfg.joins() { // a node that joins never forms a cluster
		return ""
	}
	return a.candidate().ID
}

// candidate is the cluster that the nodes heard would make. a.mu is held.
func (a *agreement) candidate() *Cluster {
	members := make([]Member, 0, len(a.heard))
	for _, m := range a.heard {
		members = append(members, m)
	}
	return newCluster(a.cfg, members)
}

// receive takes an introduction. The error is what the other node is told.
func (a *agreement) receive(in *introduction) error {
	id := in.ID
	if !validNodeID(id) || !validIncarnation(in.Incarnation) {
		return fmt.Errorf("malformed handshake from node %q", id)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cluster != nil {
		return a.judge(in)
	}
	if a.err != nil {
		return a.err
	}
	addr, ok := a.cfg.address(id)
	if !ok {
		return fmt.Errorf("node %q is not in the --initial-cluster list of node %q (%s)", id, a.self.ID, peerList(a.cfg.Initial))
	}
	if err := a.compare(in); err != nil {
		a.end(nil, err)
		return err
	}
	a.heard[id] = Member{ID: id, Incarnation: in.Incarnation, Address: addr, Zone: in.Zone}
	a.views[id] = in.View
	a.advance()
	return nil
}

// judge returns an error if a node does not belong to the cluster that has formed. One that has no cluster yet is let
// pass: it learns of this one, and then asks whether it may join. One that knows a newer cluster may have become a
// member in that. a.mu is held.
func (a *agreement) judge(in *introduction) error {
	err := a.cluster.admits(in.ID, in.Incarnation)
	if err == nil || !in.Formed {
		return nil
	}
	if in.View == a.cluster.ID && in.Revision > a.cluster.Revision {
		return errOutdated
	}
	return err
}

// errOutdated is the answer of a node that knows an older cluster than the one that asks.
var errOutdated = errors.New("the node does not have the latest cluster configuration yet")

// compare looks for what keeps this node from forming a cluster with another one. a.mu is
// held.
func (a *agreement) compare(in *introduction) error {
	if d := differences(a.cfg.settings(), in.Settings); d != "" {
		return fmt.Errorf("nodes %q and %q have conflicting cluster settings: %s; start all initial nodes with the same version and settings", a.self.ID, in.ID, d)
	}
	if m, ok := a.heard[in.ID]; ok && m.Incarnation != in.Incarnation {
		return fmt.Errorf("node %q is running twice, or its data directory was replaced while the cluster was forming "+
			"(identities %s and %s): stop all nodes, delete their data directories, and start each node once", in.ID, m.ShortIncarnation(), in.ShortIncarnation())
	}
	return nil
}

// take uses what the node at p answered to this node's introduction.
func (a *agreement) take(p Peer, in *reply) error {
	if in.ID != p.ID {
		return a.fail(fmt.Errorf("the node at %s should be %q but is %q: check --initial-cluster", p.Addr, p.ID, in.ID))
	}
	c := in.Cluster
	if c == nil {
		return a.receive(&in.introduction)
	}
	if err := c.check("the cluster configuration from node " + string(p.ID)); err != nil {
		return err
	}
	if c.has(a.self) { // else it joins, and takes the cluster as it is
		if err := c.matches(a.cfg); err != nil {
			return a.fail(err)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.end(c, nil)
	return nil
}

// follow takes a newer cluster.
func (a *agreement) follow(c *Cluster) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cluster = c
	close(a.news)
	a.news = make(chan struct{})
}

// advance forms the cluster if all nodes heard the same. a.mu is held.
func (a *agreement) advance() {
	view := a.view()
	if view == "" {
		return
	}
	for _, p := range a.cfg.Initial {
		if p.ID != a.self.ID && a.views[p.ID] != view {
			return
		}
	}
	c := a.candidate()
	c.Formed = time.Now().UTC()
	a.end(c, nil)
}

// fail ends the agreement, and returns why.
func (a *agreement) fail(err error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.end(nil, err)
	return err
}

// end sets the result. Only the first one counts. a.mu is held.
func (a *agreement) end(c *Cluster, err error) {
	if a.cluster == nil && a.err == nil {
		a.cluster, a.err = c, err
		close(a.done)
	}
}

// settings are what all initial nodes must have in common.
type settings struct {
	Newest      format.Version `json:"Newest"`
	Shards      int            `json:"Shards"`
	InUse       int            `json:"InUse"`
	Replicas    int            `json:"Replicas"`
	RetentionMS int64          `json:"RetentionMS"`
	Initial     []Peer         `json:"Initial"` // sorted by id
}

func (c Config) settings() settings {
	sorted := slices.SortedFunc(slices.Values(c.Initial), func(a, b Peer) int { return strings.Compare(string(a.ID), string(b.ID)) })
	return settings{c.Newest, c.Shards, c.inUse(), c.replicas(), c.Retention.Milliseconds(), sorted}
}

// differences names what the settings of two nodes differ in; empty: nothing.
func differences(ours, theirs settings) string {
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
	differ("--initial-cluster", initialList(ours.Initial), initialList(theirs.Initial))
	return strings.Join(all, "; ")
}

func initialList(peers []Peer) string {
	all := make([]string, len(peers))
	for i, p := range peers {
		all[i] = p.String()
	}
	return strings.Join(all, ",")
}
