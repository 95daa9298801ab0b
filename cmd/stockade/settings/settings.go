// Package settings has what users can set, and reads it from flags, the environment, a file and
// defaults.
package settings

import (
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/shard"
)

// Scope says which commands know a setting.
type Scope uint8

const (
	ForDev Scope = 1 << iota
	ForNode
	ForRouter
	ForCommands // that ask a running node
	ForDoctor   // beside those of all commands

	forCluster = ForDev | ForNode
	forServers = ForDev | ForNode | ForRouter
	ForAll     = forServers | ForCommands
)

// Setting is one thing a user can set. Its name is the same everywhere:
// --data-dir on the command line, STOCKADE_DATA_DIR in the environment, data-dir
// in the configuration file.
type Setting struct {
	Name    string
	Scope   Scope
	Kind    Kind
	Default string // the default, as a user would write it; "" for none
	Unset   string // what node and router use when it is not set, for the help text
	Help    string // one sentence for the help text and docs/configuration.md
	list    bool   // may be repeated, or given as a comma-separated list
	// DevDefault is the default for dev where that differs.
	DevDefault string
}

// defaultFor is the default for the commands of a scope.
func (s *Setting) defaultFor(c Scope) string {
	if c == ForDev && s.DevDefault != "" {
		return s.DevDefault
	}
	return s.Default
}

// EnvName is a setting's name in the environment.
func EnvName(name string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// envPrefix begins every environment variable that is a setting.
const envPrefix = "STOCKADE_"

// Limits that a type alone does not imply.
const (
	// MaxDevNodes keeps `dev` within what one machine runs: every node carries a
	// replica of every shard and fsyncs for itself.
	MaxDevNodes = 9
	// maxStopTimeout is below the time after which service managers kill
	// (systemd: 90 s), so that the reason for a slow stop is still logged.
	maxStopTimeout = 60 * time.Second
	// minRetention is longer than clients retry a request; maxRetention is the
	// state machine's limit.
	minRetention  = time.Minute
	maxRetention  = time.Duration(allocator.MaxRetention) * time.Millisecond
	maxReturnsFor = time.Duration(allocator.MaxReturnsFor) * time.Millisecond
	// Below minSnapshotEntries snapshots would hold next to nothing; above
	// maxSnapshotEntries a restart, which applies them all again, would take too
	// long.
	minSnapshotEntries = 100
	maxSnapshotEntries = 1_000_000
)

// devShards is for three nodes on one machine and one disk, where every replica
// fsyncs for itself: few shards make large batches.
const devShards = "2"

// All has every setting, in the order of help and documentation.
var All = []Setting{
	{Name: "http", Scope: forServers, Kind: address, Default: "127.0.0.1:8400",
		Help: "where the selling API listens"},
	{Name: "ops", Scope: forServers, Kind: address, Default: "127.0.0.1:8401",
		Help: "where probes, metrics and administration listen"},
	{Name: "http-advertise", Scope: ForNode, Kind: reachable,
		Help: "address of the selling API that clients are given; by default where it listens, or this machine's address if that is 0.0.0.0"},
	{Name: "ops-advertise", Scope: ForNode, Kind: reachable,
		Help: "the same for the administration port"},
	{Name: "peer", Scope: forCluster, Kind: address, Default: "127.0.0.1:8402",
		Help: "where the peer port listens, for Raft and RPC; by default node uses its address in the list of initial nodes"},
	{Name: "gossip", Scope: forServers, Kind: address, Unset: "one above the peer port, for router a free one",
		Help: "where the gossip port listens, TCP and UDP; dev on loopback has one only if this is set"},
	{Name: "gossip-advertise", Scope: ForNode | ForRouter, Kind: reachableIP,
		Help: "IP address at which other members reach the gossip port, if not where it listens; with a port if that differs too"},
	{Name: "gossip-key-file", Scope: forServers, Kind: anyText("FILE"),
		Unset: "gossip-keys in the directory of --certs", Help: "keys that encrypt the gossip, one per line in base64, the sending key first; the same on all members"},
	{Name: "gossip-allow", Scope: ForNode | ForRouter, Kind: netList, list: true,
		Help: "networks that members may be in (default: all)"},
	{Name: "certs", Scope: ForNode | ForRouter | ForCommands, Kind: anyText("DIR"),
		Help: "directory with certificates, as stockade certs makes it: TLS on all ports; for commands, who they trust and who they are"},
	{Name: "accept-plain", Scope: ForNode | ForRouter, Kind: boolean, Default: "false",
		Help: "with --certs, accept connections without TLS too, while an old cluster changes to it"},
	{Name: "zone", Scope: ForNode | ForRouter, Kind: identifier("ZONE"),
		Help: "location of this member, such as a rack or an availability zone, as other members see it; of a router it means nothing"},
	{Name: "data-dir", Scope: forCluster | ForDoctor, Kind: anyText("DIR"),
		Help: "where the node keeps its identity, logs and snapshots; node needs one, dev uses a temporary directory by default"},
	{Name: "shards", Scope: forCluster, Kind: integer(1, maxShards), Default: strconv.Itoa(shard.DefaultShards), DevDefault: devShards,
		Help: "number of shards; fixed when the cluster is created"},
	{Name: "in-use", Scope: forCluster, Kind: integer(1, maxShards), Default: "1",
		Help: "how many of the shards sell; fixed when the cluster is created. With dev --demo all do by default"},
	{Name: "retention", Scope: forCluster, Kind: duration(minRetention, maxRetention), Default: short(shard.DefaultConfig().Retention),
		Help: "how long requests that came to nothing are known by their Idempotency-Key; fixed when the cluster is created"},
	{Name: "returns-for", Scope: forCluster, Kind: duration(minRetention, maxReturnsFor), Default: "60d",
		Help: "how long sold units can be returned, and what was done is known by its Idempotency-Key. This only raises it: see stockade cluster set"},
	{Name: "snapshot-entries", Scope: forCluster, Kind: integer(minSnapshotEntries, maxSnapshotEntries), Default: strconv.FormatUint(shard.DefaultConfig().Storage.SnapshotAfter, 10),
		Help: "new log entries after which a shard takes a snapshot, checked every 30 to 60 s; as many older ones are kept for replicas that lag"},
	{Name: "id", Scope: ForNode | ForRouter, Kind: identifier("ID"),
		Help: "permanent name of the node; needed at the first start, checked later. For a router the default is the host's name with a random suffix"},
	{Name: "initial-cluster", Scope: ForNode | ForRouter, Kind: memberList, list: true,
		Help: "the initial nodes, as ID=PEER_ADDR,...: the same list on each of them"},
	{Name: "join", Scope: ForNode | ForRouter, Kind: addrList, list: true,
		Help: "gossip addresses of any members of the cluster; names are resolved repeatedly"},
	{Name: "nodes", Scope: ForDev, Kind: integer(1, MaxDevNodes), Default: "3",
		Help: "how many nodes dev runs"},
	{Name: "seed", Scope: ForDev, Kind: seedList, Default: "demo=1000", list: true,
		Help: "stock that dev creates if it does not exist, as SKU=UNITS (repeatable), or none"},
	{Name: "demo", Scope: ForDev, Kind: boolean, Default: "false",
		Help: "run a flash sale, and let the console kill nodes and bring them back"},
	{Name: "addr-file", Scope: forServers, Kind: anyText("FILE"),
		Help: "file to write the addresses to, as JSON, once the process is ready"},
	{Name: "insecure", Scope: forServers, Kind: boolean, Default: "false",
		Help: "serve without TLS and tokens on addresses that other machines can reach"},
	{Name: "stop-timeout", Scope: forServers, Kind: duration(time.Second, maxStopTimeout), Default: "35s", DevDefault: "15s",
		Help: "how long a stop may take to answer the requests under way, which may wait for 30 s, and to hand leaderships over"},
	{Name: "log-format", Scope: forServers, Kind: oneOf("text", "json"), Default: "text",
		Help: "format of the log on standard error"},
	{Name: "log-level", Scope: forServers, Kind: oneOf("debug", "info", "warn", "error"), Default: "info", DevDefault: "warn",
		Help: "lowest level that is logged"},
	{Name: "timer-slack", Scope: forServers, Kind: duration(0, time.Second), Default: "1ms",
		Help: "how late Linux may wake a sleeping thread of this process, which saves a third of the processor time; 0 leaves that as it is"},
	{Name: "otlp", Scope: forServers, Kind: receiver,
		Help: "base URL of a receiver of OTLP over HTTP, such as http://127.0.0.1:4318, for the traces of requests that their senders sample"},
	{Name: "token", Scope: ForCommands, Kind: anyText("TOKEN|@FILE"),
		Help: "bearer token to send, or @ and the file that has it; other users of this machine can read flags"},
	{Name: "ops-url", Scope: ForCommands, Kind: httpURLs, Default: "http://127.0.0.1:8401", list: true,
		Help: "base URL of the administration API, by default with https if there are --certs. Of several, commands ask the first that can be reached, but health and bench only the first"},
}

// gone are settings of earlier versions that have no effect any more. Old command lines, environments and
// files still work with them; Help says what became of them.
var gone = []Setting{
	{Name: "log-store", Scope: forCluster, Help: "it has no effect: the replicas of a node share one journal"},
}

// settingNamed finds a setting; nil when there is none.
func settingNamed(name string) *Setting {
	for i := range All {
		if All[i].Name == name {
			return &All[i]
		}
	}
	return nil
}

// inScope lists the settings that commands of a scope know.
func inScope(s Scope) []*Setting {
	var known []*Setting
	for i := range All {
		if All[i].Scope&s != 0 {
			known = append(known, &All[i])
		}
	}
	return known
}
