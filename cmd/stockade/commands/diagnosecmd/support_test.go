package diagnosecmd

import (
	"runtime/pprof"
	"strings"
	"testing"
)

func TestTruncatedGoroutineDumpIsFound(t *testing.T) {
	var whole strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&whole, 1); err != nil {
		t.Fatal(err)
	}
	for length := range whole.Len() + 1 {
		if err := checkGoroutineDump(whole.String()[:length]); (err == nil) != (length == whole.Len()) {
			t.Fatalf("checking %d of %d bytes returned %v, want success only for the whole dump", length, whole.Len(), err)
		}
	}
}
