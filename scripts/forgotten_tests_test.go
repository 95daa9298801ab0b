package scripts

import (
	"strings"
	"testing"
)

func TestForgottenTestsFailTheCheck(t *testing.T) {
	needTools(t, "awk")
	r := newRepository(t, "scripts/forgotten-tests.awk")
	const complete = "skipped full ./shard TestA\nran slow ./shard TestB\nran full ./shard TestA\n"
	for _, c := range []struct{ log, wantError string }{
		{complete, ""},
		{complete + "skipped full ./router TestA\n", "TestA in ./router"},
		{complete + "skipped full ./shard TestB\n", "TestB in ./shard (requires full)"},
		{complete + "skipped strace ./shard TestA\n", "TestA in ./shard (requires strace)"},
		{"", "is empty"},
	} {
		r.write("log", c.log)
		output, err := r.run("awk -f scripts/forgotten-tests.awk log")
		if (err != nil) != (c.wantError != "") || !strings.Contains(output, c.wantError) {
			t.Errorf("the log %q gave the output %q and the error %v, want the failure %q", c.log, output, err, c.wantError)
		}
	}
}
