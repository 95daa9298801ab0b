package e2e

import (
	"errors"
	"io/fs"
	"maps"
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
	"stockade/tests/harness/proctest"
)

// operationsPages lists the pages under docs whose commands run on a production cluster, in the order in
// which TestOperations runs them. Each page continues with the cluster that the previous one left.
var operationsPages = []string{
	"guides/deploy.md",      // creates the cluster
	"operations/scaling.md", // adds the routers that later pages restart
	"operations/shards.md",
	"operations/data-retention.md",
	"operations/recovery.md",
	"operations/troubleshooting.md",
	"guides/operate.md",
	"operations/backups.md",
	"operations/restore.md", // replaces the cluster with a restored one
	"operations/security.md",
}

var (
	// codeBlock matches a block that TestOperations runs, with its indentation and its language. Commands that the
	// test cannot run are in bash blocks.
	codeBlock = regexp.MustCompile("(?s)( *)```(sh|python)\n(.*?)```")
	// shellCommand matches a line, or a command together with its here-document.
	shellCommand = regexp.MustCompile(`.*<<'EOF'\n(?s:.*?)\nEOF|.+`)
	// lineContinuation matches a backslash at the end of a line, and the next line's indentation.
	lineContinuation = regexp.MustCompile(`\\\n *`)
)

// pageCommands returns the commands of a page's code blocks, without indentation and with continued lines joined.
// A Python block becomes one command.
func pageCommands(t *testing.T, path string) []string {
	t.Helper()
	var commands []string
	for _, block := range codeBlock.FindAllStringSubmatch(testfile.Read(t, path), -1) {
		indentation, language := block[1], block[2]
		text := strings.TrimSpace(strings.ReplaceAll(block[3], "\n"+indentation, "\n"))
		if !strings.HasPrefix(text, "# on ") {
			t.Errorf("%s: a code block must start with \"# on MACHINE\":\n%s", path, text)
		}
		if language == "python" {
			text = "PYTHONPATH=../../router/client/python python3 -B - <<'EOF'\n" + text + "\nEOF"
		}
		commands = append(commands, shellCommand.FindAllString(lineContinuation.ReplaceAllString(text, ""), -1)...)
	}
	return commands
}

// operationsCommands returns the commands of all operationsPages. It fails the test if that list omits
// an operations page that has code blocks, or names a page that has none.
func operationsCommands(t *testing.T) []string {
	t.Helper()
	const dir = "../../docs"
	names, err := fs.Glob(os.DirFS(dir), "operations/*.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if codeBlock.MatchString(testfile.Read(t, filepath.Join(dir, name))) && !slices.Contains(operationsPages, name) {
			t.Fatalf("%s has code blocks that no test runs: add the page to operationsPages", name)
		}
	}
	var commands []string
	for _, name := range operationsPages {
		lines := pageCommands(t, filepath.Join(dir, name))
		if len(lines) == 0 {
			t.Fatalf("%s is in operationsPages but has no code blocks", name)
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
	o := newOperator(t)
	o.storageURL = startObjectStorage(t, "shop-backups").URL
	// Older versions of rclone fail if this variable is set.
	o.env = slices.DeleteFunc(o.env, func(v string) bool { return strings.HasPrefix(v, "AWS_CA_BUNDLE=") })
	for _, line := range operationsCommands(t) {
		o.runLine(line)
	}
	if len(o.services) != 7 || o.commandsRun < 12 {
		t.Errorf("found %d services and %d other commands, want 7 and at least 12; have the pages changed?", len(o.services), o.commandsRun)
	}
	for _, p := range slices.AppendSeq(slices.Collect(maps.Values(o.services)), maps.Values(o.exporters)) {
		o.expectNoSlipWarning(p.ID, testfile.Read(t, filepath.Join(p.Dir, p.ID+".log")))
	}
	for _, p := range o.services {
		if !p.IsRunning() || p.ID == practiceSite.machine { // The node was removed, or is not part of the cluster.
			continue
		}
		await.Eventually(t, p.ID+" has reloaded the single gossip key", func() error {
			if !strings.Contains(p.LogTail(), "keys=1 ") {
				return errors.New(p.LogTail())
			}
			return nil
		})
	}
}

// readProfile makes a command start like a login shell on its machine.
const readProfile = "if [ -f /etc/profile.d/stockade.sh ]; then . /etc/profile.d/stockade.sh; fi\n"

// operator runs the commands from the operations pages.
type operator struct {
	t             *testing.T
	root          string   // replaces the root directory of the machines
	addressPrefix string   // replaces "10.0.0."
	storageURL    string   // replaces the address of the object storage
	env           []string // the environment of the operator's shell, which services do not inherit
	machine       string   // the machine on which commands run
	services      map[string]*proctest.Process
	exporters     map[string]*proctest.Process // by the name of their instance
	commandsRun   int
}

func newOperator(t *testing.T) *operator {
	return &operator{
		t:             t,
		root:          t.TempDir(),
		addressPrefix: clitest.RandomLoopbackPrefix(),
		env:           append(os.Environ(), "PATH="+filepath.Dir(proctest.CurrentBinary(t))+":"+os.Getenv("PATH")),
		services:      make(map[string]*proctest.Process),
		exporters:     make(map[string]*proctest.Process),
	}
}

func (o *operator) runLine(line string) {
	o.t.Helper()
	switch {
	case strings.HasPrefix(line, "# on "):
		o.machine = strings.TrimPrefix(line, "# on ")
	case line == "systemctl enable --now stockade@node":
		o.startService(o.localize("stockade node --config /etc/stockade/node.yaml --data-dir /var/lib/stockade"))
	case line == "systemctl enable --now stockade@router":
		o.startService(o.localize("stockade router --config /etc/stockade/router.yaml"))
	case strings.HasPrefix(line, "systemctl enable --now stockade-events@"):
		_, name, _ := strings.Cut(line, "@")
		o.startExporter(name, o.localize("/var/lib/stockade-events/"+name), "events --config /etc/stockade/events-"+name+".yaml")
	case strings.HasPrefix(line, "chown -R stockade "): // The services run as the test's user.
	case line == "systemctl start stockade-backup":
		o.runBackupService()
	case line == "systemctl daemon-reload": // runBackupService reads the unit's files on every run.
	case strings.HasPrefix(line, "systemctl "):
		o.systemctl(strings.Fields(line)[1:])
	default:
		o.commandsRun++
		out, err := o.runShell(line)
		if err != nil { // An operator would not retry either.
			o.t.Fatalf("the command %s failed: %v: %s", line, err, out)
		}
		if strings.Contains(out, "cannot confirm that router") {
			o.t.Errorf("the command %s did not reach all routers: %s", line, out)
		}
		o.expectNoSlipWarning(line, out)
	}
}

// slipWarning matches the warnings about a value that was probably not meant, a kept file and an old backup.
var slipWarning = regexp.MustCompile(`Warning: .*(ignoring a setting|kept-|hours ago).*`)

// expectNoSlipWarning checks that no guard against slips has objected to a correct procedure.
func (o *operator) expectNoSlipWarning(source, output string) {
	o.t.Helper()
	if warning := slipWarning.FindString(output); warning != "" {
		o.t.Errorf("%s printed %q, want no such warning", source, warning)
	}
}

// runShell runs a command in a login shell of the current machine.
func (o *operator) runShell(command string) (output string, err error) {
	cmd := exec.Command("sh", "-c", o.localize(readProfile+command))
	cmd.Env = o.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// localize replaces the addresses and paths in a command. The machines share all files except the settings of
// their process, the shell profile and the data.
func (o *operator) localize(command string) string {
	return strings.NewReplacer(
		"10.0.0.", o.addressPrefix,
		"https://s3.example.com", o.storageURL,
		"/etc/systemd", o.root+"/systemd",
		"/etc/stockade/node.yaml", filepath.Join(o.root, o.machine+".yaml"),
		"/etc/stockade/router.yaml", filepath.Join(o.root, o.machine+".yaml"),
		"/etc/profile.d/stockade.sh", filepath.Join(o.root, o.machine+".sh"),
		"/etc/stockade", o.root+"/etc",
		"/var/backups", o.root,
		"/var/lib/stockade", filepath.Join(o.root, "data", o.machine),
	).Replace(command)
}

// startService runs a node or router in the background, as the service of the current machine.
func (o *operator) startService(command string) {
	o.t.Helper()
	p := &proctest.Process{ID: o.machine, Dir: filepath.Join(o.root, "at", o.machine), Args: strings.Fields(command)[1:]}
	p.StartWithCleanup(o.t)
	o.services[o.machine] = p
}

// startExporter runs an exporter in the background. Like systemd, it first creates the exporter's directory.
func (o *operator) startExporter(name, dir, args string) {
	o.t.Helper()
	command := append([]string{proctest.CurrentBinary(o.t)}, strings.Fields(o.localize(args))...)
	p := &proctest.Process{ID: name, Dir: dir, Command: command}
	p.StartWithCleanup(o.t)
	o.exporters[name] = p
}

// runBackupService runs the commands of the supplied backup unit, and of the file that the manual adds to it. Like systemd,
// it first creates the state directory. The directory also gets the remains of an interrupted backup.
func (o *operator) runBackupService() {
	o.t.Helper()
	unit := o.localize(testfile.Read(o.t, "../../deploy/systemd/stockade-backup.service"))
	addition, err := os.ReadFile(o.localize("/etc/systemd/system/stockade-backup.service.d/upload.conf"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.t.Fatal(err)
	}
	dir := o.localize("/var/lib/stockade-backups")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		o.t.Fatal(err)
	}
	env := slices.Clone(o.env)
	for line := range strings.Lines(unit + string(addition)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "EnvironmentFile":
			env = append(env, strings.Fields(testfile.Read(o.t, value))...)
		case "ExecStart", "ExecStartPost":
			if err := os.WriteFile(filepath.Join(dir, "stockade-unfinished-1.part"), []byte("STKDBACK"), 0o600); err != nil {
				o.t.Fatal(err)
			}
			args := strings.Fields(strings.Replace(value, "/usr/local/bin/stockade", proctest.CurrentBinary(o.t), 1))
			cmd := exec.Command(args[0], args[1:]...)
			cmd.Env = env
			out, err := cmd.CombinedOutput()
			if err != nil {
				o.t.Fatalf("the backup service's command %s failed: %v: %s", value, err, out)
			}
			o.expectNoSlipWarning(value, string(out))
		}
	}
}

func (o *operator) systemctl(args []string) {
	o.t.Helper()
	p := o.services[o.machine]
	switch args[0] {
	case "restart":
		p.Signal(o.t, syscall.SIGTERM)
		if code := p.Wait(o.t); code != 0 {
			o.t.Errorf("%s exited with code %d after SIGTERM, want 0", p.ID, code)
		}
		p.Start(o.t)
	case "stop":
		p.Signal(o.t, syscall.SIGTERM)
		p.Wait(o.t)
	case "kill":
		p.Kill(o.t)
	case "start":
		p.Start(o.t)
	default:
		o.t.Fatalf("the test does not support systemctl %v", args)
	}
}
