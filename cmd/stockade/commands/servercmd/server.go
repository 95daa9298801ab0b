package servercmd

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/dev"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
)

// NewDevCommand returns the "stockade dev" command.
func NewDevCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "dev",
		Short:   "Run a local cluster for development",
		GroupID: "run",
		Long: `Run a three-node cluster in this process, on the loopback interface. The command
creates a sample SKU and prints curl commands to try. With --demo, it also runs
a simulated flash sale that you can watch in the console.

Without --data-dir, the data is stored in a temporary directory that is deleted
on exit. If the process is killed, the next "stockade dev" deletes the directory.
With temporary data, a test can advance the cluster's clock: send {"to": TIME} to
POST /v1/dev/advance-clock on the admin port.

The address flags apply to the first node. Each additional node listens on ports
that are 10 higher than those of the previous node. Without --peer, the peer port
is the --http port plus 2.
` + cli.SettingsHelp,
		Example: `  stockade dev
  stockade dev --demo
  stockade dev --seed shoes=20000 --seed socks=5 --shards 4
  stockade dev --data-dir ./stock --http 127.0.0.1:9000 --ops 127.0.0.1:9001`,
	}
	return cli.WithSettings(cmd, settings.ForDev, func(cmd *cobra.Command, s settings.Values) error {
		return dev.Run(cmd.Context(), s, cmd.Root().Version, cmd.OutOrStdout(), cmd.ErrOrStderr())
	})
}

// NewNodeCommand returns the "stockade node" command.
func NewNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "node",
		Short:   "Run one node of a cluster",
		GroupID: "run",
		Long: `Run one node of a cluster.

On the first start, give the node an ID (--id), its own data directory
(--data-dir), and the list of initial nodes (--initial-cluster). Use the same list
on every initial node. A node that is not in the list joins the existing cluster.
A new node can also join with --join and the gossip address of any member.

The node stores its identity and the cluster's settings in the data directory.
Later starts need only --data-dir, plus --http and --ops if you do not use the
default addresses. If you repeat a stored setting, its value must match.

Without --peer, the peer port listens on the address that the other nodes have
for this node. With --peer, the node does not start if the other nodes could not
reach it there.

The node handles these signals:

  - SIGTERM or SIGINT: finish the requests in flight, transfer leadership to
    other nodes, and exit. A second signal exits immediately. No acknowledged
    write is lost in either case, unless the node has lost data files. Such a
    node waits for the second signal while its memory may hold the last copy.
  - SIGHUP: reload the settings and apply the new log level.
` + cli.SettingsHelp,
		Example: `  stockade node --id a --data-dir /var/lib/stockade \
    --initial-cluster a=10.0.0.1:8402,b=10.0.0.2:8402,c=10.0.0.3:8402 --insecure
  stockade node --data-dir /var/lib/stockade --insecure`,
	}
	return asServerCommand(cmd, settings.ForNode, server.RunNode)
}

// NewRouterCommand returns the "stockade router" command.
func NewRouterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "router",
		Short:   "Run a standalone router",
		GroupID: "run",
		Long: `Run a standalone router. A router serves the same API as a node, but stores no
data. Run one close to your clients, or run several in front of a cluster.

To connect the router to a cluster, pass the gossip address of any member with
--join, or list some nodes with --initial-cluster. The router discovers the other
nodes automatically.
` + cli.SettingsHelp,
		Example: `  stockade router --join 10.0.0.1:8403 --gossip 10.0.0.9:8403 \
    --gossip-key-file keys --http 10.0.0.9:8400 --insecure
  stockade router --http 127.0.0.1:9400 --ops 127.0.0.1:9401 \
    --initial-cluster a=127.0.0.1:8402,b=127.0.0.1:8502`,
	}
	return asServerCommand(cmd, settings.ForRouter, server.RunRouter)
}

// runServerFunc runs a node or a router until ctx is canceled.
type runServerFunc func(ctx context.Context, load server.SettingsLoader, version string, log io.Writer) error

// asServerCommand makes cmd run a node or a router. It passes run a loader instead of loaded settings, so that the
// server can reload them.
func asServerCommand(cmd *cobra.Command, s settings.Scope, run runServerFunc) *cobra.Command {
	load := cli.ServerSettingsLoader(cmd, s, func(loaded settings.Values) bool {
		return s == settings.ForRouter || server.HasData(loaded)
	})
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return run(cmd.Context(), load, cmd.Root().Version, cmd.ErrOrStderr())
	}
	return cmd
}
