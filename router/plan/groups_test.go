package plan

import (
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/router/policy"
)

func TestFindDivergence(t *testing.T) {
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
		var groups Groups
		for sku, after := range test.changes {
			groups.Add(&Plan{Change: &Change{SKU: sku}, Before: stateWith(test.current[sku]), After: stateWith(after)})
		}
		var got string
		if slices.Contains(groups.Changed(), "shoe") {
			divergence, _ := groups.FindDivergence("shoe", test.current, now)
			got = divergence.Warning
		}
		if test.want == "" && got != "" || test.want != "" && !strings.Contains(got, `"shoe" with different `+test.want+".") {
			t.Errorf("changing %s gives the warning %q, want one about %q", name, got, test.want)
		}
	}
}

func stateWith(t Terms) *State {
	request := api.PolicyRequest{LimitGroup: t.group, MaxPerBuyer: t.maxPerBuyer, SaleStartsAt: t.startsAt, DrawSeconds: t.drawSeconds}
	return &State{Settings: api.PatchSKURequest{PolicyRequest: request}}
}

func TestStoredPolicyHasTheTermsOfItsSettings(t *testing.T) {
	want := Terms{"shoe", 2, 2_000_000, 60}
	state := stateWith(want)
	if got := TermsOf(new(policy.ToStored(&state.Settings))); got != want || termsOfState(state) != want {
		t.Errorf("the stored policy has the terms %+v and its settings have %+v, want %+v", got, termsOfState(state), want)
	}
}

func TestSecondSpellings(t *testing.T) {
	type move struct{ sku, from, to string }
	for name, test := range map[string]struct {
		sizes map[string]int
		moves []move
		want  []string
	}{
		"a new group":                     {nil, []move{{"a", "", "tee"}, {"b", "", "tee"}}, nil},
		"an existing group":               {map[string]int{"tee": 1}, []move{{"a", "", "tee"}}, nil},
		"a second spelling":               {map[string]int{"TEE": 1}, []move{{"a", "", "tee"}, {"b", "", "tee"}}, []string{"a", "b"}},
		"two spellings in one request":    {nil, []move{{"a", "", "Tee"}, {"b", "", "tee"}, {"c", "", "Tee"}}, []string{"b"}},
		"one of two existing spellings":   {map[string]int{"TEE": 1, "tee": 1}, []move{{"a", "", "TEE"}, {"b", "", "tee"}}, nil},
		"a rename of the whole group":     {map[string]int{"TEE": 2}, []move{{"a", "TEE", "tee"}, {"b", "TEE", "tee"}}, nil},
		"a rename beside a new member":    {map[string]int{"TEE": 1}, []move{{"a", "TEE", "tee"}, {"b", "", "TEE"}}, []string{"a"}},
		"a rename to two spellings":       {map[string]int{"Tee": 2}, []move{{"a", "Tee", "tee"}, {"b", "Tee", "TEE"}}, []string{"a", "b"}},
		"a rename of a part of the group": {map[string]int{"TEE": 2}, []move{{"a", "TEE", "tee"}}, []string{"a"}},
	} {
		var groups Groups
		for _, m := range test.moves {
			groups.Add(&Plan{Change: &Change{SKU: m.sku}, Before: stateWith(Terms{group: m.from}), After: stateWith(Terms{group: m.to})})
		}
		var got []string
		for _, objection := range groups.SecondSpellings(test.sizes) {
			got = append(got, objection.SKUs...)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the SKUs %v meet an objection, want %v", name, got, test.want)
		}
	}
}
