package platform

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestAllowLateWakeups has a copy of this program ask for a slack, and tell which one its threads then have.
func TestAllowLateWakeups(t *testing.T) {
	const mine = "SLACK_OF_TEST"
	if text := os.Getenv(mine); text != "" {
		slack, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}
		AllowLateWakeups(slack)
		now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		fmt.Println("slack", time.Duration(now), err)
		return
	}
	for _, slack := range []string{"0s", "3ms"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestAllowLateWakeups$")
		cmd.Env = append(os.Environ(), mine+"="+slack)
		out, err := cmd.CombinedOutput()
		want := "slack " + slack
		if slack == "0s" {
			want = "slack 50µs" // Linux's own
		}
		if err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("%s, %v, want %s", out, err, want)
		}
	}
}
