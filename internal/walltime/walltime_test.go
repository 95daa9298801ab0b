package walltime

import (
	"testing"
	"time"
)

func TestAgreed(t *testing.T) {
	const second, hour, century = time.Second, time.Hour, 100 * 365 * 24 * time.Hour
	correct := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		nodes   int
		offsets []time.Duration
		want    time.Duration
		unknown bool
	}{
		"the median of three":         {nodes: 3, offsets: []time.Duration{second, -second, 0}},
		"one clock is ahead":          {nodes: 3, offsets: []time.Duration{hour, second, 0}},
		"one clock is behind":         {nodes: 3, offsets: []time.Duration{-hour, second, 0}},
		"the earlier of two":          {nodes: 3, offsets: []time.Duration{second, 0}},
		"two of five are ahead":       {nodes: 5, offsets: []time.Duration{hour, hour, 0, 0, 0}},
		"a single node":               {nodes: 1, offsets: []time.Duration{hour}, want: hour},
		"two clocks differ":           {nodes: 3, offsets: []time.Duration{hour, 0}, unknown: true},
		"all clocks differ":           {nodes: 3, offsets: []time.Duration{2 * hour, hour, 0}, unknown: true},
		"half of the nodes agree":     {nodes: 4, offsets: []time.Duration{hour, hour, 0, 0}, unknown: true},
		"a minority responds":         {nodes: 3, offsets: []time.Duration{0}, unknown: true},
		"the majority is implausible": {nodes: 3, offsets: []time.Duration{2 * century, 2 * century, 0}, unknown: true},
	} {
		var walls []time.Time
		for _, offset := range test.offsets {
			walls = append(walls, correct.Add(offset))
		}
		got, ok := Agreed(walls, test.nodes)
		if ok == test.unknown || ok && got.Sub(correct) != test.want {
			t.Errorf("%s: got the offset %v (known: %v), want %v (known: %v)", name, got.Sub(correct), ok, test.want, !test.unknown)
		}
	}
}
