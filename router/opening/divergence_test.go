package opening

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"stockade/router/api"
)

func TestGroupCheck(t *testing.T) {
	const now, future, past = api.Time(1_000_000), api.Time(2_000_000), api.Time(1000)
	type skus = map[string]Terms
	size := Terms{"shoe", 2, future, 60}
	lowerLimit := Terms{"shoe", 1, future, 60}
	later := Terms{"shoe", 2, future + 1, 60}
	drawn := Terms{"shoe", 2, past, 60}
	for name, test := range map[string]struct {
		current, changes skus
		want             string
	}{
		"one limit":           {skus{"a": size, "b": size}, skus{"a": lowerLimit}, "per-buyer limits"},
		"one start":           {skus{"a": size, "b": size}, skus{"a": later}, "start times"},
		"one draw":            {skus{"a": size, "b": size}, skus{"a": {"shoe", 2, future, 0}}, "draw lengths"},
		"all sizes":           {skus{"a": size, "b": size}, skus{"a": later, "b": later}, ""},
		"the last size":       {skus{"a": later, "b": size}, skus{"b": later}, ""},
		"other terms":         {skus{"a": lowerLimit, "b": size}, skus{"a": {"shoe", 1, future + 1, 60}, "b": later}, ""},
		"a new size":          {skus{"a": size}, skus{"b": {"shoe", 1, 0, 0}}, "per-buyer limits, start times and draw lengths"},
		"a new group":         {nil, skus{"a": size, "b": later}, "start times"},
		"a size that leaves":  {skus{"a": size, "b": size}, skus{"a": later, "b": {}}, ""},
		"a finished draw":     {skus{"a": drawn}, skus{"b": {"shoe", 2, 0, 0}}, ""},
		"a new draw for one":  {skus{"a": drawn, "b": drawn}, skus{"a": size}, "start times"},
		"a SKU without group": {skus{"a": {"", 1, 0, 0}}, skus{"a": {"", 2, 0, 0}, "b": {"", 3, 0, 0}}, ""},
	} {
		var check GroupCheck
		for sku, after := range test.changes {
			check.Add(sku, test.current[sku], after)
		}
		read := func(context.Context, string) (skus, error) { return maps.Clone(test.current), nil }
		got := SummarizeDivergences(check.Find(t.Context(), read, now))
		if test.want == "" && got != "" || test.want != "" && !strings.Contains(got, `"shoe" with different `+test.want+".") {
			t.Errorf("changing %s gives the warning %q, want one about %q", name, got, test.want)
		}
	}
}

func TestGroupCheckLimitsItsReads(t *testing.T) {
	var check GroupCheck
	for i := range 2 * maxGroupReads {
		check.Add(fmt.Sprint("sku-", i), Terms{}, Terms{group: fmt.Sprint("group-", i)})
	}
	for _, test := range []struct {
		err       error
		wantReads int
		want      string
	}{{nil, maxGroupReads, ""}, {errors.New("no leader"), 1, GroupsNotCompared}} {
		reads := 0
		got := SummarizeDivergences(check.Find(t.Context(), func(context.Context, string) (map[string]Terms, error) {
			reads++
			return nil, test.err
		}, 0))
		if reads != test.wantReads || got != test.want {
			t.Errorf("with the error %v, the check made %d reads and warns %q, want %d and %q", test.err, reads, got, test.wantReads, test.want)
		}
	}
}
