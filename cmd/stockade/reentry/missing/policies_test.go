package missing

import "testing"

func TestChangedPolicyIsDescribed(t *testing.T) {
	const unchanged = `"default_ttl_seconds":600,"max_ttl_seconds":2592000,"late_confirm":"retake"`
	changed := func(index int, fields string) string {
		return event(index, "sku.changed", `"sku":{"sku":"tee","on_hand":99,`+unchanged+fields+`}`)
	}
	for _, c := range []struct {
		events, want string
		wantPaused   bool
	}{
		{changed(11, `,"paused":true`), "tee was paused", true},
		{changed(11, `,"paused":true`) + changed(12, ""), "tee was resumed", false},
		{changed(11, `,"paused":true,"low_at":5`), "tee was paused and changed low_at from 0 to 5", true},
		{changed(11, "") + changed(12, `,"low_at":5`), "tee changed low_at from 0 to 5", false},
		{changed(11, `,"paused":true`) + changed(12, `,"paused":true,"safety_stock":2`), "tee changed safety_stock from 0 to 2", true},
	} {
		changes, err := newFixture(t).read(t, lastEventInBackup+c.events)
		check(t, err)
		if got := changes.Listed[len(changes.Listed)-1].Description; got != c.want || changes.PausedSKUs["tee"] != c.wantPaused {
			t.Errorf("the last change is %q with the paused SKUs %v, want %q with paused=%t", got, changes.PausedSKUs, c.want, c.wantPaused)
		}
	}
}
