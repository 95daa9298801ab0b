// Package clusterconfig knows who a node is and which cluster it belongs to.
//
// Both are in its data directory, which is locked while the node runs. At its first start a
// node gets an identity there, and forms the cluster with the other initial nodes, or joins one
// that has formed. Later starts compare what they are asked for with what is there.
//
// The rest of a node knows its cluster as a Cluster, a value that says what all nodes have
// agreed on, and not where that comes from.
package clusterconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerhttp"
)

const (
	// DefaultReplicas tolerates the loss of one node.
	DefaultReplicas = 3
	// MaxReplicas bounds the work of one commit; more than this is a mistake.
	MaxReplicas = 7
)

// Config is what a node is started with, as far as it defines the node and its cluster.
type Config struct {
	NodeID  shardrpc.NodeID // its name for ever
	DataDir string

	// Initial lists the first nodes of the cluster with their peer addresses, the
	// same list on each. A node that is not among them joins the cluster when it has formed.
	// Later starts don't need it; addresses may be new.
	Initial []Peer
	// Find looks for nodes of the cluster that a node joins, beside the initial ones; nil: there
	// are no others.
	Find     func(context.Context) ([]Peer, error)
	Address  string // of the peer port, for a node that joins
	Zone     string // what fails together; may change from start to start
	Shards   int    // fixed when the cluster is created
	InUse    int    // so many of them have stock when the cluster is created; 0: all
	Replicas int    // of each shard; 0: DefaultReplicas. There are fewer while there are fewer nodes

	// Retention is how long a finished reservation answers for its key; the same
	// on all nodes, fixed when the cluster is created.
	Retention time.Duration

	// Newest is the newest format that the node knows: format.Newest, but for tests of upgrades.
	Newest format.Version
}

// Validate returns an error if the configuration is not usable. It changes nothing.
func (c Config) Validate() error {
	var errs []error
	failIf := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	failIf(!validNodeID(c.NodeID), "invalid node ID %q: must be 1 to %d letters, digits, dashes or underscores", c.NodeID, maxNodeIDLen)
	failIf(c.DataDir == "", "no data directory is configured")
	failIf(c.Shards < 1 || c.Shards > allocator.MaxShards, "invalid number of shards %d: must be 1 to %d", c.Shards, allocator.MaxShards)
	failIf(c.InUse < 0 || c.InUse > c.Shards, "invalid number of active shards %d: --in-use must be 1 to %d, the value of --shards", c.InUse, c.Shards)
	failIf(c.Replicas < 0 || c.Replicas > MaxReplicas, "invalid number of replicas %d: must be 1 to %d", c.Replicas, MaxReplicas)
	failIf(c.Retention < time.Millisecond, "a retention period of %v is too short", c.Retention)
	failIf(c.Newest == 0, "the node supports no format version")
	return errors.Join(append(errs, c.validateInitialPeers())...)
}

func (c Config) validateInitialPeers() error {
	if len(c.Initial) == 0 {
		return nil
	}
	ids := make([]string, len(c.Initial))
	for i, p := range c.Initial {
		if !validNodeID(p.ID) || p.Addr == "" {
			return fmt.Errorf("invalid initial node %q: an ID (letters, digits, dashes or underscores) and an address are required", p)
		}
		ids[i] = string(p.ID)
	}
	slices.Sort(ids)
	if len(slices.Compact(slices.Clone(ids))) != len(ids) {
		return fmt.Errorf("an initial node is listed twice: %s", strings.Join(ids, ", "))
	}
	return nil
}

// replicas is the number of replicas that each shard of a cluster that forms shall have.
func (c Config) replicas() int { return cmp.Or(c.Replicas, DefaultReplicas) }

// inactiveShardsFormat is the first in which shards may have no stock.
const inactiveShardsFormat format.Version = 4

// inUse is the number of shards that have stock in a cluster that forms; 0: all.
func (c Config) inUse() int {
	if c.Newest < inactiveShardsFormat {
		return 0
	}
	return c.InUse
}

// isJoining reports whether the node is none of the initial ones.
func (c Config) isJoining() bool {
	_, initial := c.initialAddress(c.NodeID)
	return !initial
}

// initialAddress is the address of an initial node.
func (c Config) initialAddress(id shardrpc.NodeID) (addr string, ok bool) {
	for _, p := range c.Initial {
		if p.ID == id {
			return p.Addr, true
		}
	}
	return "", false
}

// Dialer connects to the peer port of a node, by its name and address.
type Dialer interface {
	Dial(ctx context.Context, node, addr string) (net.Conn, error)
}

// Formation is a node's identity and its way into a cluster. The order is Open, Register,
// Join; then Adopt follows the cluster. Only what Register serves, and Cluster, are used from several
// goroutines.
type Formation struct {
	cfg          Config
	dialer       Dialer
	log          *slog.Logger
	dir          *dataDir
	bootstrap    *bootstrap
	wasFormed    bool // at an earlier start
	bootstrapped bool // see Bootstrapped
}

// clusterJSON is cluster.json.
type clusterJSON struct {
	Cluster
	Bootstrapped bool `json:"bootstrapped"` // see Formation.Bootstrapped
}

// Open locks the data directory and reads who this node is and which cluster it belongs to.
// Its errors say what does not fit, and what to do.
func Open(cfg Config, d Dialer, log *slog.Logger) (*Formation, error) {
	dir, err := openDataDir(cfg.DataDir, identity{NodeID: cfg.NodeID, Shards: cfg.Shards, Created: time.Now().UTC()})
	if err != nil {
		return nil, err
	}
	m := &Formation{cfg: cfg, dialer: d, log: log, dir: dir}
	cluster, err := m.loadCluster()
	if err != nil {
		return nil, errors.Join(err, dir.close())
	}
	m.wasFormed = cluster != nil
	m.bootstrap = newBootstrap(cfg, m.Self(), cluster)
	return m, nil
}

// loadCluster reads the cluster's file; nil: the cluster has yet to form.
func (m *Formation) loadCluster() (*Cluster, error) {
	file, err := m.dir.id.readCluster(m.dir.path)
	if err != nil {
		return nil, err
	}
	if file == nil && len(m.cfg.Initial) == 0 && m.cfg.Find == nil {
		return nil, errors.New("a new node must form or join a cluster: to form one, set the same --initial-cluster ID=ADDR,ID=ADDR,... on every initial node; to join one, set --join ADDR to the gossip address of any member")
	}
	if file == nil {
		return nil, nil
	}
	m.bootstrapped = file.Bootstrapped
	if m.cfg.InUse != 0 && m.cfg.InUse != file.Used() {
		m.log.Warn("ignoring --in-use, which applies only when a cluster is created", "in_use", file.Used(), "asked_for", m.cfg.InUse)
	}
	return &file.Cluster, file.checkMatchesConfig(m.cfg)
}

// readCluster reads the cluster's file beside an identity; nil: the cluster has yet to form. With ErrRemoved
// comes the cluster that the node was removed from.
func (id identity) readCluster(dir string) (*clusterJSON, error) {
	path := filepath.Join(dir, clusterFile)
	file := new(clusterJSON)
	found, err := readJSON(path, file)
	switch {
	case err != nil:
		return nil, err
	case !found && id.ClusterID != "":
		return nil, fmt.Errorf("%s is missing, but node %q belongs to cluster %s: copy the file from another node of the cluster", path, id.NodeID, id.ClusterID)
	case !found:
		return nil, nil
	}
	if err := file.validate(path); err != nil {
		return nil, err
	}
	if !file.hasMember(Member{ID: id.NodeID, Incarnation: id.Incarnation}) && file.Revision > 0 {
		return file, file.removalError(id.NodeID)
	}
	if err := file.checkIdentity(id.NodeID, id.Incarnation); err != nil {
		return nil, fmt.Errorf("%s does not match %s in the same directory: %w", clusterFile, nodeFile, err)
	}
	return file, nil
}

// Register has a server of the peer port answer the formations of other nodes, and LookUp.
func (m *Formation) Register(mux *http.ServeMux) {
	registerHandler(mux, pathHello, m.bootstrap.handleHello)
	registerHandler(mux, pathCluster, m.bootstrap.handleClusterRequest)
	registerHandler(mux, pathChange, m.bootstrap.handleChange)
}

// What nodes ask of each other for their cluster, as paths.
const (
	pathHello   = "/hello"
	pathCluster = "/cluster"
	pathChange  = "/change"
)

// registerHandler serves requests whose refusal is an answer.
func registerHandler[Q any](mux *http.ServeMux, path string, handler func(context.Context, Q) (response, error)) {
	peerhttp.Handle(mux, path, func(ctx context.Context, req Q) (response, error) {
		r, err := handler(ctx, req)
		if rejection, ok := errors.AsType[*RefusedError](err); ok {
			return response{Refused: rejection}, nil
		}
		return r, err
	})
}

// Caller is a connection to the peer port.
type Caller interface {
	// CheckNode returns an error if the process that has dialled may not call itself a node.
	CheckNode(node string) error
	// Unproven reports whether it has come without a certificate to a node that has one.
	Unproven() bool
}

type peerConnKey struct{}

// WithCaller makes a context for the requests on a connection.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, peerConnKey{}, c)
}

// CallerOf gives the connection of a request.
func CallerOf(ctx context.Context) Caller { return ctx.Value(peerConnKey{}).(Caller) }

// Join gives the cluster. At the first start that forms now, or the node joins it: Join waits, until
// ctx ends, for the other nodes. The cluster is on disk before anything can depend on it.
func (m *Formation) Join(ctx context.Context) (*Cluster, error) {
	if m.wasFormed {
		cluster, err := m.bootstrap.result()
		if err != nil {
			return nil, err
		}
		return cluster, m.saveClusterID(cluster)
	}
	findCluster := m.formCluster
	if m.cfg.isJoining() {
		findCluster = func(ctx context.Context) error {
			return m.retry(ctx, "the cluster to join has not been found", func() error { return m.discoverCluster(ctx) })
		}
	}
	if err := findCluster(ctx); err != nil {
		return nil, err
	}
	cluster, err := m.bootstrap.result()
	if err != nil {
		return nil, err
	}
	if !cluster.hasMember(m.Self()) {
		if cluster, err = m.requestMembership(ctx, cluster); err != nil {
			return nil, err
		}
	}
	// Once the cluster has changed all its shards have been led: what this node has none of comes from
	// the others.
	m.bootstrapped = cluster.Revision > 0
	if err := m.dir.saveCluster(clusterJSON{*cluster, m.bootstrapped}); err != nil {
		return nil, err
	}
	m.log.Info("cluster membership confirmed", "cluster", cluster.ID, "nodes", joinMemberNames(cluster.Members), "shards", cluster.Shards)
	return cluster, m.saveClusterID(cluster)
}

// saveClusterID notes in the node's identity which cluster it belongs to: after the cluster's file, which then
// must not be missing.
func (m *Formation) saveClusterID(c *Cluster) error {
	if m.dir.id.ClusterID == c.ID {
		return nil
	}
	m.dir.id.ClusterID = c.ID
	return m.dir.saveIdentity()
}

// Cluster is the newest cluster that this node knows; nil: there is none yet.
func (m *Formation) Cluster() *Cluster {
	c, _ := m.bootstrap.result()
	return c
}

// Adopt takes over a cluster if it is newer than the one that this node knows, and reports whether it
// was. It is on disk before anybody hears of it, and before anything is written in a format that it names.
func (m *Formation) Adopt(c *Cluster) (adopted bool, err error) {
	current := m.Cluster()
	if c.ID != current.ID || c.Revision <= current.Revision {
		return false, nil
	}
	if err := c.checkFormatSupported(m.cfg.Newest); err != nil {
		return false, err
	}
	if err := m.dir.saveCluster(clusterJSON{*c, m.bootstrapped}); err != nil {
		return false, err
	}
	m.bootstrap.setCluster(c)
	if !c.hasMember(m.Self()) {
		return true, c.removalError(m.cfg.NodeID)
	}
	return true, nil
}

// Formed reports whether the cluster had formed before this start.
func (m *Formation) Formed() bool { return m.wasFormed }

// Bootstrapped reports whether each replica of this node once had its first log entry. An empty one
// has been lost since.
func (m *Formation) Bootstrapped() bool { return m.bootstrapped }

// SetBootstrapped notes that each replica has its first log entry.
func (m *Formation) SetBootstrapped() error {
	cluster, err := m.bootstrap.result()
	if err != nil {
		return err
	}
	m.bootstrapped = true
	return m.dir.saveCluster(clusterJSON{*cluster, m.bootstrapped})
}

// Self is this node.
func (m *Formation) Self() Member {
	addr, _ := m.cfg.initialAddress(m.cfg.NodeID)
	return Member{ID: m.cfg.NodeID, Incarnation: m.dir.id.Incarnation, Address: cmp.Or(addr, m.cfg.Address), Zone: m.cfg.Zone}
}

// Address is where the other nodes look for this one; empty if nobody was told.
func (m *Formation) Address() string {
	if addr, ok := m.cfg.initialAddress(m.cfg.NodeID); ok {
		return addr
	}
	if c, _ := m.bootstrap.result(); c != nil && len(c.Members) > 1 {
		m, _ := c.Member(m.cfg.NodeID)
		return m.Address
	}
	return ""
}

// Close unlocks the data directory.
func (m *Formation) Close() error { return m.dir.close() }
