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
	"stockade/router/api"
	"stockade/router/client"
	"stockade/router/sink"
)

func newEventsCommand() *cobra.Command {
	e := new(eventsCommand)
	cmd := &cobra.Command{
		Use:     "events",
		Short:   "Show what happens to reservations and stock, or bring it elsewhere",
		GroupID: "use",
		Long: `Show every change of reservations, and of the stock and policy of SKUs, as it
happens: a JSON document a line. With --to it goes elsewhere, until the command
is stopped:

  postgres://…   tables stockade_reservations, stockade_lines and stockade_skus,
                 which equal the cluster, stockade_movements with a row for each
                 change, and stockade_preorders. They are made if there are none.
  https://…      each event in a request, signed as Standard Webhooks says with
                 the secrets in --secrets (whsec_…, one a line; two while they
                 rotate). --state keeps how far it is. To make a secret:
                 echo "whsec_$(head -c 32 /dev/urandom | base64)" >secrets
  FILE           lines are added to a file.

It goes on where it was, also after it was killed. Several may run for one place
at the same time: one works, and another one follows when it ends. If it was
away for longer than nodes keep events, it begins with all that there is.`,
		Example: `  stockade events
  stockade events --target 10.0.0.1:8400 --to postgres://shop@db/shop
  stockade events --to https://shop.example.com/stock --secrets secrets \
    --state stock.state`,
	}
	f := cmd.Flags()
	f.StringSliceVar(&e.targets, "target", nil, "read from this data port, `HOST:PORT`, and the others of its cluster; may be repeated (default: all nodes of the cluster)")
	f.StringVar(&e.to, "to", "", "bring events to this `PLACE` (default: print them)")
	f.StringVar(&e.after, "after", "", "begin behind the event with this `CURSOR`; 0: with all that there is (default: now, for tables 0)")
	f.StringVar(&e.secrets, "secrets", "", "`FILE` with the secrets of a webhook")
	f.StringVar(&e.state, "state", "", "`FILE` that keeps how far a webhook is")
	f.StringVar(&e.metrics, "metrics", "", "serve /metrics at this address, `HOST:PORT`")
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
		return usagef(cmd, "--secrets and --state are needed for a webhook, and for nothing else")
	case e.to == "" && e.metrics != "":
		return usagef(cmd, "--metrics needs --to")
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
