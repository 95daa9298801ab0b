package proctest

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"stockade/internal/testutil/await"
	"stockade/tests/harness/apitest"
)

// StartServer runs a command until the test ends, and waits until a GET request for path returns 200. If the test
// fails, the command's output is shown.
func StartServer(t *testing.T, cmd *exec.Cmd, addr, path string) {
	t.Helper()
	output := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // The process was killed.
		if t.Failed() {
			t.Logf("output of %s:\n%s", cmd.Path, output)
		}
	})
	await.Eventually(t, cmd.Path+" responds", func() error {
		resp, err := apitest.Call(http.MethodGet, addr, path, "", nil)
		if err == nil && resp.Status != http.StatusOK {
			err = fmt.Errorf("%d %s", resp.Status, resp.Body)
		}
		return err
	})
}
