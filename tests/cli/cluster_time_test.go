package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"stockade/cmd/stockade/cli"
	"stockade/internal/testutil/clitest"
	"stockade/router/api"
)

// TestAdvanceTimePrompt checks that the command shows every effect, and changes nothing without confirmation.
func TestAdvanceTimePrompt(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			acceptEveryRequest(w, r)
			return
		}
		if r.URL.Query().Get("dry_run") != "1" {
			t.Errorf("the command sent %s %s, want only a dry run", r.Method, r.URL)
		}
		fmt.Fprintln(w, `{"to":"2027-01-01T12:00:00.000Z","seconds":600.2,"expiring_reservations":1200,"expiring_offers":2,`+
			`"expiring_waitlist_entries":3,"opening_sales":4,"ending_sales":5,"shortened_draws":6}`)
	}))
	defer node.Close()
	got := declinePrompt(t, "cluster", "advance-time", "--ops-url", node.URL)
	to := cli.FormatLocalTime(api.TimeOf(time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)))
	for _, want := range []string{
		"would move forward by 10m0s", to, "Reservations that expire early: 1,200",
		"offers that expire early: 2", "entries that expire early: 3", "sale opens: 4", "sale ends: 5", "all at once: 6",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the command printed %q, want it to contain %q", got, want)
		}
	}
}

// TestAdvanceTimeActsOnlyOnWhatWasShown uses a cluster in which the first dry run may differ from all later responses.
func TestAdvanceTimeActsOnlyOnWhatWasShown(t *testing.T) {
	const (
		noLag     = `{"to":"2027-01-01T12:00:00.000Z"}`
		lag       = `{"to":"2027-01-01T12:00:00.000Z","seconds":600,"expiring_reservations":12}`
		lagLater  = `{"to":"2027-01-01T12:00:20.000Z","seconds":600,"expiring_reservations":13}`
		clocksSet = `{"to":"2028-01-01T12:00:00.000Z","seconds":31536600,"expiring_reservations":5000}`
		count     = "Reservations that expire early: 12"
	)
	for _, test := range []struct {
		name         string
		typed        string // The input on a terminal, or "" without a terminal.
		yes          bool
		first, later string
		wantMove     bool
		wantShown    string // The output before the move, or the error.
	}{
		{name: "confirmed", typed: "advance\n", first: lag, later: lagLater, wantMove: true, wantShown: count},
		{name: "clocks set at the prompt", typed: "advance\n", first: lag, later: clocksSet, wantShown: "preview is out of date"},
		{name: "clocks set without a prompt", typed: "\n", first: noLag, later: clocksSet, wantShown: "does not lag"},
		{name: "script", first: lag, later: lag, wantShown: "12 reservations would expire early"},
		{name: "script with --yes", yes: true, first: lag, later: lag, wantMove: true, wantShown: count},
	} {
		t.Run(test.name, func(t *testing.T) {
			var output clitest.SyncBuffer
			var responded, moved atomic.Bool
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					acceptEveryRequest(w, r)
					return
				}
				if r.URL.Query().Get("dry_run") != "1" {
					moved.Store(true)
					if shown := output.String(); !strings.Contains(shown, test.wantShown) {
						t.Errorf("before the move, the command printed %q, want it to contain %q", shown, test.wantShown)
					}
				}
				if responded.Swap(true) {
					fmt.Fprintln(w, test.later)
				} else {
					fmt.Fprintln(w, test.first)
				}
			}))
			defer node.Close()
			root := newRootCommand()
			root.SetArgs([]string{"cluster", "advance-time", "--ops-url", node.URL, fmt.Sprint("--yes=", test.yes)})
			root.SetIn(strings.NewReader(""))
			if test.typed != "" {
				root.SetIn(typedInput{strings.NewReader(test.typed)})
			}
			root.SetOut(&output)
			root.SetErr(&output)
			err := root.ExecuteContext(t.Context())
			if got := fmt.Sprint(output.String(), err); moved.Load() != test.wantMove || !strings.Contains(got, test.wantShown) {
				t.Errorf("moved: %v, with the output %q; want %v, with %q", moved.Load(), got, test.wantMove, test.wantShown)
			}
		})
	}
}

func TestPostponeUpgradeRejectsInvalidDeadline(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	for _, deadline := range []string{"tomorrow", "2026-11-30", "2026-11-30T09:00:00", "7", ""} {
		runCLI(t, "cluster", "postpone-upgrade", deadline, "--ops-url", node.URL).ExpectCodeAndStderr(t, exitUsage, "invalid deadline")
	}
}

// rejectEveryRequest returns the URL of a server that responds to every request with the given problem.
func rejectEveryRequest(t *testing.T, status int, problem string) string {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		fmt.Fprint(w, problem)
	}))
	t.Cleanup(node.Close)
	return node.URL
}

func TestPostponeUpgradeNamesNoField(t *testing.T) {
	url := rejectEveryRequest(t, http.StatusBadRequest,
		`{"status": 400, "code": "invalid-request", "errors": [{"pointer": "/way_back_until", "detail": "is in the past"}]}`)
	result := runCLI(t, "cluster", "postpone-upgrade", "2020-01-01T00:00:00Z", "--ops-url", url)
	result.ExpectCodeAndStderr(t, exitError, "the deadline is in the past")
}
