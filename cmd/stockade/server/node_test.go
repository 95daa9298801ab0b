package server

import (
	"log/slog"
	"testing"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
	"stockade/shard"
)

func TestOmittedZoneKeepsStoredZone(t *testing.T) {
	dir := t.TempDir()
	configWith := func(flags ...string) shard.Config {
		t.Helper()
		cfg, err := buildNodeConfig(nodeSettings(t, append(flags, "--data-dir", dir)...))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	first := configWith("--id", "a", "--initial-cluster", "a=a:8402", "--shards", "1", "--zone", "z1")
	simtime.Test(t, func(t *testing.T) {
		first.Listen = "a:8402"
		first.Network = memnet.New().Host(first.Listen)
		first.Clock = simtime.Clock{}
		first.Logger = slog.New(slog.DiscardHandler)
		node, err := shard.Open(t.Context(), first)
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	})

	for want, flags := range map[string][]string{"z1": nil, "z2": {"--zone", "z2"}, "": {"--zone", ""}} {
		if got := configWith(flags...).Zone; got != want {
			t.Errorf("after a restart with the flags %q, the zone is %q, want %q", flags, got, want)
		}
	}
}
