package simdisk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/wal"
)

const fileName = "segment"

// testDisk is a simulated disk with one open file.
type testDisk struct {
	t    *testing.T
	dir  string
	disk *Disk
	file wal.File
}

func newTestDisk(t *testing.T, seed uint64) *testDisk {
	t.Helper()
	dir, disk := t.TempDir(), New(seed, func() time.Duration { return 0 })
	if err := disk.Create(filepath.Join(dir, fileName), 4*sectorSize, nil); err != nil {
		t.Fatal(err)
	}
	return openTestFile(t, dir, disk)
}

// openTestFile opens the existing file in dir.
func openTestFile(t *testing.T, dir string, disk *Disk) *testDisk {
	t.Helper()
	r := &testDisk{t: t, dir: dir, disk: disk}
	f, err := r.disk.Open(filepath.Join(r.dir, fileName))
	r.must(err)
	r.file = f
	t.Cleanup(func() { _ = f.Close() })
	return r
}

func (r *testDisk) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *testDisk) write(b byte, at int64, length int) {
	r.t.Helper()
	_, err := r.file.WriteAt(bytes.Repeat([]byte{b}, length), at)
	r.must(err)
}

// crash simulates a power failure, and returns the surviving content of the file.
func (r *testDisk) crash(mode CrashMode) []byte {
	r.t.Helper()
	to := r.t.TempDir()
	content, err := os.ReadFile(filepath.Join(r.dir, fileName))
	r.must(err)
	r.must(os.WriteFile(filepath.Join(to, fileName), content, 0o600))
	r.disk.PowerOff()
	_, err = r.disk.ApplyPowerFailure(r.dir, to, mode)
	r.must(err)
	content, err = os.ReadFile(filepath.Join(to, fileName))
	r.must(err)
	return content
}

func TestSyncedDataSurvives(t *testing.T) {
	r := newTestDisk(t, 1)
	r.write('a', 0, 700)
	r.must(r.file.Sync())
	r.write('b', 600, 700)
	got := r.crash(KeepNothing)
	if want := bytes.Repeat([]byte{'a'}, 700); !bytes.Equal(got[:700], want) || got[700] != 0 {
		t.Errorf("the crash left %q, want only the 700 synced bytes", got[:1300])
	}
}

func TestUnsyncedDataMaySurvive(t *testing.T) {
	r := newTestDisk(t, 1)
	r.must(r.file.Sync())
	r.write('b', 0, 700)
	if got := r.crash(KeepEverything); !bytes.Equal(got[:700], bytes.Repeat([]byte{'b'}, 700)) {
		t.Errorf("the crash left %q, want the 700 unsynced bytes", got[:700])
	}
}

// Each sector of an unsynced write either survives completely or is lost completely.
func TestTornWrite(t *testing.T) {
	torn := 0
	for seed := range uint64(20) {
		r := newTestDisk(t, seed)
		r.must(r.file.Sync())
		r.write('b', 0, 4*sectorSize)
		got := r.crash(KeepRandomSectors)
		var made int
		for s := range 4 {
			part := got[s*sectorSize : (s+1)*sectorSize]
			switch {
			case bytes.Equal(part, bytes.Repeat([]byte{'b'}, sectorSize)):
				made++
			case !bytes.Equal(part, make([]byte, sectorSize)):
				t.Fatalf("a sector contains %q, want all old or all new bytes", part)
			}
		}
		if made > 0 && made < 4 {
			torn++
		}
	}
	if torn == 0 {
		t.Error("no write was torn")
	}
}

// The next fsync does not write the data of a failed fsync, unless that sector is written again.
func TestFailedSyncDropsDirtyData(t *testing.T) {
	r := newTestDisk(t, 1)
	r.must(r.file.Sync())
	r.write('a', 0, sectorSize)
	r.write('a', sectorSize, sectorSize)
	r.disk.FailSyncs(true)
	if err := r.file.Sync(); !errors.Is(err, syscall.EIO) {
		t.Fatalf("Sync returned %v, want EIO", err)
	}
	r.disk.FailSyncs(false)
	r.write('b', sectorSize, 1)
	r.must(r.file.Sync())
	got := r.crash(KeepEverything)
	if got[0] != 0 || got[sectorSize] != 'b' || got[sectorSize+1] != 'a' {
		t.Errorf("the sectors start with %q and %q, want a zero and ba", got[0], got[sectorSize:sectorSize+2])
	}
}

func TestFullDiskWritesPartially(t *testing.T) {
	r := newTestDisk(t, 1)
	r.disk.SetFull(true)
	n, err := r.file.WriteAt(make([]byte, 2*sectorSize), 100)
	if n != sectorSize-100 || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("WriteAt returned %d, %v, want %d, ENOSPC", n, err, sectorSize-100)
	}
	if err := r.disk.Create(filepath.Join(r.dir, "other"), 10, nil); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Create returned %v, want ENOSPC", err)
	}
	r.disk.SetFull(false)
	r.write('a', 0, 2*sectorSize)
}

func TestStalledSync(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		r := newTestDisk(t, 1)
		r.disk.StallSyncs(true)
		synced := make(chan error, 1)
		go func() { synced <- r.file.Sync() }()
		synctest.Wait()
		select {
		case err := <-synced:
			t.Errorf("Sync returned %v during the stall, want it to block", err)
		default:
		}
		r.disk.PowerOff()
		if err := <-synced; !errors.Is(err, syscall.EIO) {
			t.Errorf("Sync returned %v after PowerOff, want EIO", err)
		}
	})
}

// A killed node closes in the background, so it can still call Sync while its successor runs. The race detector fails
// this test if the two disks share any state.
func TestKilledProcessSharesNothingWithItsSuccessor(t *testing.T) {
	killed := newTestDisk(t, 1)
	killed.write('a', 0, sectorSize)
	killed.disk.PowerOff()
	dir := t.TempDir()
	killed.must(os.CopyFS(dir, os.DirFS(killed.dir)))
	disk, err := killed.disk.SuccessorAfterKill(killed.dir, dir)
	killed.must(err)
	successor := openTestFile(t, dir, disk)

	lateSync := make(chan error)
	go func() { lateSync <- killed.file.Sync() }()
	successor.must(successor.file.Sync())
	if err := <-lateSync; !errors.Is(err, syscall.EIO) {
		t.Errorf("the killed process's Sync returned %v, want EIO", err)
	}
	if got := successor.crash(KeepNothing); got[0] != 'a' {
		t.Errorf("the file starts with %q, want the byte that the successor synced", got[0])
	}
}
