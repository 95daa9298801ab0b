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

// TestSetTimerSlack runs a copy of the test binary that sets a timer slack and prints the resulting value.
func TestSetTimerSlack(t *testing.T) {
	const slackEnv = "SLACK_OF_TEST"
	if text := os.Getenv(slackEnv); text != "" {
		slack, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}
		SetTimerSlack(slack)
		now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
		fmt.Println("slack", time.Duration(now), err)
		return
	}
	for _, slack := range []string{"0s", "3ms"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestSetTimerSlack$")
		cmd.Env = append(os.Environ(), slackEnv+"="+slack)
		out, err := cmd.CombinedOutput()
		want := "slack " + slack
		if slack == "0s" {
			want = "slack 50µs" // the Linux default
		}
		if err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("the child printed %q and returned %v, want %q", out, err, want)
		}
	}
}
