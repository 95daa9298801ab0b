package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/settings"
	"stockade/router/api"
)

func newSetCommand() *cobra.Command {
	cmd := withAPI(&cobra.Command{
		Use:   "set returns-for SPAN",
		Short: "Set how long sold units can be returned",
		Long: `Set how long sold units can be returned, and what was done is known by its
Idempotency-Key. From then on the nodes' own setting of that name does not count;
until then it can only raise the time.

A shorter time forgets the sales from before it, for good. So the command says how
many these are, and asks; without a terminal it needs --yes for that.`,
		Example:   "  stockade cluster set returns-for 30d",
		Args:      cobra.ExactArgs(2),
		ValidArgs: []string{"returns-for"},
	})
	request := func(args []string, dry string) (admin.Request, error) {
		var span settings.Span
		if args[0] != "returns-for" {
			return admin.Request{}, usagef(cmd, "%q is no setting of the whole cluster: that is only returns-for", args[0])
		}
		if err := span.Set(args[1]); err != nil {
			return admin.Request{}, usagef(cmd, "%q %v", args[1], err)
		}
		body := api.ReturnsForRequest{Seconds: int64(time.Duration(span) / time.Second)}
		return admin.Request{Method: http.MethodPut, Path: "/v1/cluster/returns-for", Query: map[string]string{"dry_run": dry}, Body: body}, nil
	}
	tell := func(cmd *cobra.Command, w io.Writer, args []string) (words string, err error) {
		r, err := request(args, "1")
		if err != nil {
			return "", err
		}
		would, err := answerTo[api.ReturnsFor](cmd, r)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(w, "Units could be returned for %s, instead of %s. That forgets %s sales for good, at most.\n", inWords(would.Seconds), inWords(would.WasSeconds), grouped(int64(would.Forgets)))
		if would.Seconds >= would.WasSeconds && would.Forgets == 0 {
			return "", nil
		}
		return inWords(would.Seconds), nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := request(args, "")
		if yes, _ := cmd.Flags().GetBool("yes"); err == nil && !yes && !isTerminal(cmd.InOrStdin()) {
			var words string
			if words, err = tell(cmd, cmd.ErrOrStderr(), args); words != "" {
				err = errors.New("nothing was done: a shorter time needs --yes")
			}
		}
		if err != nil {
			return err
		}
		return ask(cmd, r, func(w io.Writer, done *api.ReturnsFor) {
			fmt.Fprintf(w, "Units can be returned for %s\n", inWords(done.Seconds))
		})
	}
	return afterQuestion(cmd, tell)
}

// inWords writes seconds in the largest unit that they are a whole number of: "60m" and "60d" look too much alike.
func inWords(seconds int64) string {
	if seconds == 0 {
		return "a time that is not known yet"
	}
	name := "second"
	for _, next := range []struct {
		name string
		of   int64
	}{{"minute", 60}, {"hour", 60}, {"day", 24}} {
		if seconds%next.of != 0 {
			break
		}
		name, seconds = next.name, seconds/next.of
	}
	if seconds != 1 {
		name += "s"
	}
	return fmt.Sprint(seconds, " ", name)
}
