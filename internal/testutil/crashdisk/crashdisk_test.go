package crashdisk

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// escapedText matches the strings that strace -y -xx escapes: quoted arguments, and the paths after descriptors.
var escapedText = regexp.MustCompile(`"[^"]*"|<(/[^>]*)>`)

// straceOutput converts readable lines into strace output, by escaping their strings.
func straceOutput(lines ...string) string {
	all := strings.Join(lines, "\n") + "\n"
	return escapedText.ReplaceAllStringFunc(all, func(s string) string {
		return s[:1] + hexEscape(s[1:len(s)-1]) + s[len(s)-1:]
	})
}

// parseRecording parses readable strace lines into a recording of the directory /d.
func parseRecording(t *testing.T, lines ...string) *Recording {
	t.Helper()
	r, err := ParseRecording(strings.NewReader(straceOutput(lines...)), "/d")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// crashImageAfter replays lines, and describes the files that a power failure then leaves in mode l.
func crashImageAfter(t *testing.T, l CrashMode, seed uint64, lines ...string) string {
	t.Helper()
	r := parseRecording(t, lines...)
	d := r.NewDisk()
	if err := d.ReplayTo(r.Len()); err != nil {
		t.Fatal(err)
	}
	return describeCrashImage(t, d, l, seed)
}

// describeCrashImage describes the files that a power failure leaves on d. It lists each file with its content, and
// each directory with a trailing slash.
func describeCrashImage(t *testing.T, d *Disk, l CrashMode, seed uint64) string {
	t.Helper()
	dir := t.TempDir()
	if err := d.WriteCrashImage(dir, l, rand.New(rand.NewPCG(seed, 0))); err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, dir)
		if err != nil || name == "" {
			return err
		}
		if e.IsDir() {
			found[name[1:]+"/"] = ""
			return nil
		}
		b, err := os.ReadFile(path)
		found[name[1:]] = fmt.Sprintf("%q", b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, name+found[name])
	}
	return strings.Join(all, " ")
}

const (
	createA = `1 openat(AT_FDCWD</w>, "/d/a", O_RDWR|O_CREAT|O_EXCL|O_CLOEXEC, 0600) = 5</d/a>`
	writeA  = `1 pwrite64(5</d/a>, "one", 3, 0) = 3`
	changeA = `1 pwrite64(5</d/a>, "two", 3, 0) = 3`
	longerA = `1 pwrite64(5</d/a>, "more and more", 13, 4) = 4`
	syncA   = `1 fsync(5</d/a>)                  = 0`
	syncD   = `2 fsync(6</d>) = 0`
)

func TestCrashModes(t *testing.T) {
	durable := []string{createA, writeA, syncA, syncD}
	for _, test := range []struct {
		what                              string
		lines                             []string
		nothing, everything, names, sizes string
	}{
		{"nothing was synced", []string{createA, writeA}, ``, `a"one"`, `a""`, `a"\x00\x00\x00"`},
		{"only the content was synced", []string{createA, writeA, syncA}, ``, `a"one"`, `a"one"`, `a"one"`},
		{"only the name was synced", []string{createA, syncD, writeA}, `a""`, `a"one"`, `a""`, `a"\x00\x00\x00"`},
		{"a sync that failed", []string{createA, writeA, `1 fsync(5</d/a>) = -1 EIO (Input/output error)`, syncD}, `a""`, `a"one"`, `a""`, `a"\x00\x00\x00"`},
		{"content is changed", append(slices.Clone(durable), changeA, longerA), `a"one"`, `a"two\x00more"`, `a"one"`, `a"one\x00\x00\x00\x00\x00"`},
		{
			"a rename replaces a file", append(slices.Clone(durable),
				`1 openat(AT_FDCWD</d>, "b", O_WRONLY|O_CREAT|O_TRUNC|O_CLOEXEC, 0600) = 7</d/b>`,
				`1 write(7</d/b>, "ne", 2) = 2`, `1 write(7</d/b>, "w", 1) = 1`,
				`1 renameat(AT_FDCWD</w>, "/d/b", AT_FDCWD</w>, "/d/a") = 0`),
			`a"one"`, `a"new"`, `a""`, `a"\x00\x00\x00"`,
		},
		{"a removed file", append(slices.Clone(durable), `1 unlinkat(6</d>, "a", 0) = 0`, `1 pwrite64(5</d/a>(deleted), "x", 1, 0) = 1`), `a"one"`, ``, ``, ``},
		{
			"a directory", []string{
				`1 mkdirat(AT_FDCWD</w>, "/d/e", 0700) = 0`, `1 openat(AT_FDCWD</w>, "/d/e/f", O_WRONLY|O_CREAT|O_APPEND, 0600) = 8</d/e/f>`,
				`1 write(8</d/e/f>, "x", 1) = 1`, `1 fdatasync(8</d/e/f>) = 0`, syncD,
			}, `e/`, `e/ e/f"x"`, `e/ e/f"x"`, `e/ e/f"x"`,
		},
		{
			"reads and seeks move the write offset", append(slices.Clone(durable), `1 openat(AT_FDCWD</d>, "a", O_RDWR|O_CLOEXEC) = 7</d/a>`,
				`1 read(7</d/a>, "o", 1) = 1`, `1 write(7</d/a>, "w", 1) = 1`, `1 lseek(7</d/a>, 0, SEEK_SET) = 0`, `1 write(7</d/a>, "O", 1) = 1`),
			`a"one"`, `a"Owe"`, `a"one"`, `a"one"`,
		},
		{"ftruncate", append(slices.Clone(durable), `1 ftruncate(5</d/a>, 1) = 0`), `a"one"`, `a"o"`, `a"one"`, `a"o"`},
		{"fallocate", append(slices.Clone(durable), `1 fallocate(5</d/a>, 0, 0, 4) = 0`), `a"one"`, `a"one\x00"`, `a"one"`, `a"one\x00"`},
		{
			"a write during a sync", []string{createA, syncD, writeA, `1 fsync(5</d/a> <unfinished ...>`,
				`2 pwrite64(5</d/a>, "two", 3, 0) = 3`, `1 <... fsync resumed>) = 0`}, `a"one"`, `a"two"`, `a"one"`, `a"one"`,
		},
		{"a sync that has not ended", []string{createA, syncD, writeA, `1 fsync(5</d/a> <unfinished ...>`}, `a""`, `a"one"`, `a""`, `a"\x00\x00\x00"`},
		{"files outside the directory", []string{`1 openat(AT_FDCWD</w>, "/dd", O_RDWR|O_CREAT, 0600) = 5</dd>`, `1 write(5</dd>, "x", 1) = 1`, `1 write(1<socket:[5]>, "x", 1) = 1`}, ``, ``, ``, ``},
	} {
		t.Run(test.what, func(t *testing.T) {
			for l, want := range map[CrashMode]string{KeepSyncedOnly: test.nothing, KeepEverything: test.everything, KeepNamesOnly: test.names, KeepNamesAndSizes: test.sizes} {
				if got := crashImageAfter(t, l, 0, test.lines...); got != want {
					t.Errorf("keeping %v: the crash left %s, want %s", l, got, want)
				}
			}
		})
	}
}

// TestKeepRandom checks that sectors and names survive independently of each other.
func TestKeepRandom(t *testing.T) {
	long := strings.Repeat("x", sectorSize) + strings.Repeat("y", sectorSize)
	lines := []string{
		createA, syncD, fmt.Sprintf(`1 pwrite64(5</d/a>, "%s", %d, 0) = %[2]d`, long, 2*sectorSize),
		`1 openat(AT_FDCWD</w>, "/d/b", O_RDWR|O_CREAT, 0600) = 7</d/b>`,
	}
	seen := map[string]bool{}
	for seed := range uint64(200) {
		got := crashImageAfter(t, KeepRandom, seed, lines...)
		for _, piece := range []string{`a""`, "xx", "yy", `\x00`, ` b""`} {
			seen[piece] = seen[piece] || strings.Contains(got, piece)
		}
		seen["no b"] = seen["no b"] || !strings.Contains(got, "b")
		seen["y alone"] = seen["y alone"] || strings.Contains(got, "y") && !strings.Contains(got, "xxx")
	}
	if len(seen) != 7 || slices.Contains(slices.Collect(maps.Values(seen)), false) {
		t.Errorf("observed outcomes %v, want all 7 to occur", seen)
	}
}

// TestUnsupportedRecordingsAreRejected checks that an incomplete or unsupported call causes an error and is not
// skipped.
func TestUnsupportedRecordingsAreRejected(t *testing.T) {
	for _, line := range []string{
		`1 linkat(AT_FDCWD</d>, "a", AT_FDCWD</d>, "b", 0) = 0`,
		`1 write(5</d/a>, "x"..., 2000) = 2000`,
		`1 write(5</d/a>, "x", 1) = 1`, // The offset is unknown.
		`1 renameat(AT_FDCWD</d>, "a", AT_FDCWD</d>, "e/a") = 0`,
		`1 fallocate(5</d/a>, FALLOC_FL_PUNCH_HOLE, 0, 4) = 0`,
		`1 <... fsync resumed>) = 0`,
		`1`,
	} {
		if _, err := ParseRecording(strings.NewReader(straceOutput(line)), "/d"); err == nil {
			t.Errorf("Read accepted %s, want an error", line)
		}
	}
}

// TestNextProcess checks that the unsynced data of a killed process stays unsynced until the next process syncs it.
func TestNextProcess(t *testing.T) {
	const openA = `1 openat(AT_FDCWD</w>, "/d/a", O_RDWR|O_CLOEXEC) = 5</d/a>`
	first, second := parseRecording(t, createA, syncD, writeA), parseRecording(t, openA, syncA)
	killed := first.NewDisk()
	if err := killed.ReplayTo(first.Len()); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := killed.WriteCrashImage(dir, KeepEverything, nil); err != nil {
		t.Fatal(err)
	}
	off, err := second.NewDiskFrom(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := describeCrashImage(t, off, KeepSyncedOnly, 0); got != `a"one"` {
		t.Errorf("a disk created from a directory kept %s, want all of its content", got)
	}
	killed.SwitchToRecording(second)
	if got := describeCrashImage(t, killed, KeepSyncedOnly, 0); got != `a""` {
		t.Errorf("before the next process synced, the crash left %s, want an empty file", got)
	}
	if err := killed.ReplayTo(second.Len()); err != nil {
		t.Fatal(err)
	}
	if got := describeCrashImage(t, killed, KeepSyncedOnly, 0); got != `a"one"` {
		t.Errorf("after the next process synced, the crash left %s, want the full content", got)
	}
}

// TestRandomCrashPoint checks that crash points cover the recording, and that about half follow a name change.
func TestRandomCrashPoint(t *testing.T) {
	lines := []string{createA}
	for range 98 {
		lines = append(lines, writeA)
	}
	r, drawn := parseRecording(t, lines...), map[int]int{}
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		drawn[r.RandomCrashPoint(random)]++
	}
	if len(drawn) < 90 || drawn[1] < 400 || slices.Min(slices.Collect(maps.Keys(drawn))) != 0 || slices.Max(slices.Collect(maps.Keys(drawn))) != 99 {
		t.Errorf("got crash points %v, want most of 0 to 99, and 1 at least 400 times", drawn)
	}
}

// TestCrashImagePerHost checks that the crash mode is chosen independently for each host.
func TestCrashImagePerHost(t *testing.T) {
	r := parseRecording(t, `1 mkdirat(AT_FDCWD</w>, "/d/a", 0700) = 0`, `1 mkdirat(AT_FDCWD</w>, "/d/b", 0700) = 0`, syncD,
		`1 openat(AT_FDCWD</w>, "/d/a/f", O_WRONLY|O_CREAT, 0600) = 5</d/a/f>`, `1 openat(AT_FDCWD</w>, "/d/b/f", O_WRONLY|O_CREAT, 0600) = 5</d/b/f>`)
	seen := map[[2]bool]bool{}
	for seed := range uint64(100) {
		d, dir := r.NewDisk(), t.TempDir()
		if err := d.ReplayTo(r.Len()); err != nil {
			t.Fatal(err)
		}
		if _, err := d.WriteCrashImagePerHost(dir, rand.New(rand.NewPCG(seed, 0))); err != nil {
			t.Fatal(err)
		}
		var left [2]bool
		for i, name := range []string{"a", "b"} {
			_, err := os.Stat(filepath.Join(dir, name, "f"))
			left[i] = err == nil
		}
		seen[left] = true
	}
	if len(seen) != 4 {
		t.Errorf("observed survivals %v, want all 4 combinations", seen)
	}
}
