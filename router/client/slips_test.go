package client

import (
	"bytes"
	"log"
	"os"
	"strings"
	"testing"

	"stockade/router/api"
)

// TestSlipsAreLoggedOnce makes each call twice. The argument sweep in tests/clients checks the requests.
func TestSlipsAreLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	log.SetOutput(&logged) // The default logger of slog writes there.
	defer log.SetOutput(os.Stderr)

	f := &fakeNodes{reply: replyReserved}
	runInVirtualTime(t, Config{}, f, func(t *testing.T, c *Client) {
		ctx := t.Context()
		empty := []api.Line{}
		one := []api.Line{{SKU: "mug", Quantity: 1}}
		for _, row := range []struct {
			name   string
			call   func() (*api.Reservation, error)
			advice string // It is empty if the call must not warn.
		}{
			{"Confirm without lines", func() (*api.Reservation, error) { return c.Confirm(ctx, "r-1") }, ""},
			{"Return with a line", func() (*api.Reservation, error) { return c.Return(ctx, "", "r-1", one...) }, ""},
			{"ConfirmRevision 1", func() (*api.Reservation, error) { return c.ConfirmRevision(ctx, "r-1", 1) }, ""},
			{"ReturnFrom a buyer", func() (*api.Reservation, error) { return c.ReturnFrom(ctx, "", "r-1", "ann") }, ""},
			{"Change of any revision", func() (*api.Reservation, error) {
				return c.Change(ctx, "", "r-1", 0, api.ChangeRequest{TTLSeconds: 60})
			}, ""},
			{"Exchange that only removes", func() (*api.Reservation, error) {
				return c.Exchange(ctx, "", "r-1", api.ExchangeRequest{Lines: empty, InsteadOf: one})
			}, ""},
			{"empty Confirm", func() (*api.Reservation, error) { return c.Confirm(ctx, "r-1", empty...) }, "len(lines)"},
			{"empty Ship", func() (*api.Reservation, error) { return c.Ship(ctx, "", "r-1", empty...) }, "len(lines)"},
			{"empty Return", func() (*api.Reservation, error) { return c.Return(ctx, "", "r-1", empty...) }, "len(lines)"},
			{"empty CancelShipment", func() (*api.Reservation, error) {
				return c.CancelShipment(ctx, "", "r-1", api.CancelShipmentRequest{Lines: empty})
			}, "len(lines)"},
			{"empty Change", func() (*api.Reservation, error) {
				return c.Change(ctx, "", "r-1", 1, api.ChangeRequest{Lines: empty, TTLSeconds: 60})
			}, "Call Cancel"},
			{"ConfirmRevision 0", func() (*api.Reservation, error) { return c.ConfirmRevision(ctx, "r-1", 0) }, "max(r.Revision, 1)"},
			{"ReturnFrom a state", func() (*api.Reservation, error) { return c.ReturnFrom(ctx, "", "r-1", "unshipped") }, "ReturnAs"},
		} {
			logged.Reset()
			for range 2 {
				if _, err := row.call(); err != nil {
					t.Errorf("%s returned %v, want success", row.name, err)
				}
			}
			got := logged.String()
			if row.advice == "" && got != "" {
				t.Errorf("%s logged %q, want nothing", row.name, got)
			}
			if row.advice != "" && (strings.Count(got, "WARN") != 1 || !strings.Contains(got, row.advice)) {
				t.Errorf("%s logged %q, want one warning with %q", row.name, got, row.advice)
			}
		}
	})
}
