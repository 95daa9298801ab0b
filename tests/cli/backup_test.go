package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/cmd/stockade/cli"
	"stockade/cmd/stockade/inspect"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// emptyBackup returns a backup of a cluster that has no data.
func emptyBackup(t *testing.T, clusterID string) []byte {
	t.Helper()
	return emptyBackupWithHeader(t, raftfsm.BackupHeader{ClusterID: clusterID})
}

// emptyBackupWithHeader is like emptyBackup, and adds the required fields to header.
func emptyBackupWithHeader(t *testing.T, header raftfsm.BackupHeader) []byte {
	t.Helper()
	var b bytes.Buffer
	one := []uint64{0}
	header.Format = format.Newest
	header.BackupID = 1
	header.HashSecret = make([]byte, 16)
	header.Shards = []raftfsm.ShardBackupInfo{{Vector: allocator.TransferVector{LastSentSeq: one, LastAckedSeq: one, LastReceivedSeq: one}}}
	w, err := raftfsm.NewBackupWriter(&b, header)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// serveBackup starts a fake node that responds with body, and returns its URL. If abort is true, the node then
// breaks the connection.
func serveBackup(t *testing.T, body []byte, abort bool) string {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost { // This is the acknowledgment.
			w.WriteHeader(http.StatusNoContent)
			return
		}
		_, _ = w.Write(body)
		_ = http.NewResponseController(w).Flush()
		if abort {
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(node.Close)
	return node.URL
}

// TestBackupKeepDeletesOnlyOwnBackups checks that --keep counts and deletes only the backups that "stockade backup"
// took of this cluster, and that it keeps the backup that was just saved.
func TestBackupKeepDeletesOnlyOwnBackups(t *testing.T) {
	const mine, other = "0123456789abcdef", "fedcba9876543210"
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"stockade-before-upgrade.backup":            nil, // sorts after all timestamps
		"stockade-20200101T000000Z.backup":          nil, // of an unknown cluster
		"stockade-20200102T000000Z.backup":          emptyBackup(t, other),
		"stockade-20200103T000000Z-fedcba98.backup": emptyBackup(t, other),
		"stockade-mine.backup":                      emptyBackup(t, mine),
		"stockade-20200104T000000Z.backup":          emptyBackup(t, mine), // named by an earlier release
		"stockade-20200105T000000Z-01234567.backup": emptyBackup(t, mine),
		"stockade-29990101T000000Z-01234567.backup": emptyBackup(t, mine), // the clock was wrong
		"stockade-unfinished-1.part":                nil,                  // its process was killed
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := runCLI(t, "backup", "--to", dir, "--keep", "2", "--ops-url", serveBackup(t, emptyBackup(t, mine), false))
	r.ExpectCodeAndStderr(t, exitOK)
	name := regexp.MustCompile(`/(stockade-\d{8}T\d{6}Z-01234567\.backup)\n$`).FindStringSubmatch(r.Stdout)
	if name == nil {
		t.Fatalf("backup printed %q, want the name of the new file", r.Stdout)
	}
	want := []string{
		"stockade-20200101T000000Z.backup", "stockade-20200102T000000Z.backup", "stockade-20200103T000000Z-fedcba98.backup",
		name[1], "stockade-29990101T000000Z-01234567.backup", "stockade-before-upgrade.backup", "stockade-mine.backup",
	}
	if left := fileNamesIn(t, dir); !slices.Equal(left, want) {
		t.Errorf("the directory contains %q, want %q", left, want)
	}
}

func TestBackupWarnsIfKeptBackupsCannotFit(t *testing.T) {
	node := serveBackup(t, emptyBackup(t, "0123456789abcdef"), false)
	for keep, wantWarning := range map[string]bool{"2": false, "1000000000000000000": true} {
		r := runCLI(t, "backup", "--to", t.TempDir(), "--keep", keep, "--ops-url", node)
		if r.ExitCode != exitOK || strings.Contains(r.Stderr, "lower --keep") != wantWarning {
			t.Errorf("--keep %s exited with %d and printed %q, want success (with a warning: %v)", keep, r.ExitCode, r.Stderr, wantWarning)
		}
	}
}

// TestIncompleteBackupNeedsConsent checks that only --allow-incomplete asks a node for a backup that may lack writes.
func TestIncompleteBackupNeedsConsent(t *testing.T) {
	header := raftfsm.BackupHeader{ClusterID: "0123456789abcdef", MayBeIncomplete: true, TakenAt: time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)}
	incomplete := emptyBackupWithHeader(t, header)
	isolated := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("allow_incomplete") != "1" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(incomplete)
	}))
	defer isolated.Close()
	dir := t.TempDir()
	runCLI(t, "backup", dir, "--ops-url", isolated.URL).ExpectCodeAndStderr(t, exitError, "503")
	warning := "may lack writes since " + cli.FormatLocalTime(api.TimeOf(header.TakenAt))
	if r := runCLI(t, "backup", dir, "--allow-incomplete", "--ops-url", isolated.URL); r.ExitCode != exitOK || !strings.Contains(r.Stderr, warning) {
		t.Errorf("--allow-incomplete exited with %d and printed %q, want success and a warning", r.ExitCode, r.Stderr)
	}
	runCLI(t, "backup", dir, "--allow-incomplete", "--keep", "1", "--ops-url", isolated.URL).ExpectCodeAndStderr(t, exitUsage, "--keep")
}

// TestDamagedBackupDoesNotCount checks responses that end normally although the backup is damaged, as they do behind an
// HTTP/1.0 proxy. The command must keep the older backup, and must try the next node.
func TestDamagedBackupDoesNotCount(t *testing.T) {
	const older = "stockade-20200101T000000Z-01234567.backup"
	whole := emptyBackup(t, "0123456789abcdef")
	corrupt := bytes.Clone(whole)
	corrupt[len(corrupt)-1] ^= 1
	for name, damaged := range map[string][]byte{"truncated": whole[:len(whole)-1], "corrupt": corrupt} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Dir(testfile.Write(t, older, string(whole)))
			node := serveBackup(t, damaged, false)
			r := runCLI(t, "backup", "--to", dir, "--keep", "1", "--ops-url", node)
			r.ExpectCodeAndStderr(t, exitError, node+" sent an incomplete backup")
			if left := fileNamesIn(t, dir); !slices.Equal(left, []string{older}) || r.Stdout != "" {
				t.Errorf("backup printed %q and left the files %q, want no output and only the older backup", r.Stdout, left)
			}
			runCLI(t, "backup", "--to", "-", "--ops-url", node).ExpectCodeAndStderr(t, exitError, "incomplete and cannot be restored")
			runCLI(t, "backup", "--to", dir, "--ops-url", node+","+serveBackup(t, whole, false)).ExpectCodeAndStderr(t, exitOK)
		})
	}
}

// TestBackupThatEndsInItsHeader checks that a download that ends early is not reported as corrupt data.
func TestBackupThatEndsInItsHeader(t *testing.T) {
	node := serveBackup(t, emptyBackup(t, "0123456789abcdef")[:40], false)
	r := runCLI(t, "backup", "--to", t.TempDir(), "--ops-url", node)
	r.ExpectCodeAndStderr(t, exitError, "sent an incomplete backup (the download ended early", "run the command again")
}

// TestScheduledBackupRereadsToken checks that each scheduled backup reads the token file again, because a schedule
// can outlive a token.
func TestScheduledBackupRereadsToken(t *testing.T) {
	token := testfile.Write(t, "token", "first")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var sent []string
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent = append(sent, r.Header.Get("Authorization"))
		if err := os.WriteFile(token, []byte("second"), 0o600); err != nil {
			t.Error(err)
		}
		if len(sent) == 2 {
			stop()
		}
		http.Error(w, "none today", http.StatusServiceUnavailable)
	}))
	defer node.Close()
	code := run(ctx, []string{"backup", "--to", t.TempDir(), "--every", "1s", "--token", "@" + token, "--ops-url", node.URL}, io.Discard, io.Discard)
	if want := []string{"Bearer first", "Bearer second"}; code != exitOK || !slices.Equal(sent, want) {
		t.Errorf("got exit code %d and Authorization headers %q, want %d and %q", code, sent, exitOK, want)
	}
}

func fileNamesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		names = append(names, f.Name())
	}
	return names
}

// TestBackupFromAnyNode checks that the command tries the next URL if a node is down, fails midway or is not a
// node. An incomplete backup must leave no file.
func TestBackupFromAnyNode(t *testing.T) {
	whole := emptyBackup(t, "0123456789abcdef")
	down, half, page := "http://127.0.0.1:1", serveBackup(t, whole[:len(whole)-1], true), serveBackup(t, []byte("not a backup"), false)
	file := filepath.Join(t.TempDir(), "a.backup")
	bad := strings.Join([]string{down, half, page}, ",")
	r := runCLI(t, "backup", "--to", file, "--ops-url", bad)
	r.ExpectCodeAndStderr(t, exitError, "cannot reach the admin API at "+down, half+" sent an incomplete backup", page+" did not respond with a backup")
	if left := fileNamesIn(t, filepath.Dir(file)); len(left) > 0 {
		t.Errorf("the failed backup left the files %q, want none", left)
	}
	r = runCLI(t, "backup", "--to", file, "--json", "--ops-url", bad+","+serveBackup(t, whole, false))
	r.ExpectCodeAndStderr(t, exitOK)
	if !strings.Contains(r.Stdout, `"cluster_id":"0123456789abcdef"`) || testfile.Read(t, file) != string(whole) {
		t.Errorf("backup printed %s, want the cluster ID and a complete file", r.Stdout)
	}
	runCLI(t, "backup", "--to", "-", "--ops-url", half+","+serveBackup(t, whole, false)).ExpectCodeAndStderr(t, exitError, "incomplete and cannot be restored")
}

// TestBackupAndRestoreCommands takes a backup, verifies it and restores it into a new cluster of a different size.
// The new cluster must replay a request that was completed before the backup.
func TestBackupAndRestoreCommands(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := func(more ...string) addresses {
		return startCLI(t, clitest.WithFreePortFlags(append([]string{"dev", "--seed", "none"}, more...)...)...).addrs
	}
	wantOutput := func(want string, args ...string) {
		t.Helper()
		r := runCLI(t, args...)
		r.ExpectCodeAndStderr(t, exitOK)
		if !strings.Contains(r.Stdout, want) {
			t.Errorf("%v: the output does not contain %q: %s", args, want, r.Stdout)
		}
	}
	dir := t.TempDir()
	file, many := filepath.Join(dir, "a.backup"), filepath.Join(dir, "many")
	if err := os.Mkdir(many, 0o700); err != nil {
		t.Fatal(err)
	}
	old := dev("--nodes", "1", "--in-use", "2")
	t.Setenv("STOCKADE_OPS_URL", "http://"+old.Ops)
	wantOutput("with 10 units on hand", "sku", "put", "shirt", "--on-hand", "10")
	reservation := apitest.ReserveOne(t, old.HTTP, "shirt", "order-1")
	wantOutput("to "+file+"\n", "backup", file)
	wantOutput("open reservations  1\n", "backup", "verify", file)
	contents := runInspect(t, exitOK, file, "--skus")
	if contents.Backup == nil || contents.Backup.OpenReservations != 1 || len(contents.SKUs) != 1 {
		t.Fatalf("expected a backup with one reservation and one SKU, got %+v", contents)
	}
	shirt := contents.SKUs[0] // Some of its units may have been in transit between the shards.
	if shirt != (inspect.SKU{SKU: "shirt", Available: 9 - shirt.InTransit, InTransit: shirt.InTransit, Reserved: 1}) {
		t.Errorf("expected 9 units available or in transit and 1 reserved, got %+v", shirt)
	}
	for range 2 {
		wantOutput("to "+many, "backup", "--to", many, "--keep", "1")
	}
	if kept, err := os.ReadDir(many); err != nil || len(kept) != 1 {
		t.Errorf("--keep 1 left the files %v (error %v), want one file", kept, err)
	}
	wantOutput("open reservations  1\n", "backup", "verify", many)
	runCLI(t, "backup", "verify", t.TempDir()).ExpectCodeAndStderr(t, exitError, "no backup found in ")
	runCLI(t, "backup", "--to", file, "--keep", "1").ExpectCodeAndStderr(t, exitUsage, "an existing directory")
	runCLI(t, "restore", "--yes", file).ExpectCodeAndStderr(t, exitError, "into a new, empty cluster. (stockade explain cluster-in-use")

	t.Setenv("STOCKADE_OPS_URL", "http://"+dev("--nodes", "1", "--shards", "1").Ops)
	runCLI(t, "restore", "--yes", file).ExpectCodeAndStderr(t, exitError, "--shards 2 --retention 15m0s")
	whole, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file+".cut", whole[:len(whole)-1], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	runCLI(t, "restore", "--yes", file+".cut").ExpectCodeAndStderr(t, exitError, "corrupt")
	runCLI(t, "backup", "verify", file+".cut").ExpectCodeAndStderr(t, exitError, "corrupt")
	if x := runInspect(t, exitError, file+".cut"); len(x.Damage) != 1 || !strings.Contains(x.Damage[0], "Use another copy") {
		t.Errorf("inspecting a truncated backup returned %+v, want one damage report with advice", x)
	}

	flipBit(t, file+".cut", 0)
	runCLI(t, "inspect", file+".cut").ExpectCodeAndStderr(t, exitError, "is not a backup", "use another file")

	restored := dev("--nodes", "3")
	t.Setenv("STOCKADE_OPS_URL", "http://"+restored.Ops)
	wantOutput("Restored 1 SKU with 10 units and 1 open reservation.\nMISSING: all changes since 20", "restore", "--yes", file)
	if again := apitest.ReserveOne(t, restored.HTTP, "shirt", "order-1"); again.ID != reservation.ID {
		t.Errorf("the retry after the restore returned reservation %s, want %s", again.ID, reservation.ID)
	}
	wantOutput("balanced: 10 on hand = 9 available + 1 reserved", "sku", "audit", "shirt")
	if r := runCLI(t, "cluster", "status"); r.ExitCode != exitOK || strings.Contains(r.Stdout, "(inactive)") {
		t.Errorf("the restored cluster has this status, want both shards active: %s", r.Stdout)
	}
}

// TestRecoverCommand checks that the data of one of three nodes is saved as a backup, but only after the user has
// accepted the data loss.
func TestRecoverCommand(t *testing.T) {
	suite.Require(t, suite.Slow)
	dir := t.TempDir()
	r := startCLI(t, clitest.WithFreePortFlags("dev", "--data-dir", dir)...)
	apitest.ReserveOne(t, r.addrs.HTTP, "demo", "order-1")
	survivor, file := filepath.Join(dir, "n2"), filepath.Join(dir, "a.backup")
	runCLI(t, "cluster", "recover", survivor, "--to", file).ExpectCodeAndStderr(t, exitError, "n2 is still running")
	r.stop(t, exitOK)
	runCLI(t, "cluster", "recover", survivor, "--to", file).ExpectCodeAndStderr(t, exitError, "no backup was written")
	runCLI(t, "cluster", "recover", survivor, survivor, "--to", file).ExpectCodeAndStderr(t, exitError, "both belong to node n2")
	if out := runCLI(t, "cluster", "recover", survivor, filepath.Join(dir, "n3"), "--to", file); !strings.Contains(out.Stdout, "NOT NEEDED") {
		t.Errorf("recovering two of three nodes printed %s, want a note that recovery is not needed", out.Stdout)
	}
	out := runCLI(t, "cluster", "recover", survivor, "--to", file, "--give-up")
	out.ExpectCodeAndStderr(t, exitOK)
	for _, want := range []string{"\n0      1 of 3    n2 ", "DATA LOSS", "open reservations  1\n"} {
		if !strings.Contains(out.Stdout, want) {
			t.Errorf("the output does not contain %q: %s", want, out.Stdout)
		}
	}
}
