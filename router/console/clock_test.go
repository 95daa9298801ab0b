package console

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

// readsBrowserDate matches the expressions that return the browser's current date.
var readsBrowserDate = regexp.MustCompile(`\bDate\.now\b|\bDate\(\s*\)|\bnew Date\b[^(]|\.format\(\s*\)|\btimeOrigin\b|\bTemporal\.Now\b`)

func TestOnlyTheServerClockReadsTheBrowsersDate(t *testing.T) {
	const clockModule = "server-clock.js"
	scripts, err := fs.Glob(Assets(), "*.js")
	if err != nil {
		t.Fatal(err)
	}
	foundInClockModule := false
	for _, name := range scripts {
		script, err := fs.ReadFile(Assets(), name)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(script), "\n") {
			switch found := readsBrowserDate.FindString(line); {
			case found == "":
			case name == clockModule:
				foundInClockModule = true
			default:
				t.Errorf("%s:%d uses %s, want serverNow() for a time, or performance.now() for a duration", name, i+1, found)
			}
		}
	}
	if !foundInClockModule {
		t.Errorf("the pattern matches nothing in %s, want it to find the browser's date there", clockModule)
	}
}
