package overload

import (
	"regexp"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"stockade/internal/testutil/testfile"
)

func TestLayersShareOneCounter(t *testing.T) {
	registry := prometheus.NewRegistry()
	router, leader := SharedCounter(registry), SharedCounter(registry)
	router.Count(Memory, 2)
	leader.Count(Memory, 1)
	if got := testutil.ToFloat64(router.WithLabelValues("memory")); got != 3 {
		t.Errorf("the counter is %v, want 3", got)
	}
	// Prometheus computes no increase for a series that starts at 1.
	if got, err := testutil.GatherAndCount(registry); err != nil || got != len(labels)-1 {
		t.Errorf("the registry has %d series and returned %v, want one for each of the %d limits", got, err, len(labels)-1)
	}
}

// TestPagesListEveryLimit compares the limits with the labels that start the rows of each page's tables.
func TestPagesListEveryLimit(t *testing.T) {
	rowStart := regexp.MustCompile("(?m)^\\| ((?:`[a-z-]+`(?:, )?)+) \\|")
	label := regexp.MustCompile("[a-z-]+")
	for _, page := range []string{"router/OVERLOAD.md", "docs/runbooks/StockadeShedding.md"} {
		var got []string
		for _, row := range rowStart.FindAllStringSubmatch(testfile.Read(t, "../../"+page), -1) {
			got = append(got, label.FindAllString(row[1], -1)...)
		}
		if want := labels[None+1:]; !slices.Equal(got, want) {
			t.Errorf("%s lists the limits %q, want %q", page, got, want)
		}
	}
}
