package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"stockade/bench"
	"stockade/cmd/stockade/settings"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm/format"
	"stockade/router/problems"
)

// update makes the tests rewrite generated files instead of comparing them, as in "go test ./tests/cli -run
// TestConfigurationPage -update".
var update = flag.Bool("update", false, "rewrite what is generated: tables in docs, help texts")

const (
	docsDir    = "../../docs"
	tableBegin = "<!-- settings: generated, see the test TestConfigurationPage -->\n"
	tableEnd   = "<!-- end of settings -->\n"
)

// TestConfigurationPage compares the page's table of settings with the code.
func TestConfigurationPage(t *testing.T) {
	checkGeneratedTable(t, "configuration.md", tableBegin, tableEnd, settingsTable())
}

// checkGeneratedTable compares the text between two markers of a docs page with table. With -update, it rewrites
// the text.
func checkGeneratedTable(t *testing.T, name, begin, end, table string) {
	t.Helper()
	path := filepath.Join(docsDir, name)
	page := testfile.Read(t, path)
	before, rest, found := strings.Cut(page, begin)
	_, after, foundEnd := strings.Cut(rest, end)
	if !found || !foundEnd {
		t.Fatalf("%s has no generated part", path)
	}
	want := before + begin + table + end + after
	if want == page {
		return
	}
	if !*update {
		t.Fatalf("%s is out of date: run %s with -update and review the difference", path, t.Name())
	}
	if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// settingsTable generates the Markdown table of all settings.
func settingsTable() string {
	var b strings.Builder
	b.WriteString("| Flag | Environment variable | Default | Applies to | Description |\n|---|---|---|---|---|\n")
	for i := range settings.All {
		s := &settings.All[i]
		flagText := "--" + s.Name
		if s.Kind.Placeholder != "" {
			flagText += " " + strings.ReplaceAll(s.Kind.Placeholder, "|", "\\|")
		}
		def := cmp.Or(s.DefaultDescription, "none")
		if s.Default != "" {
			def = "`" + s.Default + "`"
		}
		if s.DevDefault != "" {
			def += ", for dev `" + s.DevDefault + "`"
		}
		fmt.Fprintf(&b, "| `%s` | `%s` | %s | %s | %s |\n", flagText, settings.EnvName(s.Name), def, scopeNames(s.Scope), s.Help)
	}
	return b.String()
}

func scopeNames(s settings.Scope) string {
	var names []string
	for _, c := range []struct {
		scope settings.Scope
		name  string
	}{{settings.ForDev, "dev"}, {settings.ForNode, "node"}, {settings.ForRouter, "router"}, {settings.ForClientCommands, "CLI"}, {settings.ForDoctor, "doctor, support"}, {settings.ForEvents, "events"}} {
		if s&c.scope != 0 {
			names = append(names, c.name)
		}
	}
	return strings.Join(names, ", ")
}

// invocationPattern matches a stockade command in a document, up to the end of its line or code span. A backslash
// continues the line.
var invocationPattern = regexp.MustCompile("(?:stockade|\\./cmd/stockade|bin/stockade) ((?:[a-z]+ ?)+[^`\n]*(?:\\\\\n[^`\n]*)*)")

// otherProgramPattern matches commands of other programs that have "stockade" as an argument.
var otherProgramPattern = regexp.MustCompile("(?:helm|kubectl) [^`\n]*")

var flagNamePattern = regexp.MustCompile(`--([a-z][a-z-]*)`)

func TestDocumentedFlagsExist(t *testing.T) {
	known := make(map[string]bool)
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) { known[f.Name] = true })
	})
	for _, path := range documentPaths(t) {
		for _, line := range invocationPattern.FindAllString(otherProgramPattern.ReplaceAllString(testfile.Read(t, path), ""), -1) {
			for _, name := range flagNamePattern.FindAllStringSubmatch(line, -1) {
				if !known[name[1]] && name[1] != "help" {
					t.Errorf("%s: %q: there is no flag --%s", path, strings.TrimSpace(line), name[1])
				}
			}
		}
	}
}

// TestDocumentedCommandsExist checks that every stockade command in the code spans and blocks of the docs exists.
func TestDocumentedCommandsExist(t *testing.T) {
	root := newRootCommand()
	mention := regexp.MustCompile("(?m)(?:`|^|\"|run \\./cmd/)stockade((?: [a-z][a-z-]*)+)")
	for _, path := range documentPaths(t) {
		for _, match := range mention.FindAllStringSubmatch(testfile.Read(t, path), -1) {
			// The remaining words are arguments, unless the command has subcommands. Only bench has both.
			command, rest, err := root.Find(strings.Fields(match[1]))
			isWorkload := func(w bench.Workload) bool { return command.Name() == "bench" && w.Name == rest[0] }
			if err != nil || len(rest) > 0 && command.HasSubCommands() && !slices.ContainsFunc(bench.Workloads(), isWorkload) {
				t.Errorf("%s: there is no command %q", path, "stockade"+match[1])
			}
		}
	}
}

func documentPaths(t *testing.T) []string {
	t.Helper()
	all := []string{"../../README.md", "../../CHANGELOG.md", "../../SECURITY.md"}
	for _, pattern := range []string{"*.md", "*/*.md"} {
		pages, err := filepath.Glob(filepath.Join(docsDir, pattern))
		if err != nil || len(pages) == 0 {
			t.Fatalf("no documents match %s in %s: %v", pattern, docsDir, err)
		}
		all = append(all, pages...)
	}
	return all
}

func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, sub := range c.Commands() {
		eachCommand(sub, visit)
	}
}

// TestHelp checks that every command's help has a summary and describes each flag.
func TestHelp(t *testing.T) {
	eachCommand(newRootCommand(), func(c *cobra.Command) {
		if slices.Contains(strings.Fields(c.CommandPath()), "completion") {
			return // cobra's own
		}
		r := runCLI(t, append(strings.Fields(c.CommandPath()), "--help")[1:]...)
		r.ExpectCodeAndStderr(t, exitOK)
		if c.Short == "" || strings.HasSuffix(c.Short, ".") {
			t.Errorf("%s: the summary is %q, want text without a final period", c.CommandPath(), c.Short)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && (f.Usage == "" || !strings.Contains(r.Stdout, "--"+f.Name)) {
				t.Errorf("%s: --%s is not explained", c.CommandPath(), f.Name)
			}
		})
	})
}

// TestHelpOfDev compares the whole help text of one command with a golden file.
func TestHelpOfDev(t *testing.T) {
	t.Setenv("COLUMNS", "")
	r := runCLI(t, "dev", "--help")
	r.ExpectCodeAndStderr(t, exitOK)
	path := filepath.Join("testdata", "dev-help.txt")
	if *update {
		if err := os.WriteFile(path, []byte(r.Stdout), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want := testfile.Read(t, path); r.Stdout != want {
		t.Errorf("help of dev:\n%s\nwant (rewrite with -update):\n%s", r.Stdout, want)
	}
}

func TestVersion(t *testing.T) {
	r := runCLI(t, "version")
	r.ExpectCodeAndStderr(t, exitOK)
	if !strings.HasPrefix(r.Stdout, "stockade ") || strings.Count(r.Stdout, "\n") != 1 {
		t.Errorf("version prints %q, want one line that starts with the program's name", r.Stdout)
	}
	if want := fmt.Sprintf("%d, reads data of formats %d to %[1]d\n", format.Newest, format.OldestReleased); !strings.HasSuffix(r.Stdout, want) {
		t.Errorf("version prints %q, want it to end with %q", r.Stdout, want)
	}
	want := fmt.Sprintf(`"oldest_format":%d,"newest_format":%d,"oldest_data_format":%d`, format.OldestServed, format.Newest, format.OldestReleased)
	if r = runCLI(t, "version", "--json"); !strings.Contains(r.Stdout, want) {
		t.Errorf("version --json prints %q, want %s", r.Stdout, want)
	}
}

func TestExplain(t *testing.T) {
	for _, explanation := range problems.AllExplanations() {
		code := explanation.Code
		r := runCLI(t, "explain", code)
		r.ExpectCodeAndStderr(t, exitOK)
		if !strings.HasPrefix(r.Stdout, code+" ") {
			t.Errorf("explain %s prints %q, want it to start with the code", code, r.Stdout)
		}
	}
	list := runCLI(t, "explain")
	list.ExpectCodeAndStderr(t, exitOK)
	if got, want := strings.Count(list.Stdout, "\n"), len(problems.AllExplanations()); got != want {
		t.Errorf("explain lists %d codes, want %d:\n%s", got, want, list.Stdout)
	}
	runCLI(t, "explain", "/problems/not-ready").ExpectCodeAndStderr(t, exitOK)
	conflicts := runCLI(t, "explain", "409")
	conflicts.ExpectCodeAndStderr(t, exitOK)
	if !strings.Contains(conflicts.Stdout, "insufficient-stock ") || strings.Contains(conflicts.Stdout, "not-ready ") {
		t.Errorf("explain 409 prints %s, want only codes with status 409", conflicts.Stdout)
	}
	runCLI(t, "explain", "402").ExpectCodeAndStderr(t, exitError, "402", "stockade explain")
	for _, typed := range []string{"sold-out", "soldout"} {
		if r := runCLI(t, "explain", typed); !strings.HasPrefix(r.Stdout, "insufficient-stock") {
			t.Errorf("explain %s prints %s, want insufficient-stock", typed, r.Stdout)
		}
	}
	runCLI(t, "explain", "insufficient-stok").ExpectCodeAndStderr(t, exitError, `did you mean "insufficient-stock"?`)
}
