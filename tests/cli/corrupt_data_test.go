package cli

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"stockade/cmd/stockade/inspect"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/recovery"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/apitest"
)

// fileDamages return the damaged content of a file.
var fileDamages = map[string]func(content string) string{
	"emptied":               func(string) string { return "" },
	"truncated":             func(content string) string { return content[:middleOf(content)] },
	"truncated to one page": func(content string) string { return content[:min(len(content), os.Getpagesize()+1)] },
	"garbled":               func(content string) string { return strings.Repeat("?", len(content)) },
	"garbled in the middle": func(content string) string {
		damaged := []byte(content)
		copy(damaged[middleOf(content):], "????????")
		return string(damaged)
	},
}

// middleOf returns an offset in the middle of a file, without the preallocated zeros at its end. The offset is odd, so that it
// is inside a frame of the log.
func middleOf(content string) int {
	return min(len(strings.TrimRight(content, "\x00"))/2|1, len(content))
}

// soldStock is the stock in the directory of createUsedDataDir.
var soldStock = inspect.SKU{SKU: "mug", Available: 7, Reserved: 3}

// TestEveryCorruptFileIsRepairedOrReported damages each file of a single node. The node must either start with all of its
// stock, or exit with the code for corrupt data. Its advice must then save the stock, unless the log itself is damaged.
func TestEveryCorruptFileIsRepairedOrReported(t *testing.T) {
	suite.Require(t, suite.Full)
	files := readTree(t, createUsedDataDir(t))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for kind, damage := range fileDamages {
			if damage(files[name]) == files[name] {
				continue // The file is too short for this damage.
			}
			t.Run(name+" "+kind, func(t *testing.T) {
				t.Parallel()
				damaged := maps.Clone(files)
				damaged[name] = damage(files[name])
				dir := writeTree(t, damaged)
				result := runNodeUntilReady(t, dir, func(addrs addresses) { expectSoldStock(t, addrs) })
				if result.ExitCode == exitOK {
					return
				}
				if result.ExitCode != exitNeedsRepair || !strings.Contains(result.Stderr, `"stockade cluster recover"`) {
					t.Fatalf("the node exited with code %d, want %d and advice for a single node: %s", result.ExitCode, exitNeedsRepair, result.Stderr)
				}
				after := readTree(t, dir)
				for path, content := range damaged {
					if after[path] != content && path != "lock" && path != clusterconfig.FaultFile {
						t.Errorf("the failed start has modified %s", path)
					}
				}
				if filepath.Ext(name) != ".log" {
					expectRecoveryOfSoldStock(t, dir)
				}
			})
		}
	}
}

// TestLostIdentityFilesNeedRepair uses "stockade dev", which has the same exit codes as a node.
func TestLostIdentityFilesNeedRepair(t *testing.T) {
	suite.Require(t, suite.Slow)
	devArgs := func(dir string) []string {
		return clitest.WithFreePortFlags("dev", "--data-dir", dir, "--nodes", "1", "--shards", "1")
	}
	own, other := t.TempDir(), t.TempDir()
	for _, dir := range []string{own, other} {
		startCLI(t, devArgs(dir)...).stop(t, exitOK)
	}
	expectNeedsRepair := func(files map[string]string, problem string) {
		t.Helper()
		if r := runCLI(t, devArgs(writeTree(t, files))...); r.ExitCode != exitNeedsRepair || !strings.Contains(r.Stderr, problem) {
			t.Errorf("dev returned %+v, want code %d and %q", r, exitNeedsRepair, problem)
		}
	}
	for _, name := range []string{"n1/node.json", "n1/cluster.json"} {
		files := readTree(t, own)
		delete(files, name)
		expectNeedsRepair(files, name+" is missing")
	}
	files := readTree(t, own)
	files["n1/cluster.json"] = readTree(t, other)["n1/cluster.json"]
	expectNeedsRepair(files, "cluster.json is from cluster")
}

// TestRecoveryIgnoresAForeignIdentityFile checks that the backup never gets the ID and the secret of another cluster.
func TestRecoveryIgnoresAForeignIdentityFile(t *testing.T) {
	suite.Require(t, suite.Slow)
	ownDir := createUsedDataDir(t)
	own, other := readTree(t, ownDir), readTree(t, createUsedDataDir(t))
	info, _, err := clusterconfig.Inspect(ownDir)
	if err != nil {
		t.Fatal(err)
	}
	withoutSnapshots := maps.Clone(own)
	maps.DeleteFunc(withoutSnapshots, func(name, _ string) bool { return strings.Contains(name, "/snapshots/") })
	for foreign, remaining := range map[string]string{"cluster.json": "node.json", "node.json": "cluster.json"} {
		for _, files := range []map[string]string{maps.Clone(own), maps.Clone(withoutSnapshots)} {
			files[foreign] = other[foreign]
			dir := writeTree(t, files)
			expectRecoveryOfSoldStock(t, dir)
			found, err := recovery.Recover([]string{dir}, "")
			if err != nil {
				t.Fatal(err)
			}
			if found.Header.ClusterID != info.Cluster.ID || !strings.Contains(fmt.Sprint(found.Damage), foreign) {
				t.Errorf("the backup is of cluster %s with the damage %v, want %s and a foreign %s",
					found.Header.ClusterID, found.Damage, info.Cluster.ID, foreign)
			}

			delete(files, remaining)
			if _, err := recovery.Recover([]string{writeTree(t, files)}, ""); err == nil || !strings.Contains(err.Error(), "original") {
				t.Errorf("Recover with only a foreign %s returned %v, want the advice to put the original back", foreign, err)
			}
		}
	}
}

// createUsedDataDir returns the data directory of a stopped single node, with a snapshot, later log entries and the status files.
func createUsedDataDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	args := clitest.WithFreePortFlags("node", "--data-dir", dir, "--id", "n1", "--shards", "1", "--initial-cluster", "n1=127.0.0.1:1")
	node := startCLI(t, args...)
	apitest.MustCall(t, http.StatusCreated, http.MethodPut, node.addrs.Ops, "/v1/skus/mug", "", map[string]any{"on_hand": 10})
	apitest.ReserveOne(t, node.addrs.HTTP, "mug", "before-the-snapshot")
	node.stop(t, exitOK)
	takeSnapshot(t, dir, node.addrs.Peer)

	node = startCLI(t, args...)
	admin := "--ops-url=http://" + node.addrs.Ops
	runCLI(t, "backup", filepath.Join(t.TempDir(), "old.backup"), admin).ExpectCodeAndStderr(t, exitOK)
	apitest.ReserveOne(t, node.addrs.HTTP, "mug", "after-the-snapshot")
	apitest.ReserveOne(t, node.addrs.HTTP, "mug", "last")
	node.stop(t, exitOK)
	if err := clusterconfig.SaveFault(dir, &shardrpc.Fault{Reason: "an earlier fault", IsStorageFault: true}); err != nil {
		t.Fatal(err)
	}
	return dir
}

// writeTree writes the result of readTree to a new directory.
func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// runNodeUntilReady runs a node until it fails, or until it is ready and whenReady has returned.
func runNodeUntilReady(t *testing.T, dir string, whenReady func(addresses)) clitest.Result {
	t.Helper()
	addrFile := filepath.Join(t.TempDir(), "addrs.json")
	args := clitest.WithFreePortFlags("node", "--data-dir", dir, "--addr-file", addrFile)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var output clitest.SyncBuffer
	code := make(chan int, 1)
	go func() { code <- run(ctx, args, &output, &output) }()
	var addrs addresses
	await.Eventually(t, "the node is ready or has exited", func() error {
		if len(code) > 0 {
			return nil
		}
		text, err := os.ReadFile(addrFile)
		if err != nil {
			return fmt.Errorf("%w: %s", err, &output)
		}
		return json.Unmarshal(text, &addrs)
	})
	if addrs.Ops != "" {
		whenReady(addrs)
	}
	stop()
	return clitest.Result{ExitCode: <-code, Stderr: output.String()}
}

func expectSoldStock(t *testing.T, addrs addresses) {
	t.Helper()
	var sku api.SKU
	apitest.MustCall(t, http.StatusOK, http.MethodGet, addrs.Ops, "/v1/skus/mug?consistency=strong", "", nil).Decode(t, &sku)
	if sku.Available != soldStock.Available || sku.Reserved != soldStock.Reserved {
		t.Errorf("the node started with %d available and %d reserved units, want %+v", sku.Available, sku.Reserved, soldStock)
	}
}

func expectRecoveryOfSoldStock(t *testing.T, dir string) {
	t.Helper()
	backup := filepath.Join(t.TempDir(), "recovered.backup")
	runCLI(t, "cluster", "recover", dir, "--to", backup, "--give-up").ExpectCodeAndStderr(t, exitOK)
	if got := runInspect(t, exitOK, backup, "--skus").SKUs; !slices.Equal(got, []inspect.SKU{soldStock}) {
		t.Errorf("the recovered backup has the stock %+v, want %+v", got, soldStock)
	}
}

// TestOtherFilesAreNotCalledCorruptBackups passes files that are not backups to every command that reads a backup.
func TestOtherFilesAreNotCalledCorruptBackups(t *testing.T) {
	suite.Require(t, suite.Slow)
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	packer.Write(emptyBackup(t, thisCluster))
	packer.Close()
	stopped := t.TempDir()
	startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", stopped, "--nodes", "1", "--shards", "1")...).stop(t, exitOK)
	node := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1", "--shards", "1", "--seed", "none")...)
	admin := "--ops-url=http://" + node.addrs.Ops
	restoredNode, _ := serveRestoredCluster(t)
	events := testfile.Write(t, "events.jsonl", "")
	for _, file := range []struct {
		path, advice string
		code         int
	}{
		{testfile.Write(t, "shop.backup.gz", packed.String()), "compressed", exitError},
		{testfile.Write(t, "stock.csv", "sku,on_hand\nmug,5\n"), "not a backup", exitError},
		{testfile.Write(t, "empty.backup", ""), "not a backup", exitError},
		{"-", "save the backup as a file", exitUsage},
	} {
		for _, args := range [][]string{
			{"backup", "verify", file.path},
			{"inspect", file.path},
			{"restore", file.path, "--yes", admin},
			{"reenter", file.path, events, "--yes", "--ops-url", restoredNode.URL},
			{"cluster", "recover", filepath.Join(stopped, "n1"), "--to", filepath.Join(t.TempDir(), "new"), "--last-backup", file.path},
		} {
			r := runCLI(t, args...)
			if r.ExitCode != file.code || !strings.Contains(r.Stderr, file.advice) || strings.Contains(r.Stdout+r.Stderr, "corrupt") {
				t.Errorf("%v returned %+v, want code %d and %q, and no claim of corruption", args, r, file.code, file.advice)
			}
		}
	}
}
