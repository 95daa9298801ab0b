package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/tests/harness/proctest"
)

const (
	zoneCount = 3

	// maxNodes limits the load that an operator's additions put on the machine.
	maxNodes = 7

	// Hosts are the last byte of an address. A node gets a new host from firstNewHost upward.
	firstNewHost = 10
	lastNewHost  = 250
)

// seedHosts stand in for a DNS name that follows the nodes. Every --join lists them, and a node takes one of them when
// all nodes move at once.
var seedHosts = []string{"251", "252"}

// impatientOperator maintains a grown cluster with the commands of the manual. Between two steps, it waits only
// for "stockade health --cluster --wait".
type impatientOperator struct {
	t        *testing.T
	cluster  *testCluster
	random   *rand.Rand
	mayKill  bool   // If it is set, half of the nodes that the operator stops are killed instead.
	network  string // The first three bytes of the nodes' addresses.
	nextHost int
	nextNode int
}

// newImpatientOperator puts the nodes of a cluster that has not started into three zones.
func newImpatientOperator(t *testing.T, cluster *testCluster, random *rand.Rand, mayKill bool) *impatientOperator {
	nodes := slices.Concat(cluster.nodes, cluster.spareNodes)
	firstHost := ipOf(nodes[0])
	o := &impatientOperator{
		t: t, cluster: cluster, random: random, mayKill: mayKill,
		network:  firstHost[:strings.LastIndex(firstHost, ".")+1],
		nextHost: firstNewHost,
		nextNode: len(nodes) + 1,
	}
	for i, node := range nodes {
		setFlag(node, "--zone", zoneName(i%zoneCount))
	}
	o.updateSeeds()
	return o
}

func zoneName(number int) string { return fmt.Sprint("z", number+1) }

// flagOf returns the value of a flag that a process has.
func flagOf(p *proctest.Process, name string) string { return p.Args[slices.Index(p.Args, name)+1] }

func ipOf(p *proctest.Process) string { return strings.TrimSuffix(flagOf(p, "--http"), ":8400") }

// setFlag sets a flag for the next start of a process.
func setFlag(p *proctest.Process, name, value string) {
	if i := slices.Index(p.Args, name); i >= 0 {
		p.Args[i+1] = value
		return
	}
	p.Args = append(p.Args, name, value)
}

// maintenanceStep is one procedure of the manual. It returns when the gate has let the next step begin.
type maintenanceStep struct {
	name string
	run  func()
}

// knownTraps returns a step for each procedure that has once lost data or stalled. The replacements alone
// would delete every copy of shard 0 and of the audit log.
func (o *impatientOperator) knownTraps() []maintenanceStep {
	return []maintenanceStep{
		{"all nodes restart on new addresses", o.moveAllNodes},
		{"all nodes are replaced", func() {
			for _, node := range o.cluster.nodes {
				o.replace(node, flagOf(node, "--zone"))
			}
		}},
		{"a node is replaced in another zone", func() { o.replace(o.cluster.nodes[0], zoneName(1)) }},
		{"the cluster shrinks to three nodes", func() {
			for len(o.cluster.nodes) > initialNodes {
				o.remove(o.cluster.nodes[0])
			}
		}},
		{"a node gets a new address", func() { o.readdress(o.cluster.nodes[0]) }},
		{"a node is added", o.add},
		{"a node is drained and restarts", func() { o.drainAndRestart(o.cluster.nodes[1]) }},
	}
}

// randomSteps returns each step once, in a random order. A step chooses its node when it runs.
func (o *impatientOperator) randomSteps() []maintenanceStep {
	steps := []maintenanceStep{
		{"a node restarts", func() { o.restart(o.randomNode()) }},
		{"a router restarts", func() { o.restart(o.cluster.routers[o.random.IntN(len(o.cluster.routers))]) }},
		{"a node is drained and restarts", func() { o.drainAndRestart(o.randomNode()) }},
		{"a node gets a new address", func() { o.readdress(o.randomNode()) }},
		{"all nodes restart on new addresses", o.moveAllNodes},
		{"a node is replaced", func() { o.replace(o.randomNode(), o.randomZone()) }},
		{"a node is added", o.add},
		{"a node is removed", func() { o.remove(o.randomNode()) }},
	}
	o.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

func (o *impatientOperator) randomNode() *proctest.Process {
	return o.cluster.nodes[o.random.IntN(len(o.cluster.nodes))]
}

func (o *impatientOperator) randomZone() string { return zoneName(o.random.IntN(zoneCount)) }

// waitForGate runs the gate against a process.
func (o *impatientOperator) waitForGate(p *proctest.Process) {
	o.t.Helper()
	timeout := 2 * clitest.Timeout
	result := proctest.RunCommand(o.t, "health", "--cluster", "--wait", timeout.String(), "--ops-url", "http://"+p.Ops)
	if result.ExitCode != clitest.ExitOK {
		o.t.Fatalf("the gate at %s exited with code %d, want 0:\n%s", p.ID, result.ExitCode, result.Stderr)
	}
}

// change runs a "stockade cluster" command, and waits for the gate.
func (o *impatientOperator) change(args ...string) {
	o.t.Helper()
	o.cluster.runCommand(o.t, append([]string{"cluster"}, args...)...)
	o.waitForGate(o.cluster.routers[0])
}

// stop ends processes at the same time.
func (o *impatientOperator) stop(all ...*proctest.Process) {
	o.t.Helper()
	if o.mayKill && o.random.IntN(2) == 0 {
		for _, p := range all {
			p.Kill(o.t)
		}
		return
	}
	for _, p := range all {
		p.Signal(o.t, syscall.SIGTERM)
	}
	for _, p := range all {
		if code := p.Wait(o.t); code != clitest.ExitOK {
			o.t.Fatalf("%s exited with code %d after SIGTERM, want 0", p.ID, code)
		}
	}
}

func (o *impatientOperator) start(p *proctest.Process) {
	o.t.Helper()
	p.Start(o.t)
	o.waitForGate(p)
}

func (o *impatientOperator) restart(p *proctest.Process) {
	o.stop(p)
	o.start(p)
}

func (o *impatientOperator) drainAndRestart(node *proctest.Process) {
	o.change("drain", node.ID)
	o.restart(node)
	o.change("undrain", node.ID)
}

func (o *impatientOperator) readdress(node *proctest.Process) {
	o.stop(node)
	o.setHost(node, o.newHost())
	o.start(node)
}

// moveAllNodes restarts all nodes together on new addresses, as pods do. The routers keep running.
func (o *impatientOperator) moveAllNodes() {
	nodes := o.cluster.nodes
	seedHost := o.network + seedHosts[0]
	if slices.ContainsFunc(nodes, func(p *proctest.Process) bool { return ipOf(p) == seedHost }) {
		seedHost = o.network + seedHosts[1]
	}
	o.stop(nodes...)
	o.setHost(nodes[0], seedHost)
	for _, node := range nodes[1:] {
		o.setHost(node, o.newHost())
	}
	for _, node := range nodes {
		node.Start(o.t)
	}
	for _, router := range o.cluster.routers {
		o.waitForGate(router)
	}
}

// replace moves a node to an empty disk on another machine.
func (o *impatientOperator) replace(node *proctest.Process, zone string) {
	o.stop(node)
	if err := os.RemoveAll(node.DataDir()); err != nil {
		o.t.Fatal(err)
	}
	o.cluster.runCommand(o.t, "cluster", "replace", node.ID)
	o.setHost(node, o.newHost())
	setFlag(node, "--zone", zone)
	o.start(node)
}

// add starts a new node, whose --join names only one member. It does nothing if the cluster has maxNodes.
func (o *impatientOperator) add() {
	if len(o.cluster.nodes) == maxNodes {
		return
	}
	node := &proctest.Process{ID: fmt.Sprint("n", o.nextNode), Dir: filepath.Join(o.t.TempDir(), "node")}
	o.nextNode++
	node.Args = []string{"node", "--id", node.ID, "--data-dir", node.DataDir(), "--zone", o.randomZone()}
	member := o.randomNode()
	setAddresses(node, o.newHost())
	setFlag(node, "--join", ipOf(member)+":8403")
	node.StartWithCleanup(o.t)
	o.cluster.nodes = append(o.cluster.nodes, node)
	o.updateSeeds()
	o.waitForGate(node)
}

// remove does nothing if the cluster has its minimum size.
func (o *impatientOperator) remove(node *proctest.Process) {
	if len(o.cluster.nodes) == initialNodes {
		return
	}
	o.change("remove", node.ID, "--yes")
	o.cluster.nodes = slices.DeleteFunc(slices.Clone(o.cluster.nodes), func(p *proctest.Process) bool { return p == node })
	o.updateSeeds()
}

// newHost returns an address that no node has. A long run starts over with the lowest one.
func (o *impatientOperator) newHost() string {
	for {
		host := o.network + strconv.Itoa(o.nextHost)
		o.nextHost++
		if o.nextHost > lastNewHost {
			o.nextHost = firstNewHost
		}
		if !slices.ContainsFunc(o.cluster.nodes, func(p *proctest.Process) bool { return ipOf(p) == host }) {
			return host
		}
	}
}

// setHost changes the addresses of a stopped node, and the settings of all processes that mention them.
func (o *impatientOperator) setHost(node *proctest.Process, host string) {
	old := ipOf(node)
	for _, p := range o.cluster.nodes {
		if slices.Contains(p.Args, "--initial-cluster") {
			list := flagOf(p, "--initial-cluster")
			setFlag(p, "--initial-cluster", strings.ReplaceAll(list, node.ID+"="+old+":", node.ID+"="+host+":"))
		}
	}
	setAddresses(node, host)
	o.updateSeeds()
}

func setAddresses(node *proctest.Process, host string) {
	node.Addresses = proctest.Addresses{HTTP: host + ":8400", Ops: host + ":8401", Peer: host + ":8402", Gossip: host + ":8403"}
	setFlag(node, "--http", node.HTTP)
	setFlag(node, "--ops", node.Ops)
	setFlag(node, "--peer", node.Peer)
}

// updateSeeds sets --join for the next start of each process. A running process keeps its outdated list.
func (o *impatientOperator) updateSeeds() {
	var seeds []string
	for _, node := range o.cluster.nodes[:initialNodes] {
		seeds = append(seeds, ipOf(node)+":8403")
	}
	for _, host := range seedHosts {
		seeds = append(seeds, o.network+host+":8403")
	}
	for _, p := range o.cluster.processes() {
		setFlag(p, "--join", strings.Join(seeds, ","))
	}
}
