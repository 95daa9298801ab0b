package history

import (
	"reflect"
	"testing"
)

func TestMerge(t *testing.T) {
	for name, c := range map[string]struct{ first, second, want []Row }{
		"only one node has combined the seconds": {
			first:  []Row{{At: 60, Sold: 3}},
			second: []Row{{At: 61, Sold: 1}, {At: 62, Sold: 2}},
			want:   []Row{{At: 61, Sold: 1}, {At: 62, Sold: 2}},
		},
		"the node that has the seconds missed some": {
			first:  []Row{{At: 60, Sold: 3}, {At: 121, Sold: 4}},
			second: []Row{{At: 60, Sold: 1}, {At: 62, Sold: 1}},
			want:   []Row{{At: 60, Sold: 3}, {At: 121, Sold: 4}},
		},
		"only the less complete copy has the sellout": {
			first:  []Row{{At: 60, Sold: 3}},
			second: []Row{{At: 62, Sold: 1, SoldOutAt: 62}},
			want:   []Row{{At: 60, Sold: 3, SoldOutAt: 62}},
		},
		"the copies have different sellouts": {
			first:  []Row{{At: 60, Sold: 3, SoldOutAt: 70}},
			second: []Row{{At: 60, Sold: 3, SoldOutAt: 65}},
			want:   []Row{{At: 60, Sold: 3, SoldOutAt: 65}},
		},
		"one node missed rejected tokens": {
			first:  []Row{{At: 61, OtherMissedDemand: 1}},
			second: []Row{{At: 61, OtherMissedDemand: 4}},
			want:   []Row{{At: 61, OtherMissedDemand: 4}},
		},
		"each node missed other seconds": {
			first:  []Row{{At: 61, Sold: 1}, {At: 62, Sold: 2, Stock: &ShardStock{Committed: 3}}},
			second: []Row{{At: 62, Sold: 2}, {At: 63, Sold: 3}},
			want:   []Row{{At: 61, Sold: 1}, {At: 62, Sold: 2, Stock: &ShardStock{Committed: 3}}, {At: 63, Sold: 3}},
		},
	} {
		for _, nodes := range [][]map[string][]Row{{{"0": c.first}, {"0": c.second}}, {{"0": c.second}, {"0": c.first}}} {
			if got := mergeCopies(nodes)["0"]; !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		}
	}
}

// In a rolling restart, each node misses other seconds. One of them also misses the first second of the minute.
func TestMergeAfterRollingRestart(t *testing.T) {
	var nodes []map[string][]Row
	for node := range 3 {
		var rows []Row
		for second := range 60 {
			if second/20 != node {
				rows = append(rows, Row{At: int64(60 + second), Sold: 1})
			}
		}
		nodes = append(nodes, map[string][]Row{"0": rows})
	}
	if got := len(mergeCopies(nodes)["0"]); got != 60 {
		t.Errorf("expected a row for each of the 60 seconds, got %d rows", got)
	}
}
