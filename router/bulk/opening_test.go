package bulk

import (
	"testing"
	"time"

	"stockade/router/api"
)

func TestOnlyClosesSales(t *testing.T) {
	now := api.TimeOf(time.Date(2027, time.March, 2, 0, 0, 0, 0, time.UTC))
	for _, tt := range []struct {
		action Action
		want   bool
	}{
		{Action{Rules: `{"sale_ends_at":"2027-03-01T00:00:00Z"}`}, true},
		{Action{Rules: `{"sale_ends_at":"2027-03-03T00:00:00Z"}`}, false},
		{Action{Rules: `{"sale_ends_at":null}`}, false},
		{Action{Rules: `{"sale_starts_at":"2027-03-03T00:00:00Z"}`}, true},
		{Action{Rules: `{"sale_starts_at":"2027-03-03T00:00:00Z","draw_seconds":null}`}, false},
		{Action{Rules: `{"sale_starts_at":"2027-03-01T00:00:00Z"}`}, false},
		{Action{Paused: new(false)}, false},
	} {
		if got := tt.action.OnlyClosesSales(now); got != tt.want {
			t.Errorf("OnlyClosesSales of %+v returned %v, want %v", tt.action, got, tt.want)
		}
	}
}
