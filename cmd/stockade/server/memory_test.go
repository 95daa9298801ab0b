package server

import (
	"log/slog"
	"math"
	"runtime/debug"
	"testing"

	"stockade/shard"
)

// TestMemoryLimit checks that a memory limit is set unless the user has set one. Without a limit, Go lets the heap
// grow to twice the live size, which gets a container killed.
func TestMemoryLimit(t *testing.T) {
	before := debug.SetMemoryLimit(math.MaxInt64)
	defer debug.SetMemoryLimit(before)
	t.Setenv("GOMEMLIMIT", "1GiB") // The runtime reads this only at startup.
	if setMemoryLimit(slog.New(slog.DiscardHandler)); debug.SetMemoryLimit(-1) != math.MaxInt64 {
		t.Errorf("the user's limit was replaced by %d", debug.SetMemoryLimit(-1))
	}
	t.Setenv("GOMEMLIMIT", "")
	if setMemoryLimit(slog.New(slog.DiscardHandler)); debug.SetMemoryLimit(-1) > 1<<50 {
		t.Errorf("the limit is %d, want one based on the available memory", debug.SetMemoryLimit(-1))
	}
}

// TestFullMemoryDoesNotFlap checks that memory counts as full until the usage drops below resumeBelowMemoryUsage.
func TestFullMemoryDoesNotFlap(t *testing.T) {
	var m memoryMonitor
	for _, step := range []struct {
		used float64
		full bool
	}{{0.99, false}, {1.01, true}, {0.99, true}, {0.96, true}, {0.94, false}, {0.99, false}} {
		if m.record(step.used, 0); (m.Usage() >= 1) != step.full {
			t.Errorf("at %.2f: %.2f is used, want it full: %v", step.used, m.Usage(), step.full)
		}
	}
}

// TestRequestMemoryDoesNotStopSales checks that claimed memory neither fills a node nor hides that it is full.
func TestRequestMemoryDoesNotStopSales(t *testing.T) {
	var m memoryMonitor
	for _, step := range []struct {
		name                string
		live, claimed, want float64
	}{
		{"no requests", 0.5, 0, 0.5},
		{"a large request", 1.25, 0.75, shard.CatalogFullRatio},
		{"the request has ended", 0.5, 0, 0.5},
		{"data grows during a request", 1.25, 0.25, 1},
		{"a claim that is not used", 1, 0.5, 1},
		{"data is purged during a request", 0.75, 0.5, 0.75},
	} {
		if m.record(step.live, step.claimed); m.Usage() != step.want {
			t.Errorf("%s: the usage is %v, want %v", step.name, m.Usage(), step.want)
		}
	}
}
