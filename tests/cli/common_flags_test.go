package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/clitest"
	"stockade/raftfsm/format"
	"stockade/router/api"
)

// TestCommonFlags walks every command, and checks the rules that all of them share. A command needs a row in
// commandRows.
func TestCommonFlags(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	rows := commandRows(t)
	eachCommand(newRootCommand(), func(cmd *cobra.Command) {
		if isGroup := cmd.HasSubCommands() && !cmd.LocalNonPersistentFlags().HasFlags(); isGroup {
			return
		}
		words := strings.Fields(cmd.CommandPath())[1:]
		name := strings.Join(words, " ")
		row, hasRow := rows[name]
		if !hasRow {
			t.Errorf("%s has no row in commandRows", name)
			return
		}
		delete(rows, name)
		row.node = cmp.Or(row.node, node)
		c := &walkedCommand{Command: cmd, commandRow: row, words: words}
		t.Run(name, func(t *testing.T) {
			t.Run("confirmation", c.checkConfirmation)
			t.Run("files", c.checkFiles)
			t.Run("target", c.checkTarget)
			t.Run("values", c.checkValues)
		})
	})
	for name := range rows {
		t.Errorf("commandRows has a row for %s, which is not a command", name)
	}
}

// checkConfirmation checks that --dry-run, --json and --yes mean the same in every command that has them. On a
// terminal, every prompt must name the cluster. Without a terminal, a correct run must not warn.
func (c *walkedCommand) checkConfirmation(t *testing.T) {
	has := func(flag string) bool { return c.Flags().Lookup(flag) != nil && !c.Flag(flag).Hidden }
	isDestructive := c.Annotations[cli.DestructiveAnnotation] != ""
	if (isDestructive || has("ops-url") && has("json")) && c.Flag("yes") == nil {
		t.Error("the command rejects --yes, which other commands that are destructive or call the API accept")
	}
	runWith := func(flags ...string) clitest.Result {
		if has("ops-url") {
			flags = append(flags, "--ops-url", c.node.URL)
		}
		return runCLI(t, slices.Concat(c.words, c.argsForRun(t), flags)...)
	}
	if has("dry-run") && has("json") {
		got := runWith("--dry-run", "--json")
		got.ExpectCodeAndStderr(t, exitOK)
		var document map[string]any
		if err := json.Unmarshal([]byte(got.Stdout), &document); err != nil || len(document) == 0 {
			t.Errorf("--dry-run --json printed %q, want a JSON object", got.Stdout)
		}
	}
	if !has("yes") && (!isDestructive || c.args == nil && c.setUp == nil) {
		return
	}
	if has("yes") {
		args := c.args
		if c.promptArgs != nil {
			args = c.promptArgs
		}
		got := declinePrompt(t, slices.Concat(c.words, args, []string{"--ops-url", c.node.URL})...)
		if want := "This command changes cluster c-17 at " + c.node.URL + ".\nType "; !strings.Contains(got, want) {
			t.Errorf("on a terminal, the command printed %q, want it to contain %q", got, want)
		}
	}
	confirmed := []string{"--yes"}
	if has("json") {
		confirmed = append(confirmed, "--json")
	}
	runWith(confirmed...).ExpectCodeAndStderr(t, exitOK)
	got := runWith()
	if c.needsYes {
		got.ExpectCodeAndStderr(t, exitError, "pass --yes")
		return
	}
	if got.ExitCode != exitOK || strings.Contains(got.Stderr, "--yes") {
		t.Errorf("without --yes, got exit code %d and %q, want success and no advice to pass it", got.ExitCode, got.Stderr)
	}
}

// TestPromptNamesAddressWithoutClusterStatus uses a token that may not read the cluster's status.
func TestPromptNamesAddressWithoutClusterStatus(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/cluster" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		acceptEveryRequest(w, r)
	}))
	defer node.Close()
	got := declinePrompt(t, "sku", "delete", "mug", "--ops-url", node.URL)
	if want := "This command changes the cluster at " + node.URL + ".\nType "; !strings.Contains(got, want) {
		t.Errorf("the command printed %q, want it to contain %q", got, want)
	}
}

// typedInput is standard input that a user types on a terminal.
type typedInput struct{ io.Reader }

func (typedInput) IsTerminal() bool { return true }

// runOnTerminal runs a command on a terminal on which the user types input, and returns its output and its error.
func runOnTerminal(t *testing.T, input string, args ...string) (string, error) {
	t.Helper()
	var output strings.Builder
	root := newRootCommand()
	root.SetArgs(args)
	root.SetIn(typedInput{strings.NewReader(input)})
	root.SetOut(&output)
	root.SetErr(&output)
	err := root.ExecuteContext(t.Context())
	return output.String(), err
}

// declinePrompt runs a command on a terminal, declines its prompt, and returns its output.
func declinePrompt(t *testing.T, args ...string) string {
	t.Helper()
	output, err := runOnTerminal(t, "no\n", args...)
	if err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("%v returned %v, want it to be canceled", args, err)
	}
	return output
}

// acceptEveryRequest is a fake admin API. Its cluster can be split and upgraded.
func acceptEveryRequest(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == "/v1/cluster" {
		const cluster = `{"cluster_id":"c-17","format":%d,"nodes":[{"id":"a","alive":true,"format":%d,"http":%q}],"shards":[{},{"idle":true}]}`
		fmt.Fprintf(w, cluster, format.Newest, format.Newest+1, r.Host)
		return
	}
	if r.URL.Path == "/v1/cluster/advance-time" {
		fmt.Fprintln(w, `{"to":"2027-01-01T12:00:00.000Z","seconds":600}`)
		return
	}
	if r.URL.Path == "/v1/skus/import" {
		fmt.Fprintln(w, `{"same":1}`)
		return
	}
	if r.URL.Path == "/v1/bulk" || r.URL.Path == "/v1/bulk/undo" {
		fmt.Fprintln(w, `{"total":1,"changed":1,"done":true}`)
		return
	}
	if r.URL.Path == "/v1/cluster/returns-for" {
		var request api.ReturnsForRequest
		_ = json.NewDecoder(r.Body).Decode(&request) // The command sends valid JSON.
		fmt.Fprintf(w, `{"was_seconds":5184000,"seconds":%d}`, request.Seconds)
		return
	}
	fmt.Fprintln(w, `{"sku":"mug","paused":true,"outcome":"same","done":true,"tokens":[{"name":"shop"}]}`)
}
