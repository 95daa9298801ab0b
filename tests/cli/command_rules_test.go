package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
	"stockade/router/policy"
)

// This file has the rules of TestCommonFlags that guard against an operator's slips.

// walkedCommand is a command together with its row, whose node is set.
type walkedCommand struct {
	*cobra.Command
	commandRow
	words []string // The command's path without the program's name.
}

// eachFlag visits the command's own and inherited flags.
func (c *walkedCommand) eachFlag(visit func(*pflag.Flag)) {
	c.LocalFlags().VisitAll(visit)
	c.InheritedFlags().VisitAll(visit)
}

// fileArgumentPattern matches the placeholder of a flag or an argument that names a file.
var fileArgumentPattern = regexp.MustCompile(`\b(FILE(\|DIR)?|PLACE|PATH)\b`)

// fileParameters returns the arguments and flags that name a file, apart from the settings.
func (c *walkedCommand) fileParameters() []string {
	withoutFlags := regexp.MustCompile(`--\S+ \S+`).ReplaceAllString(c.Use, "")
	names := fileArgumentPattern.FindAllString(withoutFlags, -1)
	c.eachFlag(func(f *pflag.Flag) {
		isSetting := c.Flag("config") != nil &&
			(f.Name == "config" || slices.ContainsFunc(settings.All, func(s settings.Setting) bool { return s.Help == f.Usage }))
		if placeholder, _ := pflag.UnquoteUsage(f); fileArgumentPattern.MatchString(placeholder) && !isSetting {
			names = append(names, "--"+f.Name)
		}
	})
	return names
}

// checkFiles checks that the row says what happens to each file, and that a protected path loses no file.
func (c *walkedCommand) checkFiles(t *testing.T) {
	for _, name := range c.fileParameters() {
		if c.protects[name] == nil && !slices.Contains(c.reads, name) && !slices.Contains(c.overwrites, name) {
			t.Errorf("%s names a file, so add it to reads, overwrites or protects in the command's row", name)
		}
	}
	for _, name := range c.overwrites {
		c.checkBackupIsNotReplaced(t, name)
	}
	for name, prepare := range c.protects {
		t.Run(name, func(t *testing.T) {
			args := slices.Concat(c.words, prepare(t))
			write := func(path string) clitest.Result { return runCLI(t, append(slices.Clone(args), path)...) }
			checkForeignFileSurvives(t, write, "a letter")
			checkForeignFileSurvives(t, write, string(emptyBackup(t, lostCluster)))

			for _, nodeFile := range []string{testfile.Write(t, "node.json", "an identity"), filepath.Join(createCertsWithout(t), "a", "tls.key")} {
				before := testfile.Read(t, nodeFile)
				if got := write(nodeFile); got.ExitCode != exitError || testfile.Read(t, nodeFile) != before {
					t.Errorf("writing to %s returned %+v, want a failure that leaves the file in place", nodeFile, got)
				}
			}
		})
	}
}

// checkBackupIsNotReplaced names a backup in an argument or a flag whose file the command would replace.
func (c *walkedCommand) checkBackupIsNotReplaced(t *testing.T, parameter string) {
	t.Helper()
	content := string(emptyBackup(t, lostCluster))
	path := testfile.Write(t, "backup.xlsx", content)
	args := []string{path}
	if strings.HasPrefix(parameter, "--") {
		args = slices.Concat(c.args, []string{parameter, path})
	}
	got := runCLI(t, slices.Concat(c.words, args, []string{"--ops-url", c.node.URL})...)
	if got.ExitCode != exitError || !strings.Contains(got.Stderr, "is a backup") || testfile.Read(t, path) != content {
		t.Errorf("with a backup as %s, the command returned %+v, want a failure that leaves the file in place", parameter, got)
	}
}

// checkForeignFileSurvives writes to the path of a file with the given content, as a repeated job would.
func checkForeignFileSurvives(t *testing.T, write func(path string) clitest.Result, content string) {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "stockade-nightly.backup")
	var fileCounts []int
	for range 3 {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got := write(path)
		names := fileNamesIn(t, dir)
		isKeptAndNamed := func(name string) bool {
			return testfile.Read(t, filepath.Join(dir, name)) == content && strings.Contains(got.Stderr, name)
		}
		if !slices.ContainsFunc(names, isKeptAndNamed) {
			t.Fatalf("the command returned %+v and left %q, want it to keep and name the file with %.20q", got, names, content)
		}
		fileCounts = append(fileCounts, len(names))
	}
	if fileCounts[2] > fileCounts[1] {
		t.Errorf("three runs left %v files, want a repeated job to collect none", fileCounts)
	}
}

// terminalOutput is an output stream that declares itself a terminal.
type terminalOutput struct{ *clitest.SyncBuffer }

func (terminalOutput) IsTerminal() bool { return true }

// firstWrite describes a run of a command up to its first request that may change something.
type firstWrite struct {
	wasSent       bool
	readsBefore   int
	stderrBefore  string // All of standard error, if no write was sent.
	mentionedNode string // The node's URL as the command must show it.
}

// runUntilFirstWrite runs the command, and stops it at its first write. giveAddress returns flags for the node's URL,
// or sets the environment.
func (c *walkedCommand) runUntilFirstWrite(t *testing.T, onTerminal bool, giveAddress func(url string) []string) firstWrite {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var mu sync.Mutex
	var result firstWrite
	stderr := new(clitest.SyncBuffer)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		isWrite := r.Method != http.MethodGet && r.Method != http.MethodHead
		if isWrite && !result.wasSent {
			result.wasSent = true
			result.stderrBefore = stderr.String()
		} else if !result.wasSent {
			result.readsBefore++
		}
		mu.Unlock()
		if isWrite || c.runsUntilStopped {
			stop()
		}
		c.node.Config.Handler.ServeHTTP(w, r)
	}))
	var output io.Writer = stderr
	if onTerminal {
		output = terminalOutput{stderr}
	}
	address := node.Listener.Addr().String()
	run(ctx, slices.Concat(c.words, c.argsForRun(t), giveAddress("http://ann:opensesame@"+address), []string{"--yes"}), io.Discard, output)
	node.Close() // It waits for the handlers.
	if !result.wasSent {
		result.stderrBefore = stderr.String()
	}
	result.mentionedNode = "http://ann:xxxxx@" + address
	return result
}

// checkTarget checks that an address from the environment is shown on a terminal before the first change, at the cost
// of no request, and in no other case.
func (c *walkedCommand) checkTarget(t *testing.T) {
	if c.Flag("ops-url") == nil || c.Name() == "bench" { // TestBenchRejectsInheritedAddress covers that command.
		return
	}
	inVariable := func(url string) []string {
		t.Setenv("STOCKADE_OPS_URL", url)
		return nil
	}
	inFlag := func(url string) []string { return append(inVariable(url), "--ops-url", url) }
	inherited := c.runUntilFirstWrite(t, true, inVariable)
	if inherited.wasSent != c.changesCluster {
		t.Fatalf("the command sent a write: %v, but its row has changesCluster: %v; it printed %q",
			inherited.wasSent, c.changesCluster, inherited.stderrBefore)
	}
	if !c.changesCluster {
		if strings.Contains(inherited.stderrBefore, "Target:") {
			t.Errorf("the command changes nothing and printed %q, want no target", inherited.stderrBefore)
		}
		return
	}
	want := "Target: " + inherited.mentionedNode + " (environment STOCKADE_OPS_URL)\n"
	if strings.Count(inherited.stderrBefore, want) != 1 || strings.Contains(inherited.stderrBefore, "opensesame") {
		t.Errorf("before its first change, the command printed %q, want %q once and no password", inherited.stderrBefore, want)
	}
	for situation, got := range map[string]firstWrite{
		"with --ops-url":     c.runUntilFirstWrite(t, true, inFlag),
		"without a terminal": c.runUntilFirstWrite(t, false, inVariable),
	} {
		if strings.Contains(got.stderrBefore, "Target:") || got.readsBefore != inherited.readsBefore {
			t.Errorf("%s, the command printed %q and sent %d reads before its change, want no target and %d reads",
				situation, got.stderrBefore, got.readsBefore, inherited.readsBefore)
		}
	}
}

// parseOnly runs a command line up to the point at which the command would start its work. It returns the command,
// and its warnings or its error.
func parseOnly(t *testing.T, args ...string) (cmd *cobra.Command, complaints string) {
	t.Helper()
	root := newRootCommand()
	eachCommand(root, func(c *cobra.Command) {
		c.Args = cobra.ArbitraryArgs
		c.PreRun = nil
		c.PreRunE = nil
		c.RunE = func(*cobra.Command, []string) error { return nil }
	})
	var output strings.Builder
	root.SetArgs(args)
	root.SetOut(&output)
	root.SetErr(&output)
	cmd, err := root.ExecuteContextC(t.Context())
	if err != nil {
		fmt.Fprintln(&output, err)
	}
	return cmd, output.String()
}

// checkValues checks that an empty flag and 1M as a duration fail, and that leading zeros are decimal.
func (c *walkedCommand) checkValues(t *testing.T) {
	parse := func(flag, value string) (*cobra.Command, string) {
		return parseOnly(t, append(slices.Clone(c.words), "--"+flag+"="+value)...)
	}
	c.eachFlag(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			return
		}
		mayBeEmpty := c.mayBeEmpty(f)
		if complaints := c.passEmpty(t, f); strings.Contains(complaints, "--"+f.Name) == mayBeEmpty {
			t.Errorf("an empty --%s printed %q, want an error: %v", f.Name, complaints, !mayBeEmpty)
		}
		switch {
		case strings.Contains(f.Value.Type(), "int"):
			for text, want := range map[string]string{"0100": "100", "09": "9", "0x10": "16", "1_000": "1000", "00": "0"} {
				if cmd, complaints := parse(f.Name, text); cmd.Flag(f.Name).Value.String() != want {
					t.Errorf("--%s %s is %s (%s), want %s", f.Name, text, cmd.Flag(f.Name).Value, complaints, want)
				}
			}
		case f.Value.Type() == "duration":
			if _, complaints := parse(f.Name, "1M"); !strings.Contains(complaints, "1M") {
				t.Errorf("--%s 1M printed %q, want an error", f.Name, complaints)
			}
		case f.Value.Type() == "string" && strings.Contains(f.Usage, "duration"):
			c.expectMonthsRejected(t, append(slices.Clone(c.args), "--"+f.Name))
		}
	})
	if strings.HasSuffix(c.Use, "SPAN") {
		c.expectMonthsRejected(t, c.args[:len(c.args)-1])
	}
}

// passEmpty returns the complaints about an empty flag. A node and a router check their flags only when they load their settings.
func (c *walkedCommand) passEmpty(t *testing.T, f *pflag.Flag) (complaints string) {
	t.Helper()
	args := append(slices.Clone(c.words), "--"+f.Name+"=")
	if c.Name() == "node" || c.Name() == "router" { // Both then exit, because they have no data directory and no cluster.
		return regexp.MustCompile(`\S+ is empty|setting \S+ is ""[^:]*`).FindString(runCLI(t, args...).Stderr)
	}
	_, complaints = parseOnly(t, args...)
	return complaints
}

// mayBeEmpty reports whether a flag is a documented reset, a credential or free text.
func (c *walkedCommand) mayBeEmpty(f *pflag.Flag) bool {
	isFreeText := c.words[0] == "sku" && (f.Name == "reference" || f.Name == "reason")
	hasOwnObjection := c.CommandPath() == "stockade token change" && f.Name == "sku-prefix"
	if isFreeText || hasOwnObjection || f.Name == "token" || f.Name == "certs" {
		return true
	}
	_, isPolicyField := policy.ByName[strings.ReplaceAll(f.Name, "-", "_")]
	isPolicyText := f.Value.Type() == "string" && (isPolicyField || f.Name == "metadata" || f.Name == "components")
	return c.resetsPolicy && isPolicyText || f.Name == "zone"
}

// expectMonthsRejected runs the command with a duration after args, and checks that only 1M is a usage error.
func (c *walkedCommand) expectMonthsRejected(t *testing.T, args []string) {
	t.Helper()
	for duration, want := range map[string]bool{"1M": true, "1m": false} {
		got := runCLI(t, slices.Concat(c.words, args, []string{duration, "--ops-url", c.node.URL})...)
		if isRejected := got.ExitCode == exitUsage && strings.Contains(got.Stderr, "months or minutes"); isRejected != want {
			t.Errorf("%v %s returned %+v, want a usage error about months: %v", args, duration, got, want)
		}
	}
}
