package server

import (
	"context"
	"net/http"
	"time"

	"stockade/raftfsm"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/httpapi"
	"stockade/shard"
)

// DevOptions are the additions of "stockade dev" to a node. All fields are nil in the other commands.
type DevOptions struct {
	// NodeControlHandler lets the console kill and restart nodes. It is nil without --demo.
	NodeControlHandler http.Handler
	// Clock replaces the system clock. It is nil unless the data is temporary, because log time never goes back.
	Clock DevClock
	// IsSeeded reports whether the SKUs of --seed exist. Until then, the startup and readiness probes fail.
	IsSeeded func() bool
}

// DevClock is a node's clock that a request can advance.
type DevClock interface {
	raftfsm.Clock
	router.DevClock
}

// wallClock returns the function that reads Clock, or nil if there is no such clock.
func (o *DevOptions) wallClock() func() time.Time {
	if o.Clock == nil {
		return nil
	}
	return o.Clock.Wall
}

// Node returns the node that StartNode has started.
func (s *Service) Node() *shard.Node { return s.node }

// probedHealth returns the health that the probes report.
func (s *Service) probedHealth() httpapi.Health {
	if s.Dev.IsSeeded == nil {
		return s.health
	}
	return healthAfterSeeding{Health: s.health, isSeeded: s.Dev.IsSeeded}
}

// healthAfterSeeding delays the startup and readiness probes. The Process does not use it, because the seeding itself
// must wait until the nodes are ready.
type healthAfterSeeding struct {
	httpapi.Health
	isSeeded func() bool
}

// Started implements httpapi.Health.
func (h healthAfterSeeding) Started() bool { return h.isSeeded() && h.Health.Started() }

// Ready implements httpapi.Health.
func (h healthAfterSeeding) Ready(ctx context.Context, strict bool) api.Readiness {
	state := h.Health.Ready(ctx, strict)
	state.Ready = state.Ready && h.isSeeded()
	return state
}
