package cli

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
)

// commandRow describes how TestCommonFlags runs a command, and which of its rules apply.
type commandRow struct {
	node  *httptest.Server // It replaces the default node.
	args  []string
	setUp func(*testing.T) []string // Returns the arguments for one run, instead of args.

	changesCluster   bool
	runsUntilStopped bool
	resetsPolicy     bool // The help says that an empty policy flag resets its setting.

	// Each flag or argument that names a file is in one of these three fields.
	reads      []string
	overwrites []string // The command replaces the file, as cp does, unless that is a backup.
	protects   map[string]outputArgs

	promptArgs []string // The arguments that cause a prompt, if args do not.
	needsYes   bool     // The command fails without a terminal and without --yes.
}

// outputArgs prepares a command that writes a file. It returns the arguments that the file's path must follow.
type outputArgs func(*testing.T) []string

// commandRows returns a row for every command, by its path without the program's name.
func commandRows(t *testing.T) map[string]commandRow {
	t.Helper()
	certsDir := filepath.Join(t.TempDir(), "certs")
	runCLI(t, "certs", "create", certsDir, "a=127.0.0.1").ExpectCodeAndStderr(t, exitOK)
	restoredNode, reenterArgs := serveRestoredCluster(t)
	backupNode := serveBackup(t, emptyBackup(t, thisCluster), false)
	words := strings.Fields
	fixed := func(args ...string) outputArgs { return func(*testing.T) []string { return args } }
	reading := func(args string) commandRow { return commandRow{args: words(args)} }
	changing := func(args string) commandRow { return commandRow{args: words(args), changesCluster: true} }
	exporting := commandRow{args: []string{filepath.Join(t.TempDir(), "export.xlsx")}, overwrites: words("FILE")}
	keyFile := words("--gossip-key-file")
	return map[string]commandRow{
		"backup": {args: words("-"), protects: map[string]outputArgs{
			"PLACE": fixed("--ops-url", backupNode),
			"--to":  fixed("--ops-url", backupNode, "--to"),
		}},
		"backup verify":               {reads: words("FILE|DIR")},
		"bench":                       {changesCluster: true, overwrites: words("--html --csv")},
		"bench check":                 {reads: words("--slo")},
		"bench list":                  {},
		"buyer erase":                 changing("ann"),
		"certs add-authority":         {},
		"certs create":                {},
		"certs remove-authority":      {args: []string{certsDir}},
		"cluster add":                 {},
		"cluster advance-time":        {changesCluster: true, needsYes: true},
		"cluster drain":               changing("a"),
		"cluster handoff":             changing("0"),
		"cluster keys add":            {reads: keyFile},
		"cluster keys list":           {reads: keyFile},
		"cluster keys remove":         {setUp: createRemovableGossipKey, reads: keyFile},
		"cluster keys use":            {reads: keyFile},
		"cluster postpone-upgrade":    changing("7d"),
		"cluster recover":             {reads: words("--last-backup"), protects: map[string]outputArgs{"--to": recoverArgs}},
		"cluster remove":              changing("a"),
		"cluster replace":             changing("a"),
		"cluster resume-sales":        changing(""),
		"cluster set":                 {args: words("returns-for 90d"), changesCluster: true, promptArgs: words("returns-for 1d")},
		"cluster split":               changing("--to 2"),
		"cluster status":              {},
		"cluster stop-sales":          changing(""),
		"cluster undrain":             changing("a"),
		"cluster upgrade":             changing(""),
		"completion bash":             {},
		"completion fish":             {},
		"completion powershell":       {},
		"completion zsh":              {},
		"config print":                {},
		"dev":                         {},
		"doctor":                      {},
		"events":                      {runsUntilStopped: true},
		"events resend":               {},
		"explain":                     {},
		"health":                      {},
		"help":                        {},
		"inspect":                     {reads: words("PATH")},
		"node":                        {},
		"reenter":                     {args: reenterArgs, node: restoredNode, changesCluster: true, reads: words("FILE"), overwrites: words("--ids")},
		"report audit-log":            exporting,
		"report sales":                exporting,
		"reservation cancel-shipment": changing("r-1 --all --happened-at now"),
		"reservation find":            reading("--buyer ann"),
		"reservation get":             reading("r-1"),
		"reservation return":          changing("r-1 --all"),
		"reservation ship":            changing("r-1 --all"),
		"restore":                     {args: []string{testfile.Write(t, "backup", "content")}, changesCluster: true, reads: words("FILE")},
		"router":                      {},
		"sku adjust":                  changing("mug --delta 1 --reason found"),
		"sku audit":                   reading("mug"),
		"sku availability":            reading("mug"),
		"sku bulk":                    {args: words("mug --delete"), changesCluster: true, resetsPolicy: true},
		"sku buyer":                   changing("mug ann --reset"),
		"sku changes":                 reading("mug"),
		"sku clear-waitlist":          changing("mug"),
		"sku count":                   changing("mug 7 --booked 7"),
		"sku delete":                  changing("mug"),
		"sku export":                  exporting,
		"sku get":                     reading("mug"),
		"sku history":                 reading("mug"),
		"sku import":                  {args: []string{testfile.Write(t, "stock.csv", "sku,on_hand\nmug,7\n")}, changesCluster: true, reads: words("FILE")},
		"sku list":                    {},
		"sku move":                    changing("mug 1 --to-sku cup"),
		"sku pause":                   changing("mug"),
		"sku preorders":               reading("mug"),
		"sku put":                     changing("mug --on-hand 7"),
		"sku reset-buyers":            changing("mug"),
		"sku restock":                 changing("mug 7"),
		"sku resume":                  changing("mug"),
		"sku set":                     {args: words("mug --max-per-buyer 2"), changesCluster: true, resetsPolicy: true},
		"sku ship":                    changing("mug --sold-before now"),
		"sku undo":                    {args: words("job"), changesCluster: true},
		"support":                     {setUp: supportArgs, protects: map[string]outputArgs{"--to": fixed("--ops-url", backupNode, "--to")}},
		"token change":                changing("shop --new-secret"),
		"token create":                {args: words("new --role sell"), changesCluster: true, reads: words("--from-file")},
		"token list":                  {},
		"token revoke":                changing("shop"),
		"top":                         {runsUntilStopped: true},
		"version":                     {},
	}
}

// argsForRun returns the arguments for one run of the command.
func (row *commandRow) argsForRun(t *testing.T) []string {
	t.Helper()
	if row.setUp != nil {
		return row.setUp(t)
	}
	return row.args
}

// createRemovableGossipKey creates a file with two keys, and returns the arguments that select the second key.
func createRemovableGossipKey(t *testing.T) []string {
	t.Helper()
	fileFlag := "--gossip-key-file=" + filepath.Join(t.TempDir(), "keys")
	runCLI(t, "cluster", "keys", "add", fileFlag).ExpectCodeAndStderr(t, exitOK)
	names := strings.Fields(runCLI(t, "cluster", "keys", "add", fileFlag).Stdout)
	return []string{names[len(names)-1], fileFlag}
}

func supportArgs(t *testing.T) []string {
	return []string{"--to", filepath.Join(t.TempDir(), "support.zip")}
}

func recoverArgs(t *testing.T) []string {
	return []string{createStoppedNode(t), "--give-up", "--to"}
}

// createStoppedNode returns the data directory of a cluster's only node.
func createStoppedNode(t *testing.T) string {
	t.Helper()
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--data-dir", dir)...).stop(t, exitOK)
	return filepath.Join(dir, "n1")
}
