package eventscmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/exporter"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/router/client"
)

// NewCommand returns the "stockade events" command with its subcommands.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "events",
		Short:   "Stream events, or forward them to PostgreSQL, a webhook or a file",
		GroupID: "use",
		Long: `Stream an event for every change to a reservation, or to a SKU's stock or policy. By
default, the command prints one JSON document per line. It runs until you stop it.

With --to, the command forwards the events to one of these destinations:

  - A postgres:// URL. The tables stockade_reservations, stockade_lines and
    stockade_skus mirror the cluster. stockade_movements has one row per stock
    movement, and stockade_preorders has one row per pre-order. The command
    creates the tables if they do not exist.
  - An https:// URL. Each event is sent as one webhook request, signed according to
    the Standard Webhooks specification. Webhooks require --secrets and --state.
  - A file name. Each event is appended to the file as one line. You can rotate
    the file by renaming it. The position is kept in FILE.cursor.

Webhooks receive the event of a very large cart in a truncated form, so that no
event exceeds 60 KiB. If the receiver accepts requests of 4 MiB, pass --full-events
to send all lines. The other destinations always receive full events.

The file in --secrets contains one secret per line: normally one, and two during a
rotation. To generate a secret, run:

  echo "whsec_$(head -c 32 /dev/urandom | base64)" >secrets

Forwarding resumes where it stopped, even if the process was killed. If some events
are no longer retained by then, the command reports the gap, forwards the remaining
events, and then forwards a snapshot of the current state.

The command never guesses where to continue. In these cases, it keeps running,
forwards nothing, and logs the value of --after with which to restart it:

  - The stored position is from another cluster, as after a restore.
  - The state file of a webhook belongs to another URL.
  - A new webhook or file would skip orders whose events the cluster retains, also
    with --after 0.

You can run several processes for the same destination. One forwards the events,
and another takes over if that process exits.
` + cli.SettingsHelp,
		Example: `  stockade events
  stockade events --target 10.0.0.1:8400 --to postgres://shop@db/shop
  stockade events --to https://shop.example.com/stock --secrets secrets \
    --state stock.state --after oldest \
    --types reservation.confirmed,reservation.present,buyer.erased`,
	}
	cli.WithSettings(cmd, eventsScope, func(cmd *cobra.Command, s settings.Values) error {
		e := &eventsCommand{
			targets: s.List("target"), webhookTypes: s.List("types"), destination: s.Text("to"), startCursor: s.Text("after"),
			secretsFile: s.Text("secrets"), stateFile: s.Text("state"), metricsAddr: s.Text("metrics"),
			wantsFullEvents: s.Bool("full-events"),
		}
		return e.run(cmd, s)
	})
	_ = cmd.RegisterFlagCompletionFunc("to", cli.CompleteFiles)
	_ = cmd.RegisterFlagCompletionFunc("types", cobra.FixedCompletions(eventTypeNames(), cobra.ShellCompDirectiveNoFileComp))
	cmd.AddCommand(newEventsResendCommand())
	return cmd
}

const eventsScope = settings.ForClientCommands | settings.ForEvents

// postgresTimeout is how long PostgreSQL may take to write a batch of events. The write needs a few seconds, and
// the rest allows for locks that other clients hold on the tables.
const postgresTimeout = time.Minute

// eventsCommand holds the settings of "stockade events", which prints events or forwards them to a sink.
type eventsCommand struct {
	targets, webhookTypes                                         []string
	destination, startCursor, secretsFile, stateFile, metricsAddr string
	wantsFullEvents                                               bool
}

func (e *eventsCommand) isWebhook() bool {
	return strings.HasPrefix(e.destination, "https://") || strings.HasPrefix(e.destination, "http://")
}

func (e *eventsCommand) isPostgres() bool {
	return strings.HasPrefix(e.destination, "postgres://") || strings.HasPrefix(e.destination, "postgresql://")
}

// urlPattern matches a scheme that is longer than a drive letter, or a password in a URL or a connection string.
var urlPattern = regexp.MustCompile(`^[^/]{2,}:/|:[^/]*@|password\s*=`)

// resemblesURL reports whether a destination is more likely a mistyped URL than a file name.
func resemblesURL(destination string) bool {
	isPath := filepath.IsAbs(destination) || strings.HasPrefix(destination, ".")
	return !isPath && urlPattern.MatchString(destination)
}

func (e *eventsCommand) run(cmd *cobra.Command, s settings.Values) error {
	for _, name := range []string{"to", "token"} {
		if s.Text(name) == settings.HiddenText {
			return cli.UsageErrorf(cmd, `the setting %s is %q (%s), because "stockade config print" has hidden it: replace it with the real value`,
				name, settings.HiddenText, s[name].Origin)
		}
	}
	isWebhook := e.isWebhook()
	switch {
	case !isWebhook && !e.isPostgres() && resemblesURL(e.destination): // The error omits the value, which may contain a password.
		return cli.UsageErrorf(cmd, "--to is not a supported URL: start it with postgres:// or https://, or with ./ if it is a file name")
	case isWebhook != (e.secretsFile != "") || isWebhook != (e.stateFile != ""):
		return cli.UsageErrorf(cmd, "--secrets and --state are both required for a webhook, and are not allowed for other destinations")
	case e.destination == "" && e.metricsAddr != "":
		return cli.UsageErrorf(cmd, "--metrics requires --to")
	case !isWebhook && len(e.webhookTypes) > 0:
		return cli.UsageErrorf(cmd, "--types requires a webhook in --to")
	case len(e.webhookTypes) == 0 && cmd.Flags().Changed("types"):
		return cli.UsageErrorf(cmd, "--types is empty: list at least one event type, or omit the flag to send all events")
	}
	types, err := parseEventTypes(e.webhookTypes)
	if err != nil {
		return cli.UsageErrorf(cmd, "--types: %v", err)
	}
	httpClient, err := admin.NewServiceHTTPClient(s)
	if err != nil {
		return err
	}
	process := server.NewProcess(s, cmd.Root().Version, cmd.ErrOrStderr())
	log := process.Log
	c, err := e.connect(cmd, s, httpClient, log)
	if err != nil {
		return err
	}
	defer c.Close()
	if e.destination == "" {
		return e.printEvents(cmd, c)
	}
	w := &exporter.Exporter{StreamEvents: c.Events, InitialCursor: e.startCursor, Log: log}
	w.DeliversOrders = !e.isPostgres() && includesOrders(types)
	switch {
	case isWebhook:
		// A missing file is an error only at startup. Later, the file may be missing briefly while it is replaced.
		if _, err := os.Stat(e.secretsFile); err != nil {
			return cli.UsageErrorf(cmd, "--secrets: %v", err)
		}
		w.Sink = &exporter.Webhook{
			URL: e.destination, StateFile: e.stateFile, SecretsFile: e.secretsFile, Types: types, InitialCursor: e.startCursor, Log: log,
		}
	case e.isPostgres():
		cluster := &exporter.APICluster{Client: c, HTTP: httpClient}
		w.Sink = &exporter.Postgres{URL: e.destination, Timeout: postgresTimeout, Cluster: cluster, Log: log}
		w.StreamEvents = exporter.LogReceiptProgress(c.Events, log)
		if e.startCursor == "" {
			w.InitialCursor = client.Present
		}
	default:
		w.Sink = &exporter.File{Path: e.destination, InitialCursor: e.startCursor, Log: log}
	}
	registry := process.NewRegistry()
	w.RegisterMetrics(registry)
	if e.metricsAddr != "" {
		if err := server.ServeMetrics(cmd.Context(), e.metricsAddr, registry, log); err != nil {
			return err
		}
	}
	reload := func() (settings.Values, error) { return settings.Load(cmd.Flags(), eventsScope) }
	return process.RunExporter(cmd.Context(), reload, w.Run)
}

// connect creates an API client for the nodes in --target. Without --target, it uses all live nodes.
func (e *eventsCommand) connect(
	cmd *cobra.Command, s settings.Values, httpClient *http.Client, log *slog.Logger,
) (c *client.Client, err error) {
	if len(e.targets) == 0 {
		e.targets, err = cli.FetchDataPortAddrs(cmd)
		if err != nil {
			return nil, err
		}
	}
	tlsConfig, err := s.ClientTLS() // It only selects https, because httpClient has the certificates and the token.
	if err != nil {
		return nil, err
	}
	// A receiver that rejects a large event would block the later events of the same order.
	truncate := e.isWebhook() && !e.wantsFullEvents
	c, err = client.New(client.Config{
		Nodes: e.targets, HTTP: httpClient, TLS: tlsConfig, TruncateEvents: truncate,
		ReservedStream: e.destination != "", IncludeReceipts: e.isPostgres(), SpoolDir: e.spoolDir(),
		OnStreamError: exporter.LogReconnects(log),
	})
	if err != nil {
		return nil, cli.UsageErrorf(cmd, "--target: %v", err)
	}
	return c, nil
}

// spoolDir returns the directory that holds a snapshot during its delivery. The directory of a webhook's state file is
// known to be writable, and already holds events.
func (e *eventsCommand) spoolDir() string {
	if e.isWebhook() {
		return filepath.Dir(e.stateFile)
	}
	return os.TempDir()
}

// printEvents prints one JSON document per event until the command is stopped.
func (e *eventsCommand) printEvents(cmd *cobra.Command, c *client.Client) error {
	encoder := json.NewEncoder(cmd.OutOrStdout())
	for event, err := range c.Events(cmd.Context(), e.startCursor) {
		if cmd.Context().Err() != nil {
			return nil
		}
		if err == nil && event.Type != "" {
			err = encoder.Encode(&event)
			if errors.Is(err, syscall.EPIPE) { // The reader has exited, as "head" does, so the command fails without a message.
				return cli.ErrAlreadyReported
			}
		}
		if rejection, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.EventsCompacted) {
			return fmt.Errorf("some events are no longer retained, or the cluster was restored from a backup: "+
				"to skip the gap, run the command again with --after %s", rejection.Problem.RecoveryCursor)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
