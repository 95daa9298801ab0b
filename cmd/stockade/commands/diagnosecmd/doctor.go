package diagnosecmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/admin"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/doctor"
	"stockade/cmd/stockade/settings"
)

// NewDoctorCommand returns the "stockade doctor" command.
func NewDoctorCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "doctor",
		Short:   "Diagnose problems with a cluster and this machine",
		GroupID: "use",
		Long: `Diagnose problems with a running cluster and with this machine, and recommend fixes.
The command changes nothing in the cluster.

The command gets the list of nodes and standalone routers from --ops-url, and
then queries each of them directly. Pass several URLs in case the first node is
down. Also pass the URL of each router that was started without --join.

Each line of output is one finding, with one of these levels:

  - ok: the check passed. The line names any process that was not checked.
  - warning: the cluster works, but may not keep working, or a measurement failed.
  - problem: something needs to be fixed. The exit code is then 1.

With --data-dir, the command also checks the disk of that directory. It writes a
small temporary file there to measure fsync latency. Each write waits for an
fsync, which the leader and its followers perform in parallel.`,
		Example: `  stockade doctor
  stockade doctor --ops-url http://10.0.0.1:8401 --data-dir /var/lib/stockade
  stockade doctor --json`,
	}
	cmd.Flags().Bool("json", false, "print one line of JSON per finding")
	return cli.WithSettings(cmd, settings.ForClientCommands|settings.ForDoctor, func(cmd *cobra.Command, s settings.Values) error {
		client, err := admin.NewHTTPClient(s)
		if err != nil {
			return err
		}
		findings := doctor.Examine(cmd.Context(), client, s.AdminURLs(), s.Text("data-dir"))
		if cli.WantsJSON(cmd) { // Print one JSON document per line.
			for _, f := range findings {
				if err := cli.PrintDocument(cmd, f, nil); err != nil {
					return err
				}
			}
		} else if err := cli.PrintDocument(cmd, findings, showFindings); err != nil {
			return err
		}
		if slices.ContainsFunc(findings, func(f doctor.Finding) bool { return f.Level == doctor.LevelProblem }) {
			return cli.ErrAlreadyReported
		}
		return nil
	})
}

// showFindings prints one line per finding.
func showFindings(w io.Writer, findings []doctor.Finding) {
	for _, f := range findings {
		fmt.Fprintf(w, "%s\t%s\t%s", f.Level, f.Check, cli.WithLocalTimes(f.Message))
		if f.Since != 0 {
			fmt.Fprintf(w, ", since %s", cli.FormatLocalTime(f.Since))
		}
		if f.Action != "" {
			fmt.Fprintf(w, ". %s.%s", cli.WithLocalTimes(f.Action), cli.FormatRemedy(f.Command, f.Nodes, f.Runbook))
		}
		fmt.Fprintln(w)
	}
}
