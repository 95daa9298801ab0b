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

// reloadOnSIGHUP reads the settings again at each SIGHUP, until stop is called. Certificates and gossip
// keys need no signal: see follow.
func (p *Process) reloadOnSIGHUP(load Loader) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			p.reloadSettings(load)
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}

// reloadSettings takes over what can change while a process runs, and names the rest.
func (p *Process) reloadSettings(load Loader) {
	next, err := load()
	if err != nil {
		p.Log.Error("cannot reload the configuration; keeping the previous settings", "error", err)
		return
	}
	var needRestart []string
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if name != "log-level" && next.Text(name) != p.settings.Text(name) {
			needRestart = append(needRestart, name)
		}
	}
	_ = p.level.UnmarshalText([]byte(next.Text("log-level"))) // checked when loaded
	p.Log.Info("configuration reloaded", "log_level", next.Text("log-level"))
	if len(needRestart) > 0 {
		p.Log.Warn("some changed settings require a restart", "settings", needRestart)
	}
}
