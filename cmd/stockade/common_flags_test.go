package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
)

// TestCommonFlags checks that --dry-run, --json and --yes mean the same in every command that has them. On a terminal,
// every prompt must name the cluster. Without a terminal, every irreversible command must warn.
func TestCommonFlags(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	certsDir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", certsDir, "a=127.0.0.1").ExpectCodeAndStderr(t, exitOK)
	// These commands are destructive, but have no warning.
	exempt := []string{
		"cluster recover", // It only writes a backup, and fails without confirmation.
		"cluster replace", "cluster stop-sales", "reservation cancel-shipment", "reservation ship", "sku pause",
	}
	restoredNode, reenterArgs := serveRestoredCluster(t)
	cases := map[string]struct {
		node       *httptest.Server // It replaces the default node.
		args       []string
		setUp      func(*testing.T) []string // Returns the arguments for one run, instead of args.
		promptArgs []string                  // The arguments that cause a prompt, if args do not.
		reversible bool
		needsYes   bool // The command fails without a terminal and without --yes.
	}{
		"buyer erase":            {args: []string{"ann"}},
		"certs remove-authority": {args: []string{certsDir}},
		"cluster advance-time":   {needsYes: true},
		"cluster keys remove":    {setUp: createRemovableGossipKey},
		"cluster remove":         {args: []string{"a"}},
		"cluster set":            {args: []string{"returns-for", "90d"}, promptArgs: []string{"returns-for", "1d"}, reversible: true},
		"cluster split":          {},
		"cluster upgrade":        {},
		"reenter":                {args: reenterArgs, node: restoredNode},
		"reservation return":     {args: []string{"r-1", "--all", "--target", node.Listener.Addr().String()}},
		"restore":                {args: []string{testfile.Write(t, "backup", "content")}},
		"sku bulk":               {args: []string{"mug", "--delete"}},
		"sku buyer":              {args: []string{"mug", "ann", "--reset"}},
		"sku clear-waitlist":     {args: []string{"mug"}},
		"sku delete":             {args: []string{"mug"}},
		"sku import":             {args: []string{testfile.Write(t, "stock.csv", "sku,on_hand\nmug,7\n")}},
		"sku reset-buyers":       {args: []string{"mug"}},
		"sku ship":               {args: []string{"mug", "--sold-before", "now"}},
		"sku undo":               {args: []string{"job"}, reversible: true},
		"token change":           {args: []string{"shop", "--new-secret"}},
		"token revoke":           {args: []string{"shop"}},
	}
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		has := func(flag string) bool { return c.Flags().Lookup(flag) != nil && !c.Flag(flag).Hidden }
		name := strings.TrimPrefix(c.CommandPath(), "stockade ")
		if c.Annotations[cli.DestructiveAnnotation] != "" && !has("yes") && !slices.Contains(exempt, name) {
			t.Errorf("%s is destructive: wrap it in cli.WithWarning, or exempt it if it can be undone", name)
		}
		if has("ops-url") && has("json") && c.Flag("yes") == nil {
			t.Errorf("%s rejects --yes, which other commands that call the API accept", name)
		}
		if !has("dry-run") && !has("yes") {
			return
		}
		t.Run(name, func(t *testing.T) {
			test, ok := cases[name]
			if !ok {
				t.Fatal("the command has --dry-run or --yes, so add it to the cases of this test")
			}
			node := cmp.Or(test.node, node)
			runWith := func(flags ...string) clitest.Result {
				if test.setUp != nil {
					test.args = test.setUp(t)
				}
				if has("ops-url") {
					flags = append(flags, "--ops-url", node.URL)
				}
				return runCLI(t, slices.Concat(strings.Fields(name), test.args, flags)...)
			}
			if has("dry-run") && has("json") {
				got := runWith("--dry-run", "--json")
				got.ExpectCodeAndStderr(t, exitOK)
				var document map[string]any
				if err := json.Unmarshal([]byte(got.Stdout), &document); err != nil || len(document) == 0 {
					t.Errorf("--dry-run --json printed %q, want a JSON object", got.Stdout)
				}
			}
			if has("yes") && strings.Contains(c.Flag("yes").Usage, "prompt") {
				args := test.args
				if test.promptArgs != nil {
					args = test.promptArgs
				}
				got := declinePrompt(t, slices.Concat(strings.Fields(name), args, []string{"--ops-url", node.URL})...)
				if want := "This command changes cluster c-17 at " + node.URL + ".\nType "; !strings.Contains(got, want) {
					t.Errorf("on a terminal, the command printed %q, want it to contain %q", got, want)
				}
			}
			if has("yes") {
				confirmed := []string{"--yes"}
				if has("json") {
					confirmed = append(confirmed, "--json")
				}
				runWith(confirmed...).ExpectCodeAndStderr(t, exitOK)
				got := runWith()
				if test.needsYes {
					got.ExpectCodeAndStderr(t, exitError, "pass --yes")
					return
				}
				if warned := strings.Contains(got.Stderr, "cannot be undone"); got.ExitCode != exitOK || warned == test.reversible {
					t.Errorf("without --yes, got exit code %d and %q, want success and a warning: %v",
						got.ExitCode, got.Stderr, !test.reversible)
				}
			}
		})
	})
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

// declinePrompt runs a command on a terminal, declines its prompt, and returns its output.
func declinePrompt(t *testing.T, args ...string) string {
	t.Helper()
	var output strings.Builder
	root := newRootCommand()
	root.SetArgs(args)
	root.SetIn(typedInput{strings.NewReader("no\n")})
	root.SetOut(&output)
	root.SetErr(&output)
	if err := root.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("%v returned %v, want it to be canceled", args, err)
	}
	return output.String()
}

// createRemovableGossipKey creates a file with two keys, and returns the arguments that select the second key.
func createRemovableGossipKey(t *testing.T) []string {
	t.Helper()
	fileFlag := "--gossip-key-file=" + filepath.Join(t.TempDir(), "keys")
	runCLI(t, "cluster", "keys", "add", fileFlag).ExpectCodeAndStderr(t, exitOK)
	names := strings.Fields(runCLI(t, "cluster", "keys", "add", fileFlag).Stdout)
	return []string{names[len(names)-1], fileFlag}
}

func TestFailedReadAfterIrreversibleChangeWarns(t *testing.T) {
	for _, command := range []string{"cluster split", "cluster upgrade", "cluster remove a --wait", "sku buyer mug ann --reset"} {
		t.Run(command, func(t *testing.T) {
			var changed atomic.Bool
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case changed.Load():
					w.Header().Set("Content-Type", "application/problem+json")
					w.WriteHeader(http.StatusForbidden)
					fmt.Fprintln(w, `{"status":403,"code":"forbidden","title":"Forbidden"}`)
				case r.Method == http.MethodGet:
					acceptEveryRequest(w, r)
				default:
					changed.Store(true)
					fmt.Fprintln(w, `{"operations":[{}]}`)
				}
			}))
			defer node.Close()
			args := strings.Fields(command + " --json --ops-url " + node.URL)
			got := runCLI(t, args...)
			got.ExpectCodeAndStderr(t, exitError, `"code":"forbidden"`, "cannot be undone")
			if !json.Valid([]byte(got.Stderr)) {
				t.Errorf("standard error is %q, want one problem document", got.Stderr)
			}
			if rejected := runCLI(t, args...); strings.Contains(rejected.Stderr, "cannot be undone") {
				t.Errorf("a rejected change printed %q, want no warning", rejected.Stderr)
			}
		})
	}
}

// TestPartialBulkDeletionWarns also checks that standard error remains one problem document.
func TestPartialBulkDeletionWarns(t *testing.T) {
	const partlyRejected = `{"total":2,"changed":1,"refused":1,"done":true}`
	for name, test := range map[string]struct {
		flags, response string
		wantWarning     bool
	}{
		"partly rejected": {"--delete", partlyRejected, true},
		"interrupted":     {"--delete", `{"total":2}`, true},
		"all rejected":    {"--delete", `{"total":2,"refused":2,"done":true}`, false},
		"confirmed":       {"--delete --yes", partlyRejected, false},
		"reversible":      {"--pause", partlyRejected, false},
	} {
		t.Run(name, func(t *testing.T) {
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintln(w, test.response)
			}))
			defer node.Close()
			got := runCLI(t, strings.Fields("sku bulk mug cup --json --ops-url "+node.URL+" "+test.flags)...)
			got.ExpectCodeAndStderr(t, exitError)
			if !json.Valid([]byte(got.Stderr)) || strings.Contains(got.Stderr, "cannot be undone") != test.wantWarning {
				t.Errorf("standard error is %q, want a problem document and a warning: %v", got.Stderr, test.wantWarning)
			}
		})
	}
}

// acceptEveryRequest is a fake admin API. Its cluster can be split and upgraded.
func acceptEveryRequest(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == "/v1/cluster" {
		fmt.Fprintln(w, `{"cluster_id":"c-17","format":7,"nodes":[{"id":"a","alive":true,"format":8}],"shards":[{},{"idle":true}]}`)
		return
	}
	if r.URL.Path == "/v1/cluster/advance-time" {
		fmt.Fprintln(w, `{"to":"2027-01-01T12:00:00.000Z","seconds":600}`)
		return
	}
	if r.URL.Path == "/v1/bulk" {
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
