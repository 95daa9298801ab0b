package cli

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/client"
	"stockade/tests/harness/apitest"
)

// TestCommandsReportWarningsOnce checks the warnings of changes that succeed, and that careful changes have none.
func TestCommandsReportWarningsOnce(t *testing.T) {
	suite.Require(t, suite.Slow)
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	expect := func(commandLine, warning string) (stdout string) {
		t.Helper()
		got := runCLI(t, append(strings.Fields(commandLine), "--yes", "--ops-url", "http://"+r.addrs.Ops)...)
		isRight := got.Stderr == ""
		if warning != "" {
			isRight = strings.Count(got.Stderr, "Warning: ") == 1 && strings.Count(got.Stderr, warning) == 1
		}
		if got.ExitCode != exitOK || !isRight {
			t.Errorf("%s: got exit code %d and %q on standard error, want 0 and %q once", commandLine, got.ExitCode, got.Stderr, warning)
		}
		return got.Stdout
	}
	sell := func() string {
		var order api.Reservation
		request := api.ReserveRequest{SKU: "mug", Quantity: 2}
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", client.NewKey(), request).Decode(t, &order)
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
		return order.ID
	}
	const replay = "This is a replay"
	expect("sku put mug --on-hand 10", "")

	id := sell()
	expect("reservation ship "+id+" --all", "")
	expect("reservation return "+id+" --all --from unshipped", "still has 2 sold units")
	expect("reservation return "+id+" --all --from unshipped --json", "still has 2 sold units")
	cancelShipment := "reservation cancel-shipment " + id + " --all --idempotency-key label --happened-at " + api.TimeOf(time.Now()).String()
	expect(cancelShipment, "")
	expect(cancelShipment, replay)
	for _, isRepeated := range []bool{false, true} {
		got := expect("reservation return "+id+" --all --from unshipped", "")
		if strings.Contains(got, "Nothing was changed") != isRepeated {
			t.Errorf("the cancellation (repeated: %t) printed %q, want only a repeat to say that nothing was changed", isRepeated, got)
		}
	}
	expect("reservation ship "+sell()+" --all", "")

	for _, commandLine := range []string{
		"sku restock mug 1", "sku reset-buyers mug", "sku buyer mug ann --reset", "sku clear-waitlist mug", "sku set mug --low-at 1",
		"sku resume mug", "sku bulk mug --pause",
	} {
		expect(commandLine, "")
		expect(commandLine+" --idempotency-key first", "")
		expect(commandLine+" --idempotency-key first", replay)
	}
	replayed := runCLI(t, "sku", "bulk", "mug", "--pause", "--idempotency-key", "first", "--yes", "--ops-url", "http://"+r.addrs.Ops)
	if !strings.HasPrefix(replayed.Stdout, "Nothing was changed now.") {
		t.Errorf("the replay of a bulk change printed %q, want it to say first that nothing was changed", replayed.Stdout)
	}

	for _, commandLine := range []string{"sku set mug", "sku bulk mug", "sku put mug --replace"} {
		expect("sku set mug --sale-ends-at 2020-01-01T00:00:00Z", "")
		expect(commandLine+" --sale-ends-at 2999-01-01T00:00:00Z", "reopens the ended sale")
	}
}
