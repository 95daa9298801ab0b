package router

import (
	"context"

	"stockade/shard/cluster/clusterconfig"
)

// ConfigChange describes how one request has changed the cluster configuration.
type ConfigChange struct {
	clusterconfig.Transition
	// IsReplay is true if an earlier attempt with the same idempotency key had made the change.
	IsReplay bool
}

type configChangeObserverKey struct{}

// WithConfigChangeObserver returns a context whose successful changes of the cluster configuration are passed to observe.
// The operation calls observe before it returns.
func WithConfigChangeObserver(ctx context.Context, observe func(ConfigChange)) context.Context {
	return context.WithValue(ctx, configChangeObserverKey{}, observe)
}

// reportConfigChange passes a change to the observer of ctx, if there is one.
func reportConfigChange(ctx context.Context, change clusterconfig.Change, transition clusterconfig.Transition) {
	if observe, ok := ctx.Value(configChangeObserverKey{}).(func(ConfigChange)); ok {
		observe(ConfigChange{Transition: transition, IsReplay: transition.Before.HasApplied(change)})
	}
}
