package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/commands/backupcmd"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/tests/harness/datadirtest"
)

const thisCluster, lostCluster = "0123456789abcdef", "fedcba9876543210"

// contentsOf returns the content of each file in dir, by its name.
func contentsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	contents := make(map[string]string)
	for _, name := range fileNamesIn(t, dir) {
		contents[name] = testfile.Read(t, filepath.Join(dir, name))
	}
	return contents
}

// TestBackupLooksBeforeItReplaces also checks that a kept file does not match stockade-*.backup.
func TestBackupLooksBeforeItReplaces(t *testing.T) {
	const name = "stockade-nightly.backup"
	taken := string(emptyBackup(t, thisCluster))
	node := serveBackup(t, []byte(taken), false)
	older := emptyBackupWithHeader(t, raftfsm.BackupHeader{ClusterID: thisCluster, ProgramVersion: "older"})
	for situation, test := range map[string]struct{ existing, wantKept string }{
		"empty file":      {"", ""},
		"same cluster":    {string(older), ""},
		"another cluster": {string(emptyBackup(t, lostCluster)), "kept-fedcba98-" + name},
		"other content":   {"encrypted", "kept-" + name},
	} {
		t.Run(situation, func(t *testing.T) {
			path := testfile.Write(t, name, test.existing)
			want := map[string]string{name: test.existing}
			runCLI(t, "backup", path, "--ops-url", serveBackup(t, []byte(taken[:len(taken)-1]), false)).ExpectCodeAndStderr(t, exitError)
			if got := contentsOf(t, filepath.Dir(path)); !maps.Equal(got, want) {
				t.Errorf("a failed backup left %q, want %q", got, want)
			}
			want[name] = taken
			if test.wantKept != "" {
				want[test.wantKept] = test.existing
			}
			r := runCLI(t, "backup", path, "--ops-url", node)
			if r.ExitCode != exitOK || (r.Stderr == "") != (test.wantKept == "") {
				t.Errorf("backup returned %+v, want success, and a warning only for a kept file", r)
			}
			runCLI(t, "backup", path, "--ops-url", node).ExpectCodeAndStderr(t, exitOK)
			if got := contentsOf(t, filepath.Dir(path)); !maps.Equal(got, want) {
				t.Errorf("two backups left %q, want %q", got, want)
			}
		})
	}
}

func TestBackupKeepsTheTargetOfALink(t *testing.T) {
	lost, taken := emptyBackup(t, lostCluster), emptyBackup(t, thisCluster)
	file := testfile.Write(t, "a.backup", string(lost))
	link := filepath.Join(t.TempDir(), "latest")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	runCLI(t, "backup", link, "--ops-url", serveBackup(t, taken, false))
	want := map[string]string{"a.backup": string(taken), "kept-fedcba98-a.backup": string(lost)}
	if got := contentsOf(t, filepath.Dir(file)); !maps.Equal(got, want) || testfile.Read(t, link) != string(taken) {
		t.Errorf("the backup left %q, want %q and a working link", got, want)
	}
}

// TestBackupRejectsEveryFileOfANode uses a real data directory, so that it notices a new kind of file.
func TestBackupRejectsEveryFileOfANode(t *testing.T) {
	dataDir := createStoppedNode(t)
	node := serveBackup(t, emptyBackup(t, thisCluster), false)
	t.Chdir(dataDir)
	checked := 0
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			checked++
			runCLI(t, "backup", path, "--ops-url", node).ExpectCodeAndStderr(t, exitError, "belongs to the node")
		}
		return err
	})
	if err != nil || checked < 5 {
		t.Errorf("checked %d files with the error %v, want at least 5", checked, err)
	}
	for range 2 {
		runCLI(t, "backup", "rescue.backup", "--ops-url", node).ExpectCodeAndStderr(t, exitOK)
	}
}

func TestBackupAsksNoNodeIfItCannotSave(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the command requested %s, which the node would count as a backup", r.URL)
	}))
	defer node.Close()
	path := filepath.Join(t.TempDir(), "unmounted", "stockade.backup")
	runCLI(t, "backup", path, "--ops-url", node.URL).ExpectCodeAndStderr(t, exitError, "unmounted does not exist")
}

func TestVerifyFailsIfTheNewestBackupIsOld(t *testing.T) {
	dir := t.TempDir()
	add := func(clusterID string, age time.Duration) string {
		header := raftfsm.BackupHeader{ClusterID: clusterID, TakenAt: time.Now().Add(-age).UTC()}
		path := filepath.Join(dir, "stockade-"+header.TakenAt.Format("20060102T150405Z")+"-"+clusterID[:8]+".backup")
		if err := os.WriteFile(path, restorableBackup(t, header), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	old := add(lostCluster, 4*time.Hour)
	runCLI(t, "backup", "verify", dir).ExpectCodeAndStderr(t, exitError, "more than 3h ago", "--max-age")
	runCLI(t, "backup", "verify", dir, "--max-age", "36500d").ExpectCodeAndStderr(t, exitOK)
	runCLI(t, "backup", "verify", old, "--max-age", "1h").ExpectCodeAndStderr(t, exitError, "more than 1h ago")
	runCLI(t, "backup", "verify", old).ExpectCodeAndStderr(t, exitOK)
	add(thisCluster, time.Hour)
	runCLI(t, "backup", "verify", dir).ExpectCodeAndStderr(t, exitOK)
}

// restorableBackup returns a backup that passes verification, with the cluster ID and the time of header.
func restorableBackup(t *testing.T, header raftfsm.BackupHeader) []byte {
	t.Helper()
	fixture := testfile.Read(t, fmt.Sprintf("../../raftfsm/testdata/backup-v%d.bin", format.Newest))
	source, err := raftfsm.NewBackupReader(strings.NewReader(fixture))
	if err != nil {
		t.Fatal(err)
	}
	source.Header.ClusterID = header.ClusterID
	source.Header.TakenAt = header.TakenAt
	var backup bytes.Buffer
	w, err := raftfsm.NewBackupWriter(&backup, source.Header)
	if err != nil {
		t.Fatal(err)
	}
	for range source.Header.Shards {
		err = errors.Join(err, w.WriteShard(source.NextShard()))
	}
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return backup.Bytes()
}

// TestSecondRecoveryKeepsTheFirst checks that the kept backup has all of its lists, under names that reenter accepts.
func TestSecondRecoveryKeepsTheFirst(t *testing.T) {
	dataDir, out := createStoppedNode(t), t.TempDir()
	path := filepath.Join(out, "recovered.backup")
	recoverTo := func() (stderr string) {
		return runCLI(t, "cluster", "recover", dataDir, "--to", path, "--give-up").Stderr
	}
	expectKept := func(stderr string, earlier map[string]string, prefix string) {
		t.Helper()
		prefix = regexp.MustCompile(prefix + "([0-9a-f]{8}-)?").FindString(stderr) // The hash of any listed changes follows the ID.
		now := contentsOf(t, out)
		for name, content := range earlier {
			if kept, exists := now[prefix+name]; !strings.HasPrefix(name, "kept-") && (!exists || kept != content) {
				t.Errorf("the directory has %q, want %s to be kept as %s", slices.Sorted(maps.Keys(now)), name, prefix+name)
			}
		}
		if !strings.Contains(stderr, prefix+"recovered.backup") || !strings.Contains(stderr, "stockade reenter") {
			t.Errorf("the recovery printed %q, want it to name the kept file for reenter", stderr)
		}
	}
	keptPrefix := func() string { return fmt.Sprintf("kept-%d-", backupcmd.ReadHeader(path).BackupID) }

	if stderr := recoverTo(); stderr != "" {
		t.Fatalf("the first recovery printed %q, want no warning", stderr)
	}
	first, prefix := contentsOf(t, out), keptPrefix()
	runCLI(t, "cluster", "recover", dataDir, "--to", path).ExpectCodeAndStderr(t, exitError, "canceled")
	if got := contentsOf(t, out); !maps.Equal(got, first) {
		t.Errorf("a canceled recovery left %q, want no change", slices.Sorted(maps.Keys(got)))
	}
	expectKept(recoverTo(), first, prefix)

	// Without this replica, the command writes only the list of orders.
	second, prefix := contentsOf(t, out), keptPrefix()
	datadirtest.RemoveReplica(t, dataDir, 0)
	expectKept(recoverTo(), second, prefix)
	if _, err := os.Stat(path); err == nil {
		t.Errorf("%s exists, want no backup beside a list that does not belong to it", path)
	}
}

// TestRecoveriesKeepEveryList has lists without a backup of their own, which no backup ID distinguishes.
func TestRecoveriesKeepEveryList(t *testing.T) {
	dataDir, out := createStoppedNode(t), t.TempDir()
	path := filepath.Join(out, "recovered.backup")
	lists := []string{"the orders of n1", "the orders of n2"}
	for _, list := range lists {
		for name := range contentsOf(t, out) {
			if !strings.HasPrefix(name, "kept-") {
				_ = os.Remove(filepath.Join(out, name)) // A file that remains would fail the test.
			}
		}
		if err := os.WriteFile(path+".orders.jsonl", []byte(list), 0o600); err != nil {
			t.Fatal(err)
		}
		runCLI(t, "cluster", "recover", dataDir, "--to", path, "--give-up")
	}
	contents := slices.Collect(maps.Values(contentsOf(t, out)))
	if !slices.Contains(contents, lists[0]) || !slices.Contains(contents, lists[1]) {
		t.Errorf("the directory has %q, want both earlier lists to be kept", fileNamesIn(t, out))
	}
}
