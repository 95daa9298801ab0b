package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/await"
	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestPrepareNextDrop sells out a SKU, and then resets its buyers and clears its waitlist.
func TestPrepareNextDrop(t *testing.T) {
	suite.Require(t, suite.Slow)
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	expect := func(command, want string) {
		t.Helper()
		got := runCLI(t, append(strings.Fields("sku "+command), "--ops-url", "http://"+dev.Ops)...)
		if got.ExitCode != exitOK || !strings.Contains(got.Stdout, want) {
			t.Errorf("sku %s exited with %d and printed %s%s, want %q", command, got.ExitCode, got.Stdout, got.Stderr, want)
		}
	}
	request := func(path, buyer string) {
		t.Helper()
		body := map[string]any{"sku": "shoe-41", "quantity": 1, "buyer_id": buyer}
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, dev.HTTP, path, "key", body)
	}
	expect("put shoe-41 --on-hand 1 --max-per-buyer 1 --limit-group shoe", "")
	request("/v1/reservations", "ann")
	request("/v1/waitlist", "bob")
	await.Eventually(t, "the preview counts the entry", func() error {
		got := runCLI(t, "sku", "clear-waitlist", "shoe-41", "--dry-run", "--ops-url", "http://"+dev.Ops)
		if !strings.Contains(got.Stdout, "has 1 entry.") {
			return fmt.Errorf("the preview is %s%s", got.Stdout, got.Stderr)
		}
		return nil
	})
	expect("bulk shoe-41 --delta 2 --dry-run", "1 waitlist entry is served first.")
	newStart := runCLI(t, "sku", "bulk", "shoe-41", "--sale-starts-at", "2999-01-01T00:00:00Z", "--dry-run", "--ops-url", "http://"+dev.Ops)
	if want := "stockade sku clear-waitlist SKU"; newStart.ExitCode != exitOK || !strings.Contains(newStart.Stdout, want) {
		t.Errorf("a new start exited with %d and printed %q, want success and %q", newStart.ExitCode, newStart.Stdout, want)
	}
	expect("clear-waitlist shoe-41", "Canceled 1 entry on the waitlist of SKU shoe-41")
	expect("clear-waitlist shoe-41 --json", `"canceled":0`)

	expect("reset-buyers shoe-41 --dry-run", "all SKUs in the limit group shoe.\nEvery buyer can then buy up to 1 unit again.")
	expect("buyer shoe-41 ann", "has 1 unit counted")
	expect("reset-buyers shoe-41", "Reset the counts of all buyers for all SKUs in the limit group shoe")
	expect("buyer shoe-41 ann", "has 0 units counted")
	expect("reset-buyers demo --json", `"sku":"demo"`)

	expect("put shoe-42 --on-hand 1 --max-per-buyer 1 --limit-group shoe", "")
	const divergence = `Warning: This change leaves the SKUs of the limit group "shoe" with different per-buyer limits.`
	expect("bulk shoe-42 --max-per-buyer 2 --dry-run", divergence)
	for _, command := range []string{"set shoe-42 --max-per-buyer 2", "put shoe-43 --on-hand 1 --max-per-buyer 3 --limit-group shoe"} {
		got := runCLI(t, append(strings.Fields("sku "+command), "--ops-url", "http://"+dev.Ops)...)
		if got.ExitCode != exitOK || !strings.HasPrefix(got.Stderr, divergence) {
			t.Errorf("sku %s exited with %d and warned %q, want success and %q", command, got.ExitCode, got.Stderr, divergence)
		}
	}

	for _, command := range []string{"reset-buyers", "clear-waitlist"} {
		runCLI(t, "sku", command, "boot", "--ops-url", "http://"+dev.Ops).ExpectCodeAndStderr(t, exitError, "sku-not-found")
	}
	checkWarningsAboutWaitlist(t, dev)
}

// TestScheduleDraw gives a SKU a draw in each way, and takes it away again.
func TestScheduleDraw(t *testing.T) {
	suite.Require(t, suite.Slow)
	const start = "2099-01-05T20:00:00Z"
	localStart, localEnd := inLocalTime(t, start), inLocalTime(t, "2099-01-05T20:10:00Z")
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	expect := func(wantCode int, command, want string) string {
		t.Helper()
		got := runCLI(t, append(strings.Fields("sku "+command), "--ops-url", "http://"+dev.Ops)...)
		if got.ExitCode != wantCode || !strings.Contains(got.Stdout+got.Stderr, want) {
			t.Fatalf("sku %s exited with %d and printed %s%s, want %d and %q", command, got.ExitCode, got.Stdout, got.Stderr, wantCode, want)
		}
		return got.Stdout
	}
	expect(exitError, "put shoe --on-hand 1 --draw-seconds 600", "--draw-seconds")
	expect(exitOK, "put shoe --on-hand 1 --draw-seconds 600 --sale-starts-at "+start, "600 seconds, scheduled to end at "+localEnd)
	expect(exitOK, "list", localEnd)

	var ann api.Availability
	apitest.MustCall(t, http.StatusOK, http.MethodGet, dev.HTTP, "/v1/skus/shoe/availability?buyer_id=ann", "", nil).Decode(t, &ann)
	expect(exitOK, "availability shoe --buyer ann --strong", "the turn of buyer ann is at "+inLocalTime(t, ann.OpensAt.String()))
	expect(exitOK, "availability shoe", "opens at "+localStart)

	expect(exitError, "set shoe --sale-ends-at 2099-01-05T20:05:00Z", "--sale-ends-at must be more than 600 seconds after the start")
	expect(exitError, "set shoe --sale-starts-at=", "--draw-seconds")
	result := strings.Fields(expect(exitOK, "bulk shoe --sale-starts-at= --draw-seconds 0", "1 of 1 SKU changed"))
	expect(exitOK, "availability shoe --buyer ann --strong", "1 available")
	expect(exitOK, "undo "+result[len(result)-1], "1 of 1 SKU reverted")
	expect(exitOK, "availability shoe --buyer ann --strong", "the turn of buyer ann is at "+inLocalTime(t, ann.OpensAt.String()))
}

// inLocalTime returns a timestamp as the commands show it.
func inLocalTime(t *testing.T, timestamp string) string {
	t.Helper()
	at, err := time.Parse(time.RFC3339, timestamp)
	if err != nil {
		t.Fatal(err)
	}
	return at.Local().Format("2006-01-02 15:04:05 MST")
}

// TestCommandsWarnAboutWaitingBuyers runs changes that name their effect, or that allow their objection.
func TestCommandsWarnAboutWaitingBuyers(t *testing.T) {
	suite.Require(t, suite.Slow)
	const schedule = "sku set shoe --sale-starts-at 2099-01-05T20:00:00Z --draw-seconds 86400"
	dev := startCLI(t, clitest.WithFreePortFlags("dev", "--nodes", "1")...).addrs
	for _, step := range []struct {
		command string
		warns   bool
	}{
		{"sku put shoe --on-hand 7", false},
		{schedule, false},
		{"sku set shoe --sale-starts-at 2020-01-05T20:00:00Z --allow start-in-past --json", true},
		{schedule, false},
		{"sku put shoe --replace", true},
		{schedule, false},
		{"sku bulk shoe --draw-seconds 0 --dry-run", true},
		{"sku bulk shoe --sale-starts-at now", true},
		{"sku pause shoe", false},
		{"sku resume shoe --allow interrupted-draw", true},
		{"sku bulk shoe --pause --idempotency-key pause", false},
		{"sku undo pause --allow interrupted-draw --dry-run", true},
		{"sku undo pause --allow interrupted-draw", true},
		{"sku set shoe --sale-ends-at now", false},
		{"sku set shoe --sale-ends-at=", true},
	} {
		got := runCLI(t, append(strings.Fields(step.command), "--ops-url", "http://"+dev.Ops)...)
		output := got.Stderr
		if strings.Contains(step.command, "--dry-run") {
			output = got.Stdout
		}
		if got.ExitCode != exitOK || strings.Contains(output, "7 units of 1 SKU (shoe)") != step.warns {
			t.Errorf("%s returned %+v, want success (with a warning: %t)", step.command, got, step.warns)
		}
	}
}

// TestNextDropCommandsReportPendingShards also checks that the commands send the user's idempotency key.
func TestNextDropCommandsReportPendingShards(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if key := r.Header.Get("Idempotency-Key"); key != "drop-2" {
			t.Errorf("%s has the key %q, want drop-2", r.URL.Path, key)
		}
		fmt.Fprint(w, `{"sku":"cap","pending_shards":[3]}`)
	}))
	defer node.Close()
	for _, command := range []string{"reset-buyers", "clear-waitlist"} {
		got := runCLI(t, "sku", command, "cap", "--idempotency-key", "drop-2", "--ops-url", node.URL)
		if got.ExitCode != exitOK || !strings.Contains(got.Stdout, "shard 3") {
			t.Errorf("%s exited with %d and printed %s%s, want it to name shard 3", command, got.ExitCode, got.Stdout, got.Stderr)
		}
	}
}

// checkWarningsAboutWaitlist restocks a SKU that has a waitlist, and then schedules its next drop.
func checkWarningsAboutWaitlist(t *testing.T, dev addresses) {
	sku := func(args ...string) clitest.Result {
		return runCLI(t, append(append([]string{"sku"}, args...), "--ops-url", "http://"+dev.Ops)...)
	}
	sku("put", "cap", "--on-hand", "0").ExpectCodeAndStderr(t, exitOK)
	apitest.MustCall(t, http.StatusCreated, http.MethodPost, dev.HTTP, "/v1/waitlist", "cap", map[string]any{"sku": "cap", "quantity": 5, "buyer_id": "ann"})
	await.Until(t, "the SKU shows its waitlist", func() bool { return strings.Contains(sku("get", "cap", "--json").Stdout, `"waiting":1`) })
	for _, isReplay := range []bool{false, true} {
		got := sku("restock", "cap", "1", "--idempotency-key", "delivery")
		if strings.Contains(got.Stdout, "1 waitlist entry is served first.") == isReplay {
			t.Errorf("the restock returned %+v, want it to mention the waitlist unless it is a replay", got)
		}
	}
	if got := sku("set", "cap", "--sale-starts-at", "2999-01-01T00:00:00Z"); !strings.Contains(got.Stderr, "stockade sku clear-waitlist SKU") {
		t.Errorf("the new start returned %+v, want a warning that names the way to clear the waitlist", got)
	}
}
