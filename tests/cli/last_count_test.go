package cli

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testfile"
	"stockade/router/api"
	"stockade/tests/harness/apitest"
)

// TestCommandsNameTheLastCount enters movements eight days after a count.
func TestCommandsNameTheLastCount(t *testing.T) {
	suite.Require(t, suite.Slow)
	r := startCLI(t, clitest.WithFreePortFlags("dev")...)
	expect := func(commandLine, want string) {
		t.Helper()
		got := runCLI(t, append(strings.Fields(commandLine), "--yes", "--ops-url", "http://"+r.addrs.Ops)...)
		if got.ExitCode != exitOK || strings.Count(got.Stdout+got.Stderr, want) != 1 {
			t.Errorf("%s: got %+v, want exit code 0 and %q once", commandLine, got, want)
		}
	}
	sell := func(sku, key string) string {
		var order api.Reservation
		request := api.ReserveRequest{SKU: sku, Quantity: 4}
		apitest.MustCall(t, http.StatusCreated, http.MethodPost, r.addrs.HTTP, "/v1/reservations", key, request).Decode(t, &order)
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.HTTP, "/v1/reservations/"+order.ID+"/confirm", "", nil)
		return order.ID
	}
	expect("sku put mug --on-hand 10", "Created")
	countedAt := time.Now().Add(time.Minute)
	before := api.TimeOf(countedAt.Add(-time.Second)).String()
	advanceClock := func(to time.Time) {
		apitest.MustCall(t, http.StatusOK, http.MethodPost, r.addrs.Ops, "/v1/dev/advance-clock", "", map[string]any{"to": api.TimeOf(to)})
	}
	advanceClock(countedAt.Add(time.Minute))
	expect("sku count mug 10 --counted-at "+api.TimeOf(countedAt).String(), "last counted")
	advanceClock(countedAt.Add(8 * 24 * time.Hour))

	id := sell("mug", "first")
	note := testfile.Write(t, "note.csv", "SKU,Quantity\nmug,1\n")
	expect("sku get mug", "last counted")
	for _, commandLine := range []string{
		"sku bulk mug --delta 1", "sku import " + note + " --delivery DN-1", "reservation ship " + id + " --all",
		"reservation return " + id + " mug=1 --from shipped",
	} {
		expect(commandLine, "The last count was at "+countedAt.Format(time.DateTime))
	}
	for _, commandLine := range []string{
		"sku restock mug 1", "sku bulk mug --delta 1", "sku import " + note + " --delivery DN-2", "reservation return " + id + " mug=1 --from shipped",
	} {
		expect(commandLine+" --happened-at "+before, "already includes")
	}
	keyedReturn := "reservation return " + id + " mug=1 --from shipped --json --idempotency-key k --happened-at " + before
	expect(keyedReturn, "Warning: mug: The stock on hand does not change")
	expect(keyedReturn, "Warning: ") // A replay has only its own warning.
}
