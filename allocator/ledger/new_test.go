package ledger

import (
	"testing"

	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// newTestState is ledgertest.New for the tests inside this package, which cannot import ledgertest.
func newTestState(t testing.TB, cfg Config) *State {
	t.Helper()
	return newTestStateInFormat(t, cfg, format.Newest)
}

func newTestStateInFormat(t testing.TB, cfg Config, v format.Version) *State {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	upgradeTestState(t, s, v)
	return s
}

func upgradeTestState(t testing.TB, s *State, to format.Version) {
	t.Helper()
	for _, command := range formattest.UpgradeCommands(to) {
		if _, err := s.Apply(command.AppendTo(nil), nil); err != nil {
			t.Fatal(err)
		}
	}
}
