package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// operationsPages lists the pages under docs/operations that have sh blocks, in the order in
// which TestOperations runs them. Each page continues with the cluster that the previous one left.
var operationsPages = []string{
	"deployment.md", // creates the cluster
	"scaling.md",    // adds the routers that later pages restart
	"return-window.md",
	"upgrades.md",
	"recovery.md",
	"stop-sales.md",
	"troubleshooting.md",
	"audit-log.md",
	"personal-data.md",
	"backups.md", // replaces the cluster with a restored one
	"tls.md",
}

var (
	// shellBlock matches a block that TestOperations runs. Commands that it cannot run are in bash blocks.
	shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")
	// lineContinuation matches a backslash at the end of a line, and the next line's indentation.
	lineContinuation = regexp.MustCompile(`\\\n *`)
)

// pageCommands returns the lines of a page's sh blocks, without indentation and with continued lines joined.
func pageCommands(t *testing.T, path string) []string {
	t.Helper()
	var lines []string
	for _, block := range shellBlock.FindAllStringSubmatch(testfile.Read(t, path), -1) {
		text := strings.TrimSpace(lineContinuation.ReplaceAllString(block[1], ""))
		if !strings.HasPrefix(text, "# on ") {
			t.Errorf("%s: an sh block must start with \"# on MACHINE\":\n%s", path, text)
		}
		for line := range strings.Lines(text) {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

// operationsCommands returns the commands of all operationsPages. It fails the test unless that
// list names exactly the pages that have sh blocks.
func operationsCommands(t *testing.T) []string {
	t.Helper()
	dir := filepath.Join("../../docs", "operations")
	paths, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range append(paths, dir+".md") {
		if shellBlock.MatchString(testfile.Read(t, path)) && !slices.Contains(operationsPages, filepath.Base(path)) {
			t.Fatalf("%s has sh blocks that no test runs: add the page to operationsPages", path)
		}
	}
	var commands []string
	for _, name := range operationsPages {
		lines := pageCommands(t, filepath.Join(dir, name))
		if len(lines) == 0 {
			t.Fatalf("%s is in operationsPages but has no sh blocks", name)
		}
		commands = append(commands, lines...)
	}
	return commands
}

// TestOperations runs the commands of the operations pages on one cluster. A line "# on NAME"
// selects the machine for the lines that follow, and each machine is a loopback address. Servers
// keep running in the background, and the test stands in for systemctl.
//
// The test runs alone, because "stockade doctor" reports a node that responds slowly as a problem.
func TestOperations(t *testing.T) {
	o := &operator{
		t:             t,
		root:          t.TempDir(),
		addressPrefix: clitest.RandomLoopbackPrefix(),
		env:           append(os.Environ(), "PATH="+filepath.Dir(currentBinary(t))+":"+os.Getenv("PATH")),
		services:      make(map[string]*process),
	}
	for _, line := range operationsCommands(t) {
		o.runLine(line)
	}
	if len(o.services) != 6 || o.commandsRun < 12 {
		t.Errorf("found %d services and %d other commands, want 6 and at least 12; have the pages changed?", len(o.services), o.commandsRun)
	}
	for _, p := range o.services {
		if !p.isRunning() { // The node was removed.
			continue
		}
		await.Eventually(t, p.id+" has reloaded the single gossip key", clitest.Timeout, func() error {
			if !strings.Contains(p.logTail(), "keys=1 ") {
				return errors.New(p.logTail())
			}
			return nil
		})
	}
}

// operator runs the commands from the operations pages.
type operator struct {
	t             *testing.T
	root          string   // replaces the root directory of the machines
	addressPrefix string   // replaces "10.0.0."
	env           []string // the environment of the operator's shell, which services do not inherit
	machine       string   // the machine on which commands run
	services      map[string]*process
	commandsRun   int
}

func (o *operator) runLine(line string) {
	o.t.Helper()
	text := strings.NewReplacer("10.0.0.", o.addressPrefix, "/etc/stockade", o.root+"/etc",
		"/var/backups", o.root, "/var/lib/stockade", filepath.Join(o.root, "data", o.machine)).Replace(line)
	switch {
	case strings.HasPrefix(line, "# on "):
		o.machine = strings.TrimPrefix(line, "# on ")
	case strings.HasPrefix(line, "export "):
		o.env = append(o.env, strings.TrimPrefix(text, "export "))
	case strings.HasPrefix(line, "stockade node "), strings.HasPrefix(line, "stockade router "):
		p := &process{id: o.machine, dir: filepath.Join(o.root, "at", o.machine), args: strings.Fields(text)[1:]}
		p.startWithCleanup(o.t)
		o.services[o.machine] = p
	case strings.HasPrefix(line, "systemctl "):
		o.systemctl(strings.Fields(line)[1:])
	default:
		o.commandsRun++
		cmd := exec.Command("sh", "-c", text)
		cmd.Env = o.env
		if out, err := cmd.CombinedOutput(); err != nil { // An operator would not retry either.
			o.t.Fatalf("the command %s failed: %v: %s", line, err, out)
		}
	}
}

func (o *operator) systemctl(args []string) {
	o.t.Helper()
	p := o.services[o.machine]
	switch args[0] {
	case "restart":
		p.signal(o.t, syscall.SIGTERM)
		if code := p.wait(o.t); code != 0 {
			o.t.Errorf("%s exited with code %d after SIGTERM, want 0", p.id, code)
		}
		p.start(o.t)
	case "stop":
		p.signal(o.t, syscall.SIGTERM)
		p.wait(o.t)
	case "kill":
		p.kill(o.t)
	case "start":
		p.start(o.t)
	default:
		o.t.Fatalf("the test does not support systemctl %v", args)
	}
}
