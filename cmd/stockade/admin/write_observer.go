package admin

import (
	"context"
	"net/http"
)

type writeObserverKey struct{}

// WithWriteObserver returns a context in which a Client calls beforeWrite before each request that may change
// something. Concurrent requests call it concurrently.
func WithWriteObserver(ctx context.Context, beforeWrite func()) context.Context {
	return context.WithValue(ctx, writeObserverKey{}, beforeWrite)
}

func notifyWriteObserver(ctx context.Context, r Request) {
	if beforeWrite, ok := ctx.Value(writeObserverKey{}).(func()); ok && r.Method != http.MethodGet {
		beforeWrite()
	}
}
