package cli

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/inspect"
	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/shard"
	"stockade/shard/storage/snapshots"
	"stockade/tests/harness/apitest"
)

// TestInspect inspects a data directory while the node runs, after it has stopped, and with one bit flipped in each
// kind of file. Inspecting must not change any file.
func TestInspect(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir, "--nodes", "1", "--shards", "1")...)
	for _, key := range []string{"a", "b", "c"} {
		apitest.ReserveOne(t, r.addrs.HTTP, "demo", key)
	}
	data := filepath.Join(dir, "n1")
	segment := filepath.Join(data, "journal", "000001.log")
	if out := runCLI(t, "inspect", data); out.ExitCode != exitOK || !strings.Contains(out.Stdout, "the write-ahead log was not read") {
		t.Errorf("inspecting a running node returned %+v, want success without reading the log", out)
	}
	runCLI(t, "inspect", segment).ExpectCodeAndStderr(t, exitError, "while the node is running: stop the node")
	r.stop(t, exitOK)
	snapshot := takeSnapshot(t, data, r.addrs.Peer)

	before := readTree(t, dir)
	x := runInspect(t, exitOK, data)
	if x.Node.ID != "n1" || x.Node.Cluster.Members[0] != "n1="+r.addrs.Peer || len(x.Shards) != 1 || x.Shards[0].LastIndex < 3 || x.Shards[0].LastTerm < 2 ||
		len(x.Segments) != 1 || x.Segments[0].Unused || len(x.Snapshots) == 0 || x.Snapshots[0].Path != snapshot || x.Snapshots[0].LastLogIndex == 0 {
		t.Errorf("inspecting the data directory returned %+v, want node n1 with one shard, one segment and the snapshot", x)
	}
	reserves := 0
	for _, e := range runInspect(t, exitOK, segment, "--entries").LogEntries {
		reserves += e.CommandCountsByKind["Reserve"]
	}
	if reserves != 3 {
		t.Errorf("%d reservations are in the log, want 3", reserves)
	}
	if x := runInspect(t, exitOK, snapshot, "--skus"); len(x.SKUs) != 1 || x.SKUs[0] != (inspect.SKU{SKU: "demo", Available: 997, Reserved: 3}) {
		t.Errorf("the snapshot has the SKUs %+v, want demo with 997 available and 3 reserved", x.SKUs)
	}
	out := runCLI(t, "inspect", data)
	out.ExpectCodeAndStderr(t, exitOK)
	for _, want := range []string{"node              n1 (", "\nSHARD  TERM  VOTE ", "\nSHARD  SNAPSHOT UP TO ", "\nSEGMENT "} {
		if !strings.Contains(out.Stdout, want) {
			t.Errorf("the output does not contain %q: %s", want, out.Stdout)
		}
	}
	for path, at := range map[string]int{segment: 100, snapshot: 200, filepath.Join(filepath.Dir(snapshot), "meta.json"): 20} {
		flipBit(t, path, at)
		for _, target := range []string{data, path} {
			if filepath.Ext(target) == ".json" {
				continue
			}
			x := runInspect(t, exitError, target)
			if len(x.Damage) != 1 || !strings.HasPrefix(x.Damage[0], path) || !strings.Contains(x.Damage[0], "To repair the") {
				t.Errorf("%s is corrupt, and inspecting %s reports %q, want one report with that path and advice", path, target, x.Damage)
			}
		}
		flipBit(t, path, at)
	}
	for path, content := range readTree(t, dir) {
		if before[path] != content {
			t.Errorf("inspecting modified %s", path)
		}
	}
	runCLI(t, "inspect", dir).ExpectCodeAndStderr(t, exitError, "node.json")
}

// runInspect runs "stockade inspect --json", checks its exit code and returns the decoded output.
func runInspect(t *testing.T, code int, args ...string) (x inspect.Contents) {
	t.Helper()
	r := runCLI(t, append([]string{"inspect", "--json"}, args...)...)
	if err := json.Unmarshal([]byte(r.Stdout), &x); err != nil || r.ExitCode != code {
		t.Fatalf("inspect %v: exit code %d, %v, %s", args, r.ExitCode, err, r.Stderr)
	}
	return x
}

// takeSnapshot runs the node of a single-node, single-shard cluster until the shard has a snapshot. It returns the
// path of the newest snapshot.
func takeSnapshot(t *testing.T, data, peer string) string {
	t.Helper()
	cfg := shard.DefaultConfig()
	cfg.NodeID, cfg.DataDir, cfg.Listen, cfg.Shards = "n1", data, peer, 1
	cfg.Storage.Snapshots.Entries, cfg.Storage.Snapshots.CheckInterval = 1, 20*time.Millisecond
	cfg.Logger = slog.New(slog.DiscardHandler)
	node, err := shard.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var found []snapshots.Info
	await.Eventually(t, "the shard has a snapshot", func() error {
		found, err = snapshots.Find(filepath.Join(data, "shards", "0000"))
		if err == nil && len(found) == 0 {
			err = errors.New("there is none")
		}
		return err
	})
	if err := node.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	found, err = snapshots.Find(filepath.Join(data, "shards", "0000"))
	if err != nil || len(found) == 0 {
		t.Fatalf("found no snapshot after closing the node: %v", err)
	}
	return found[0].StatePath
}

func flipBit(t *testing.T, path string, at int) {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	content[at] ^= 1
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := make(map[string]string)
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
