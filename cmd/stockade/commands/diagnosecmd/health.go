package diagnosecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/sleep"
	"stockade/router/api"
)

// healthTimeout limits one health request. It is shorter than the usual timeout of a container's health check.
const healthTimeout = 2 * time.Second

// healthRetryInterval is the time between two health checks with --wait.
const healthRetryInterval = 200 * time.Millisecond

// NewHealthCommand returns the "stockade health" command.
func NewHealthCommand() *cobra.Command {
	var live, asJSON bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:     "health",
		Short:   "Check the health of a node or router",
		GroupID: "use",
		Long: `Check the health of the node or router at --ops-url. The exit code is 0 if every
shard has a leader to which the process can open connections, and the replicas on
that node are caught up. Otherwise, or if the process does not respond, the exit
code is 1.

During a rolling restart, check each restarted process before you restart the next
one. Use --wait to give the process time to catch up.

Slow disks and a slow network anywhere in the cluster are printed as warnings.
They do not change the exit code, because a repair may require a restart.

A process that fails this check may still be able to sell from some shards. Load
balancers should use /readyz instead, which succeeds in that case.

With --live, the check fails only if the process does not respond. Use this mode
for a liveness probe that restarts a container.`,
		Example: "  stockade health --wait 10m\n  stockade health --ops-url http://10.0.0.1:8401 --json",
	}
	cmd.Flags().BoolVar(&live, "live", false, "check only that the process responds")
	cmd.Flags().Var((*settings.DurationFlag)(&wait), "wait", "retry for up to this long until the check succeeds")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the /readyz response as JSON")
	return cli.WithSettings(cmd, settings.ForClientCommands, func(cmd *cobra.Command, s settings.Values) error {
		all, err := admin.NewFromSettings(s)
		if err != nil {
			return err
		}
		// Do not fail over, because another node's health says nothing about this node.
		client := all.SplitByURL()[0]
		r := admin.Request{Method: http.MethodGet, Path: "/readyz", Query: map[string]string{"strict": "1", "verbose": "1"}}
		if live {
			r.Path, r.Query = "/livez", nil
		}
		waiting, cancel := context.WithTimeout(cmd.Context(), wait)
		defer cancel()
		body, err := probeHealth(cmd.Context(), client, r)
		for err != nil && sleep.For(waiting, healthRetryInterval) {
			body, err = probeHealth(cmd.Context(), client, r)
		}
		if err == nil && !live && !asJSON {
			return printReadiness(cmd, body)
		}
		var p *admin.Problem
		if errors.As(err, &p) {
			body = p.RawBody
		}
		if len(body) > 0 && (asJSON || err == nil) {
			if _, printErr := fmt.Fprintln(cmd.OutOrStdout(), strings.TrimSpace(string(body))); printErr != nil {
				return printErr
			}
		}
		return err
	})
}

// printReadiness prints the result of a successful check. Warnings go to standard error, so that scripts can compare
// the output with "ready".
func printReadiness(cmd *cobra.Command, body []byte) error {
	var readiness api.Readiness
	if err := cli.DecodeResponse(body, &readiness); err != nil {
		return err
	}
	for _, warning := range readiness.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+warning)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "ready")
	return err
}

// probeHealth sends one health request and returns the response body.
func probeHealth(ctx context.Context, client *admin.Client, r admin.Request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	body, err := client.Do(ctx, r)
	if p, ok := errors.AsType[*admin.Problem](err); ok && p.Status == http.StatusBadRequest && r.Query["strict"] != "" {
		// Older nodes do not know the parameter, and are always strict.
		r.Query = map[string]string{"verbose": r.Query["verbose"]}
		return client.Do(ctx, r)
	}
	return body, err
}
