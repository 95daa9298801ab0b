// Package overloadtest checks which overload limits have rejected requests in a test.
package overloadtest

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/overload"
)

// ExpectOnly checks that a counter has counted n rejections for one limit, and none for the others.
func ExpectOnly(t testing.TB, counter *overload.Counter, limit overload.Limit, n int) {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(counter)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]int)
	for _, series := range families[0].GetMetric() {
		if count := int(series.GetCounter().GetValue()); count > 0 {
			got[series.GetLabel()[0].GetValue()] = count
		}
	}
	if want := map[string]int{limit.String(): n}; !maps.Equal(got, want) {
		t.Errorf("the rejections by limit are %v, want %v", got, want)
	}
}
