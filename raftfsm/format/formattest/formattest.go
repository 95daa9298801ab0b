// Package formattest helps tests to verify that the data written by every released format can still be read.
package formattest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"stockade/raftfsm/format"
)

var update = flag.Bool("update", false, "write the files of the newest format that are missing in testdata")

// ForEachVersionFixture calls read in a subtest for each file testdata/KIND-vN.bin, where N is the format that wrote
// the file. The test fails if there is no file for the newest format. With the flag -update, that file is created from
// the result of write. An existing file is never changed, because a released format cannot change.
func ForEachVersionFixture(t *testing.T, kind string, write func() []byte, read func(t *testing.T, written format.Version, b []byte)) {
	t.Helper()
	pattern := filepath.Join("testdata", kind+"-v%d.bin")
	newest := fmt.Sprintf(pattern, format.Newest)
	if _, err := os.Stat(newest); err != nil && *update {
		if err := errors.Join(os.MkdirAll("testdata", 0o755), os.WriteFile(newest, write(), 0o644)); err != nil {
			t.Fatal(err)
		}
	} else if err != nil {
		t.Errorf("the fixture %s is missing; run go test with -update to create it", newest)
	}
	files, err := filepath.Glob(strings.Replace(pattern, "%d", "*", 1))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var written format.Version
			if _, err := fmt.Sscanf(file, pattern, &written); err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			read(t, written, b)
		})
	}
}
