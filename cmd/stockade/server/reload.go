package server

import (
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"stockade/cmd/stockade/settings"
)

// Loader reads the settings of a command, from everywhere that they may come from.
type Loader func() (settings.Values, error)

// onHangup reads the settings again at each SIGHUP, until stop is called. Certificates and gossip
// keys need no signal: see follow.
func (p *Process) onHangup(load Loader) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			p.reload(load)
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}

// reload takes over what can change while a process runs, and names the rest.
func (p *Process) reload(load Loader) {
	next, err := load()
	if err != nil {
		p.Log.Error("cannot reload the configuration; keeping the previous settings", "error", err)
		return
	}
	var others []string
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if name != "log-level" && next.Text(name) != p.settings.Text(name) {
			others = append(others, name)
		}
	}
	_ = p.level.UnmarshalText([]byte(next.Text("log-level"))) // checked when loaded
	p.Log.Info("configuration reloaded", "log_level", next.Text("log-level"))
	if len(others) > 0 {
		p.Log.Warn("some changed settings require a restart", "settings", others)
	}
}
