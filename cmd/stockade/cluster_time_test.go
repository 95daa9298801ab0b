package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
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
	for _, want := range []string{
		"would move forward by 10m0s", "1 January 2027, 12:00:00 UTC", "Reservations that expire early: 1,200",
		"offers that expire early: 2", "entries that expire early: 3", "sale opens: 4", "sale ends: 5", "all at once: 6",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the command printed %q, want it to contain %q", got, want)
		}
	}
}

func TestPostponeUpgradeRejectsInvalidDeadline(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(acceptEveryRequest))
	defer node.Close()
	for _, deadline := range []string{"tomorrow", "2026-11-30", "2026-11-30T09:00:00", "7", ""} {
		runCLI(t, "cluster", "postpone-upgrade", deadline, "--ops-url", node.URL).ExpectCodeAndStderr(t, exitUsage, "invalid deadline")
	}
}
