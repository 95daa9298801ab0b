//go:build unix

package suite

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRequireProgram(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	t.Setenv(logEnv, log)
	t.Setenv("PATH", dir)
	for _, name := range []string{"server1", "server2"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}

	for _, c := range []struct {
		locations []string
		want      string
	}{
		{[]string{"server1"}, dir + "/server1"},
		{[]string{"server", dir + "/server*"}, dir + "/server2"},
		{[]string{"absent", dir + "/absent*"}, ""},
	} {
		var got string
		t.Run(c.locations[0], func(t *testing.T) { got = RequireProgram(t, c.locations...) })
		if got != c.want {
			t.Errorf("RequireProgram(%q) returned %q, want %q", c.locations, got, c.want)
		}
	}

	const test = " ./internal/testutil/suite TestRequireProgram\n"
	const want = "ran server1" + test + "ran server" + test + "skipped absent" + test
	if got, err := os.ReadFile(log); string(got) != want {
		t.Errorf("the log is %q (%v), want %q", got, err, want)
	}
}
