package eventstore

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"stockade/internal/testutil/simtime"
)

// TestStartWithEmptyOpenSegments starts after a power failure that has left nothing of the open segments.
func TestStartWithEmptyOpenSegments(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for number := 1; number <= 2; number++ {
			must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf(openNameFormat, number)), nil, 0o600))
		}
		r := startNode(t, newDisk(1), DefaultLimits()).open(dir, 1, 0)
		if left := filesIn(t, dir, "*.open"); len(left) > 0 {
			t.Errorf("%d empty segments remain, want none", len(left))
		}
		r.apply(10)
		r.expectEntries(1, 10)
	})
}
