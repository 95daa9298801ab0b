package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"stockade/allocator"
	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/settings"
	"stockade/internal/wording"
	"stockade/router/api"
)

func newSetReturnWindowCommand() *cobra.Command {
	cmd := cli.WithAPIFlags(&cobra.Command{
		Use:   "set returns-for SPAN",
		Short: "Set the cluster's return window",
		Long: `Set the return window of the whole cluster. The return window is how long sold units
can be returned. It is also how long the idempotency keys of sales and stock
movements are retained.

After you have run this command, the cluster ignores the nodes' --returns-for
setting. Until then, that setting can only lengthen the window.

Shortening the window permanently purges the records of older sales. Orders with
unshipped units stay, up to a limit per shard. The command shows how many sales
would be purged and asks for confirmation. Without a terminal, you must pass --yes
to shorten the window.`,
		Example:   "  stockade cluster set returns-for 30d",
		Args:      cobra.ExactArgs(2),
		ValidArgs: []string{"returns-for"},
	})
	request := func(args []string, dryRun string) (admin.Request, error) {
		var span settings.DurationFlag
		if args[0] != "returns-for" {
			return admin.Request{}, cli.UsageErrorf(cmd, "unknown cluster setting %q: the only one is returns-for", args[0])
		}
		if err := span.Set(args[1]); err != nil {
			return admin.Request{}, cli.UsageErrorf(cmd, "invalid value %q for SPAN: %v", args[1], err)
		}
		body := api.ReturnsForRequest{Seconds: int64(time.Duration(span) / time.Second)}
		return admin.Request{Method: http.MethodPut, Path: "/v1/cluster/returns-for", Query: map[string]string{"dry_run": dryRun}, Body: body}, nil
	}
	preview := func(cmd *cobra.Command, w io.Writer, args []string) (cli.Preview, error) {
		r, err := request(args, "1")
		if err != nil {
			return cli.Preview{}, err
		}
		planned, err := cli.FetchJSON[api.ReturnsFor](cmd, r)
		if err != nil {
			return cli.Preview{}, err
		}
		fmt.Fprintf(w, "The return window would change from %s to %s. Up to %s would be purged permanently.\n",
			cli.FormatSecondsInLargestUnit(planned.WasSeconds), cli.FormatSecondsInLargestUnit(planned.Seconds), wording.Count(planned.Forgets, "sale"))
		if planned.Seconds >= planned.WasSeconds && planned.Forgets == 0 {
			return cli.Preview{Document: planned}, nil
		}
		fmt.Fprintf(w, "Orders with unshipped units would stay, up to %s per shard.\n", wording.Thousands(allocator.MaxOverdueOrders))
		return cli.Preview{Phrase: cli.FormatSecondsInLargestUnit(planned.Seconds), Document: planned}, nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := request(args, "")
		if err == nil && cli.IsUnconfirmed(cmd) {
			var p cli.Preview
			if p, err = preview(cmd, cmd.ErrOrStderr(), args); p.Phrase != "" {
				err = errors.New("the return window was not changed: shortening it requires --yes")
			}
		}
		if err != nil {
			return err
		}
		return cli.FetchAndPrint(cmd, r, func(w io.Writer, applied *api.ReturnsFor) {
			fmt.Fprintf(w, "Return window: %s\n", cli.FormatSecondsInLargestUnit(applied.Seconds))
		})
	}
	return cli.WithPreview(cmd, preview)
}
