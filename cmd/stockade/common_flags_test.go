package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestCommonFlags checks that --dry-run, --json and --yes mean the same in every command that has them. Standard input
// is not a terminal.
func TestCommonFlags(t *testing.T) {
	cases := map[string]struct {
		args       []string
		reversible bool
	}{
		"buyer erase":        {args: []string{"ann"}},
		"cluster remove":     {args: []string{"a"}},
		"cluster set":        {args: []string{"returns-for", "90d"}, reversible: true},
		"cluster split":      {},
		"cluster upgrade":    {},
		"sku bulk":           {args: []string{"mug", "--delete"}},
		"sku clear-waitlist": {args: []string{"mug"}},
		"sku delete":         {args: []string{"mug"}},
		"sku import":         {args: []string{testfile.Write(t, "stock.csv", "sku,on_hand\nmug,7\n")}},
		"sku reset-buyers":   {args: []string{"mug"}},
		"sku undo":           {args: []string{"job"}, reversible: true},
		"token revoke":       {args: []string{"shop"}},
	}
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		has := func(flag string) bool { return c.Flags().Lookup(flag) != nil }
		if !has("dry-run") && !has("yes") {
			return
		}
		name := strings.TrimPrefix(c.CommandPath(), "stockade ")
		t.Run(name, func(t *testing.T) {
			test, ok := cases[name]
			if !ok {
				t.Fatal("the command has --dry-run or --yes, so add it to the cases of this test")
			}
			runWith := func(flags ...string) clitest.Result {
				return runCLI(t, slices.Concat(strings.Fields(name), test.args, flags, []string{"--ops-url", node.URL})...)
			}
			if has("dry-run") && has("json") {
				got := runWith("--dry-run", "--json")
				got.ExpectCodeAndStderr(t, exitOK)
				var document map[string]any
				if err := json.Unmarshal([]byte(got.Stdout), &document); err != nil || len(document) == 0 {
					t.Errorf("--dry-run --json printed %q, want a JSON object", got.Stdout)
				}
			}
			if has("yes") {
				runWith("--yes", "--json").ExpectCodeAndStderr(t, exitOK)
				got := runWith()
				if warned := strings.Contains(got.Stderr, "cannot be undone"); got.ExitCode != exitOK || warned == test.reversible {
					t.Errorf("without --yes, got exit code %d and %q, want success and a warning: %v",
						got.ExitCode, got.Stderr, !test.reversible)
				}
			}
		})
	})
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
		fmt.Fprintln(w, `{"format":7,"nodes":[{"id":"a","alive":true,"format":8}],"shards":[{},{"idle":true}]}`)
		return
	}
	if r.URL.Path == "/v1/bulk" {
		fmt.Fprintln(w, `{"total":1,"changed":1,"done":true}`)
		return
	}
	fmt.Fprintln(w, `{"sku":"mug","outcome":"same","done":true,"tokens":[{"name":"shop"}]}`)
}
