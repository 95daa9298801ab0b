// Package settings defines the configuration settings of all commands, and loads them from flags, environment
// variables, a YAML file and defaults.
package settings

import (
	"strconv"
	"strings"
	"time"

	"stockade/allocator"
	"stockade/router/history"
	"stockade/shard"
	"stockade/shard/cluster/clusterconfig"
)

// Scope is a bit set of the commands that accept a setting.
type Scope uint8

// The scopes of the commands.
const (
	ForDev Scope = 1 << iota
	ForNode
	ForRouter
	ForClientCommands // CLI commands that call the API of a running cluster.
	ForDoctor         // "stockade doctor" and "stockade support", in addition to ForClientCommands.
	ForEvents         // "stockade events", in addition to ForClientCommands.
	ForEventsResend   // "stockade events resend".

	forDevAndNode = ForDev | ForNode
	forServers    = ForDev | ForNode | ForRouter
	ForAll        = forServers | ForClientCommands | ForEvents
)

// Setting defines one configuration setting. All sources derive their names from Name, such as --data-dir on the
// command line, STOCKADE_DATA_DIR in the environment, and data-dir in the configuration file.
type Setting struct {
	Name               string
	Scope              Scope
	Kind               Kind
	Default            string // The default value as a user would write it, or "" if there is none.
	DefaultDescription string // Describes what nodes and routers use if the setting is not set.
	Help               string // The description in the help text and in docs/configuration.md.
	isList             bool   // True if the flag may be repeated, or may have a comma-separated list.
	// DevDefault overrides Default for "stockade dev" if it is not empty.
	DevDefault string
}

// defaultFor returns the setting's default value in a scope.
func (s *Setting) defaultFor(c Scope) string {
	if c == ForDev && s.DevDefault != "" {
		return s.DevDefault
	}
	return s.Default
}

// EnvName returns the name of a setting's environment variable.
func EnvName(name string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// envPrefix is the prefix of every environment variable that is a setting.
const envPrefix = "STOCKADE_"

// These constants limit the values of individual settings.
const (
	// MaxDevNodes limits the nodes of "stockade dev" to what one machine can run. Each node holds its own replicas
	// and does its own fsyncs.
	MaxDevNodes = 9
	// maxStopTimeout is shorter than the time after which service managers kill a process (90 s for systemd), so
	// that the reason for a slow shutdown is still logged.
	maxStopTimeout = 60 * time.Second
	// minRetention is longer than the time for which clients retry a request. maxRetention and maxReturnWindow are
	// the limits of the ledger.
	minRetention    = time.Minute
	maxRetention    = time.Duration(allocator.MaxRetention) * time.Millisecond
	maxReturnWindow = time.Duration(allocator.MaxReturnWindow) * time.Millisecond
	// Below minSnapshotEntries, snapshots would be taken for almost no new data. Above maxSnapshotEntries, a
	// restart would take too long, because it replays all entries since the last snapshot.
	minSnapshotEntries = 100
	maxSnapshotEntries = 1_000_000
	// Below these minimums, the event history would start new files so often that their fsyncs would slow down sales.
	// Above maxEventHistoryBytes, the number of files would slow down a restart.
	minEventHistoryAge   = 10 * time.Minute
	maxEventHistoryAge   = 365 * 24 * time.Hour
	minEventHistoryBytes = 64 << 20
	maxEventHistoryBytes = 256 << 30
	// maxSalesHistoryBytes bounds the time for which shrinking the file delays writes to the sales history.
	maxSalesHistoryBytes = 64 << 30
)

// devDefaultShards is the default number of shards for "stockade dev". All nodes share one disk there, and fewer shards
// mean larger batches and fewer fsyncs.
const devDefaultShards = "2"

// All lists every setting, in the order in which the documentation shows them.
var All = []Setting{
	{Name: "http", Scope: forServers, Kind: listenAddrKind, Default: "127.0.0.1:8400",
		Help: "listen address of the data port, which serves the reservation API"},
	{Name: "ops", Scope: forServers, Kind: listenAddrKind, Default: defaultAdminAddr,
		Help: "listen address of the admin port, which serves the admin API, console, health checks and metrics"},
	{Name: "http-advertise", Scope: ForNode, Kind: advertiseAddrKind,
		DefaultDescription: "the --http address", Help: "data port address to advertise to clients. A node that listens on 0.0.0.0 advertises its private IP address by default"},
	{Name: "ops-advertise", Scope: ForNode, Kind: advertiseAddrKind,
		DefaultDescription: "the --ops address", Help: "admin port address to advertise to clients. A node that listens on 0.0.0.0 advertises its private IP address by default"},
	{Name: "peer", Scope: forDevAndNode, Kind: listenAddrKind, Default: "127.0.0.1:8402",
		Help: "listen address of the peer port, which carries Raft and internal RPC. If --initial-cluster lists this node, the address in that list replaces the default"},
	{Name: "gossip", Scope: forServers, Kind: listenAddrKind, DefaultDescription: "node: peer port + 1; router: a random port",
		Help: "listen address for gossip (TCP and UDP). Gossip is on if you set --gossip or --join, or if the peer port listens on an address other than loopback"},
	{Name: "gossip-advertise", Scope: ForNode | ForRouter, Kind: advertiseIPOrAddrKind,
		Help: "IP or IP:PORT at which other members reach the gossip port, if it differs from the listen address"},
	{Name: "gossip-key-file", Scope: forServers, Kind: textKind("FILE"),
		DefaultDescription: "gossip-keys in the --certs directory", Help: "file with the gossip encryption keys, one base64 key per line. The first key encrypts outgoing messages. Use the same keys on all members"},
	{Name: "gossip-allow", Scope: ForNode | ForRouter, Kind: networkListKind, isList: true,
		DefaultDescription: "all networks", Help: "networks from which gossip members are accepted"},
	{Name: "certs", Scope: ForNode | ForRouter | ForClientCommands, Kind: textKind("DIR"),
		Help: "certificate directory from stockade certs create. A CLI command reads the CA certificate and an optional client certificate from it. A node or router uses it for TLS and gossip encryption"},
	{Name: "accept-plain", Scope: ForNode | ForRouter, Kind: boolKind, Default: "false",
		Help: "with --certs, also accept connections without TLS. Use this only while you migrate a cluster to TLS"},
	{Name: "zone", Scope: ForNode | ForRouter, Kind: identifierKind("ZONE"),
		Help: "failure domain of this node, such as a rack or availability zone. Replicas are spread across zones. If you omit the setting, the node keeps its stored zone. Routers accept this setting but ignore it"},
	{Name: "data-dir", Scope: forDevAndNode | ForDoctor, Kind: textKind("DIR"),
		Help: "directory for the node's identity, write-ahead log, snapshots and event history. Required for a node. Without it, stockade dev uses a temporary directory"},
	{Name: "shards", Scope: forDevAndNode, Kind: intKind(1, maxShards), Default: strconv.Itoa(shard.DefaultShards), DevDefault: devDefaultShards,
		Help: "total number of shards. Fixed when the cluster is created"},
	{Name: "in-use", Scope: forDevAndNode, Kind: intKind(1, maxShards), Default: "1",
		Help: "number of active shards in a new cluster. Any number other than 1 is permanent, so add routers and cores before shards. Ignored after the cluster is created. With stockade dev --demo, all shards are active by default"},
	{Name: "replicas", Scope: forDevAndNode, Kind: enumKind("3", "5"), Default: strconv.Itoa(clusterconfig.DefaultReplicas),
		Help: "number of replicas per shard. Three tolerate one node failure. Five tolerate two, and need at least five initial nodes. Fixed when the cluster is created"},
	{Name: "retention", Scope: forDevAndNode, Kind: durationKind(minRetention, maxRetention),
		Default: formatDuration(shard.DefaultConfig().Retention),
		Help:    "retention period: minimum time for which the full record of a confirmed, canceled or expired reservation is kept, from 1m to 30d. Fixed when the cluster is created"},
	{Name: "returns-for", Scope: forDevAndNode, Kind: durationKind(minRetention, maxReturnWindow), Default: "60d",
		Help: "return window: how long sold units can be returned, and how long the idempotency keys of sales and stock movements are kept. This setting can only lengthen the window of an existing cluster. Prefer stockade cluster set returns-for, which overrides it"},
	{Name: "snapshot-entries", Scope: forDevAndNode, Kind: intOrAutoKind(minSnapshotEntries, maxSnapshotEntries), Default: Auto,
		Help: "number of new log entries that triggers a shard snapshot (checked every 30 to 60 s). The same number of entries stays in the log after a snapshot, so that slow replicas can catch up. With auto, both numbers follow the size of the shard"},
	{Name: "event-history-age", Scope: forDevAndNode, Kind: durationKind(minEventHistoryAge, maxEventHistoryAge),
		Default: formatDuration(shard.DefaultConfig().EventHistory.MaxAge),
		Help:    "how long the node keeps events on disk, from 10m to 365d. Events contain buyer IDs"},
	{Name: "event-history-size", Scope: forDevAndNode, Kind: optionalSizeKind(minEventHistoryBytes, maxEventHistoryBytes),
		Default: formatSize(shard.DefaultConfig().EventHistory.MaxBytes),
		Help:    "disk space for the events of all shards on the node, from 64MiB to 256GiB. Above this size, the node deletes its oldest events. Use 0 to keep events only in memory"},
	{Name: "sales-history-size", Scope: forDevAndNode, Kind: sizeKind(history.MinMaxBytes, maxSalesHistoryBytes),
		Default: formatSize(history.DefaultMaxBytes),
		Help:    "disk space for the sales history and the audit log on the node, from 256MiB to 64GiB. Above this size, or if the disk is low on space, the node deletes the oldest data"},
	{Name: "id", Scope: ForNode | ForRouter, Kind: identifierKind("ID"),
		Help: "permanent node ID. Required on the first start and verified on later starts. A router defaults to its hostname plus a random suffix"},
	{Name: "initial-cluster", Scope: ForNode | ForRouter, Kind: memberListKind, isList: true,
		Help: "nodes that form the cluster, as ID=PEER_ADDR,... Use the same list on each of these nodes"},
	{Name: "join", Scope: ForNode | ForRouter, Kind: addrListKind, isList: true,
		Help: "gossip addresses of one or more cluster members. Hostnames are resolved again on each attempt"},
	{Name: "nodes", Scope: ForDev, Kind: intKind(1, MaxDevNodes), Default: "3",
		Help: "number of nodes to run. With --replicas 5, five nodes run by default"},
	{Name: "seed", Scope: ForDev, Kind: seedListKind, Default: "demo=1000", isList: true,
		Help: `SKU to create at startup if it does not exist, as SKU=UNITS (repeatable), or "none"`},
	{Name: "demo", Scope: ForDev, Kind: boolKind, Default: "false",
		Help: "simulate a flash sale, and allow killing and restarting nodes from the console"},
	{Name: "addr-file", Scope: forServers, Kind: textKind("FILE"),
		Help: "write the listen addresses to this file as JSON once the process is ready"},
	{Name: "insecure", Scope: forServers, Kind: boolKind, Default: "false",
		Help: "allow listening on non-loopback addresses without TLS or required authentication"},
	{Name: "stop-timeout", Scope: forServers, Kind: durationKind(time.Second, maxStopTimeout), Default: "35s", DevDefault: "15s",
		Help: "time limit for a graceful shutdown, during which the process finishes its requests and transfers leadership. The default allows for requests that wait up to 30 s for stock"},
	{Name: "log-format", Scope: forServers | ForEvents, Kind: enumKind("text", "json"), Default: "text",
		Help: "format of the log, which is written to standard error"},
	{Name: "log-level", Scope: forServers | ForEvents, Kind: enumKind("debug", "info", "warn", "error"), Default: "info", DevDefault: "warn",
		Help: "minimum log level. Administrative and denied requests are logged at every level"},
	{Name: "timer-slack", Scope: forServers, Kind: durationKind(0, time.Second), Default: "1ms",
		Help: "how long Linux may delay this process's timers. A longer delay means fewer wakeups and less CPU time. Use 0 to keep the system's value"},
	{Name: "otlp", Scope: forServers, Kind: optionalURLKind,
		Help: "base URL of an OTLP/HTTP receiver, such as http://127.0.0.1:4318. Only requests whose traceparent header has the sampled flag are traced"},
	{Name: "token", Scope: ForClientCommands, Kind: textKind("TOKEN|@FILE"),
		Help: "API token, or @FILE to read the token from a file. Prefer a file, because other users of this machine can see command-line flags"},
	{Name: "ops-url", Scope: ForClientCommands, Kind: urlListKind, Default: "http://" + defaultAdminAddr, isList: true,
		Help: "base URL of the admin port. The default follows the ops setting in the configuration file or the environment, and uses https if --certs is set. If you list several URLs, a command tries the next one when a node is unreachable. The health and bench commands are exceptions, and do not fail over"},
	{Name: "target", Scope: ForEvents, Kind: textKind("HOST:PORT"), isList: true, DefaultDescription: "all nodes of the cluster",
		Help: "data port of a node to read events from (repeatable). The other nodes are discovered from it"},
	{Name: "to", Scope: ForEvents, Kind: textKind("DESTINATION"), DefaultDescription: "print the events",
		Help: "PostgreSQL URL, webhook URL or file to forward events to. Put a URL with a password in the configuration file, because other users of this machine can see command-line flags"},
	{Name: "after", Scope: ForEvents, Kind: textKind("CURSOR"), DefaultDescription: "now, or 0 for PostgreSQL",
		Help: "cursor after which a new destination starts. 0 starts with a snapshot of the current state, and oldest starts with the oldest retained event. An exporter that waits logs the value with which it continues"},
	{Name: "secrets", Scope: ForEvents, Kind: textKind("FILE"),
		Help: "file that contains the webhook signing secrets"},
	{Name: "state", Scope: ForEvents | ForEventsResend, Kind: textKind("FILE"),
		Help: "file that stores the webhook's delivery progress"},
	{Name: "types", Scope: ForEvents, Kind: textKind("TYPE,..."), isList: true, DefaultDescription: "all types",
		Help: "event types to send to the webhook"},
	{Name: "full-events", Scope: ForEvents, Kind: boolKind, Default: "false",
		Help: "send full events of up to 4 MiB to the webhook, instead of truncating large ones"},
	{Name: "metrics", Scope: ForEvents, Kind: textKind("HOST:PORT"),
		Help: "listen address for the exporter's /metrics, which uses plain HTTP"},
}

// findSetting returns the setting with the given name, or nil if there is none.
func findSetting(name string) *Setting {
	for i := range All {
		if All[i].Name == name {
			return &All[i]
		}
	}
	return nil
}

// settingsInScope returns the settings that the commands of a scope accept.
func settingsInScope(s Scope) []*Setting {
	var matching []*Setting
	for i := range All {
		if All[i].Scope&s != 0 {
			matching = append(matching, &All[i])
		}
	}
	return matching
}
