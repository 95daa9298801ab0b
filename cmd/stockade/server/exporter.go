package server

import (
	"context"

	"github.com/coreos/go-systemd/v22/daemon"
)

// RunExporter calls export with the lifecycle of a service: it notifies systemd, and reloads the log level on SIGHUP.
// The process is ready without a connection to its destination, because it may be on standby, and retries by itself.
func (p *Process) RunExporter(ctx context.Context, load SettingsLoader, export func(context.Context) error) error {
	stop := p.reloadOnSIGHUP(load)
	defer stop()
	setMemoryLimit(p.Log)
	p.notifySystemd(daemon.SdNotifyReady)
	defer p.notifySystemd(daemon.SdNotifyStopping)
	return export(ctx)
}
