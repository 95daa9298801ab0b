package server

import (
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

const (
	// notifyTimeout is how long the process waits for systemd to accept a notification.
	notifyTimeout = time.Second
	// maxPendingNotifications limits the notifications that wait for a systemd whose socket is full.
	maxPendingNotifications = 8
)

// notifySystemd sends a state change to systemd. It does nothing unless the process runs as a Type=notify unit.
//
// A notification stays pending after notifyTimeout, because systemd would kill a process whose READY=1 was lost. Its
// goroutine ends when systemd reads the socket.
func (p *Process) notifySystemd(state string) {
	select {
	case p.pendingNotifications <- struct{}{}:
	default:
		p.Log.Warn("cannot notify systemd, because it has not read the earlier notifications", "state", state)
		return
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		if _, err := daemon.SdNotify(false, state); err != nil {
			p.Log.Warn("cannot notify systemd", "state", state, "error", err)
		}
		<-p.pendingNotifications
	}()
	select {
	case <-sent:
	case <-time.After(notifyTimeout):
		p.Log.Warn("continuing although systemd has not read a notification yet", "state", state)
	}
}
