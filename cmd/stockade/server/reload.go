package server

import (
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"stockade/cmd/stockade/settings"
)

// SettingsLoader loads a command's settings from all sources. A server calls it at startup and on SIGHUP.
type SettingsLoader func() (settings.Values, error)

// reloadOnSIGHUP reloads the settings on each SIGHUP until stop is called. Certificates and gossip keys need no
// signal, because Service.reloadPeriodically reloads them.
func (p *Process) reloadOnSIGHUP(load SettingsLoader) (stop func()) {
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

// reloadSettings loads the settings again and applies the log level. It logs the names of other changed settings,
// which require a restart.
func (p *Process) reloadSettings(load SettingsLoader) {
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
	_ = p.logLevel.UnmarshalText([]byte(next.Text("log-level"))) // The value was validated when it was loaded.
	p.Log.Info("configuration reloaded", "log_level", next.Text("log-level"))
	if len(needRestart) > 0 {
		p.Log.Warn("some changed settings require a restart", "settings", needRestart)
	}
}
