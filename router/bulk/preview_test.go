package bulk

import (
	"testing"
	"time"

	"stockade/router/api"
)

func TestEmergencyActions(t *testing.T) {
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
		{Action{Rules: `{"sale_ends_at":"2027-03-01T00:00:00Z","limit_group":"tee"}`}, false},
		{Action{Paused: new(false)}, false},
		{Action{Paused: new(true)}, true},
		{Action{Delta: -1}, true},
		{Action{Delta: 1}, false},
		{Action{SoldBefore: now}, true},
		{Action{Delete: true}, false},
	} {
		change, err := tt.action.asChange()
		if got := change.IsEmergency(now); err != nil || got != tt.want {
			t.Errorf("IsEmergency of %+v returned %v with the error %v, want %v", tt.action, got, err, tt.want)
		}
	}
}
