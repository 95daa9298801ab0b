package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/server"
	"stockade/cmd/stockade/settings"
	"stockade/cmd/stockade/sink"
	"stockade/router/api"
	"stockade/router/client"
)

func newEventsCommand() *cobra.Command {
	e := new(eventsCommand)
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
  - A file name. Each event is appended to the file as one line.

The file in --secrets contains one secret per line: normally one, and two during a
rotation. To generate a secret, run:

  echo "whsec_$(head -c 32 /dev/urandom | base64)" >secrets

Forwarding resumes where it stopped, even if the process was killed. If it was
stopped for longer than the nodes retain events, it starts again with a snapshot of
the current state.

You can run several processes for the same destination. One forwards the events,
and another takes over if that process exits.`,
		Example: `  stockade events
  stockade events --target 10.0.0.1:8400 --to postgres://shop@db/shop
  stockade events --to https://shop.example.com/stock --secrets secrets \
    --state stock.state`,
	}
	f := cmd.Flags()
	f.StringSliceVar(&e.targets, "target", nil, "data port of a node to read from, as `HOST:PORT`; the other nodes are discovered from it (repeatable; default: all nodes of the cluster)")
	f.StringVar(&e.to, "to", "", "forward events to this `DESTINATION` (default: print them)")
	f.StringVar(&e.after, "after", "", "start after the event with this `CURSOR`; 0 starts with a snapshot of the current state (default: now, or 0 for PostgreSQL)")
	f.StringVar(&e.secrets, "secrets", "", "`FILE` that contains the webhook signing secrets")
	f.StringVar(&e.state, "state", "", "`FILE` that stores the webhook's delivery progress")
	f.StringVar(&e.metrics, "metrics", "", "serve /metrics on `HOST:PORT`")
	for _, name := range []string{"to", "secrets", "state"} {
		_ = cmd.RegisterFlagCompletionFunc(name, completeFiles)
	}
	return withSettings(cmd, settings.ForCommands, e.run)
}

// postgresTimeout is how long PostgreSQL may take for a batch of events: some seconds, and whatever locks
// people hold on the tables.
const postgresTimeout = time.Minute

// eventsCommand shows events or brings them elsewhere.
type eventsCommand struct {
	targets                            []string
	to, after, secrets, state, metrics string
}

func (e *eventsCommand) run(cmd *cobra.Command, s settings.Values) error {
	hook := strings.HasPrefix(e.to, "https://") || strings.HasPrefix(e.to, "http://")
	switch {
	case hook != (e.secrets != "") || hook != (e.state != ""):
		return usagef(cmd, "--secrets and --state are both required for a webhook, and are not allowed for other destinations")
	case e.to == "" && e.metrics != "":
		return usagef(cmd, "--metrics requires --to")
	}
	c, err := e.connect(cmd, s)
	if err != nil {
		return err
	}
	defer c.Close()
	if e.to == "" {
		return e.print(cmd, c)
	}
	log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	w := &sink.Worker{Events: c.Events, First: e.after, Log: log}
	switch {
	case hook:
		if _, err := os.Stat(e.secrets); err != nil { // later it may be away for a moment, while it is replaced
			return usagef(cmd, "--secrets: %v", err)
		}
		w.Sink = &sink.Webhook{URL: e.to, State: e.state, Secrets: e.secrets, Log: log}
	case strings.HasPrefix(e.to, "postgres://") || strings.HasPrefix(e.to, "postgresql://"):
		w.Sink = &sink.Postgres{URL: e.to, Timeout: postgresTimeout, Owns: owns(c)}
		if e.after == "" {
			w.First = client.Present
		}
	default:
		w.Sink = &sink.File{Path: e.to}
	}
	registry := server.NewRegistry(buildVersion())
	w.Register(registry)
	if e.metrics != "" {
		if err := server.ServeMetrics(cmd.Context(), e.metrics, registry, log); err != nil {
			return err
		}
	}
	return w.Run(cmd.Context())
}

// owns asks a cluster whether the id of a reservation is one of its own, be it forgotten or not for this token. Only of
// others it says that the id is wrong.
func owns(c *client.Client) func(ctx context.Context, id string) (bool, error) {
	return func(ctx context.Context, id string) (bool, error) {
		_, err := c.Reservation(ctx, id)
		if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Final {
			return !errors.Is(err, client.ReservationNotFound) || len(refusal.Problem.Errors) == 0, nil
		}
		return true, err
	}
}

// connect makes a client of the nodes that were named, or else of all.
func (e *eventsCommand) connect(cmd *cobra.Command, s settings.Values) (c *client.Client, err error) {
	if len(e.targets) == 0 {
		if e.targets, err = dataPorts(cmd); err != nil {
			return nil, err
		}
	}
	secure, err := s.ClientTLS()
	if err != nil {
		return nil, err
	}
	token, err := s.Token()
	if err != nil {
		return nil, err
	}
	if c, err = client.New(client.Config{Nodes: e.targets, TLS: secure, Token: token}); err != nil {
		return nil, usagef(cmd, "--target: %v", err)
	}
	return c, nil
}

// dataPorts asks the administration API for the nodes that are there.
func dataPorts(cmd *cobra.Command) (found []string, err error) {
	body, err := fetch(cmd, admin.Request{Method: http.MethodGet, Path: "/v1/cluster"})
	var all api.Cluster
	if err == nil {
		err = decode(body, &all)
	}
	for _, n := range all.Nodes {
		if n.Alive {
			found = append(found, n.HTTP)
		}
	}
	return found, err
}

// print shows events until the command is stopped.
func (e *eventsCommand) print(cmd *cobra.Command, c *client.Client) error {
	encode := json.NewEncoder(cmd.OutOrStdout())
	for event, err := range c.Events(cmd.Context(), e.after) {
		if cmd.Context().Err() != nil {
			return nil
		}
		if err == nil && event.Type != "" {
			err = encode.Encode(&event)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
