package cli

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"stockade/router/api"
)

// Preview is the result of a PreviewFunc.
type Preview struct {
	Phrase   string // The text that the user must type to confirm, or "" if no confirmation is needed.
	Document any    // The output of --dry-run --json.
	// Objections are the cluster's objections to the change. They fail a dry run, and a prompt before it asks.
	Objections []api.Objection
}

// PreviewFunc writes to w what an irreversible command would do. It changes nothing.
type PreviewFunc func(cmd *cobra.Command, w io.Writer, args []string) (Preview, error)

// AddYesFlag gives a command --yes, which skips its confirmation prompt.
func AddYesFlag(cmd *cobra.Command) *bool {
	yes := cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
	MarkFlagsDestructive(cmd, "yes")
	return yes
}

// AcceptYesFlag adds a hidden --yes to the commands below root that call the API or are destructive, and lack the flag.
// A script can then pass --yes without knowing which commands ask.
func AcceptYesFlag(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		AcceptYesFlag(cmd)
		mayAsk := cmd.Flags().Lookup("ops-url") != nil || cmd.Annotations[DestructiveAnnotation] != ""
		if mayAsk && cmd.Flags().Lookup("yes") == nil {
			cmd.Flags().Bool("yes", false, "do not ask questions")
			_ = cmd.Flags().MarkHidden("yes") // The flag exists.
			MarkFlagsDestructive(cmd, "yes")
		}
	}
}

// HasYesFlag reports whether the user passed --yes.
func HasYesFlag(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("yes") // The error means that the command has no such flag.
	return yes
}

// IsUnconfirmed reports whether a command can get no confirmation, because it has neither a terminal nor --yes.
func IsUnconfirmed(cmd *cobra.Command) bool {
	return !HasYesFlag(cmd) && !IsTerminal(cmd.InOrStdin())
}

// WithPreview makes cmd show a preview and ask for confirmation before it runs, and adds --yes and --dry-run.
// It asks only if standard input is a terminal, so scripts run without a prompt.
func WithPreview(cmd *cobra.Command, preview PreviewFunc) *cobra.Command {
	yes := AddYesFlag(MarkDestructive(cmd))
	dryRun := cmd.Flags().Bool("dry-run", false, "show what would happen without changing anything")
	runCommand := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dryRun {
			return printPreview(cmd, preview, args)
		}
		if !*yes && IsTerminal(cmd.InOrStdin()) {
			// The preview goes to standard error, because a program may be reading standard output.
			p, err := preview(cmd, cmd.ErrOrStderr(), args)
			if err != nil {
				return err
			}
			if err := ObjectionsError(cmd, p.Objections); err != nil {
				return err
			}
			if p.Phrase != "" && !PromptForPhrase(cmd, cmd.ErrOrStderr(), p.Phrase) {
				return fmt.Errorf("canceled: the input did not match %q", p.Phrase)
			}
		}
		return runCommand(cmd, args)
	}
	return cmd
}

// printPreview prints the result of a dry run, as text or as JSON.
func printPreview(cmd *cobra.Command, preview PreviewFunc, args []string) error {
	var text strings.Builder
	p, err := preview(cmd, &text, args)
	if err != nil {
		return err
	}
	if err := PrintDocument(cmd, p.Document, func(w io.Writer, _ any) { fmt.Fprint(w, text.String()) }); err != nil {
		return err
	}
	return ObjectionsError(cmd, p.Objections)
}

// PromptForPhrase asks the user to type phrase, and reports whether the next line of input matches it. The prompt
// is written to w. If the command calls the admin API, the prompt names the cluster, because the address often comes
// from an environment variable that the user does not see.
func PromptForPhrase(cmd *cobra.Command, w io.Writer, phrase string) bool {
	fmt.Fprintln(w)
	if cmd.Flags().Lookup("ops-url") != nil {
		ShowTargetCluster(cmd, w)
	}
	fmt.Fprintf(w, "Type %q to continue: ", phrase)
	line, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	return strings.TrimSpace(line) == phrase
}

// ShowTargetCluster prints which cluster a command changes.
func ShowTargetCluster(cmd *cobra.Command, w io.Writer) {
	showInheritedTarget(cmd)
	fmt.Fprintf(w, "This command changes %s.\n", describeCluster(cmd))
}

// describeCluster names the cluster that a command calls, by its ID and address. It omits the ID if the cluster's
// status cannot be read, for example with a token that is restricted to a SKU prefix.
func describeCluster(cmd *cobra.Command) string {
	client, err := NewAdminClient(cmd)
	if err != nil {
		return "an unknown cluster (" + err.Error() + ")"
	}
	cluster, err := FetchClusterSettings(cmd)
	if err != nil {
		return "the cluster at " + client.String()
	}
	return "cluster " + cluster.ClusterID + " at " + client.String()
}
