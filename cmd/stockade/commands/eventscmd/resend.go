package eventscmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/exporter"
	"stockade/cmd/stockade/settings"
)

func newEventsResendCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resend",
		Short: "Resend the webhook events that an exporter has abandoned",
		Long: `Resend the events in the .refused file next to a webhook's state file. Fix the endpoint
first, and run this command on the exporter's machine or in its container.

A running exporter sends the events as soon as its retry queue has room. A stopped
exporter sends them after its next start. The events keep their IDs, and can arrive
after newer events of the same reservation or SKU.

Events that the exporter's --types excludes stay in the file. If the exporter restarts
during a resend, run this command again for the remaining events.`,
		Example: `  stockade events resend --state stock.state`,
	}
	cmd.Flags().Bool("json", false, "print the number of events as JSON")
	return cli.WithSettings(cmd, settings.ForEventsResend, runEventsResend)
}

func runEventsResend(cmd *cobra.Command, s settings.Values) error {
	stateFile := s.Text("state")
	if stateFile == "" {
		return cli.UsageErrorf(cmd, "--state is required: pass the same file as for the exporter")
	}
	summary, err := exporter.RequestResend(stateFile)
	if err != nil {
		return err
	}
	return cli.PrintDocument(cmd, summary, func(w io.Writer, r exporter.ResendSummary) {
		if r.Events == 0 {
			fmt.Fprintln(w, "There are no abandoned events.")
			return
		}
		fmt.Fprintf(w, "Abandoned events to resend: %d. The exporter sends them now, or after its next start.\n", r.Events)
		if r.Warning != "" {
			fmt.Fprintf(w, "Warning: %s.\n", r.Warning)
		}
	})
}
