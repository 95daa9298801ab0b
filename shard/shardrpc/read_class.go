package shardrpc

import (
	"context"

	"stockade/allocator"
)

type classKey struct{}

// WithClass gives the reads of a request its class. Reads without a class are urgent. If ctx already has a class, it
// keeps that class, so that all steps of an urgent request are urgent.
func WithClass(ctx context.Context, class allocator.Class) context.Context {
	if ctx.Value(classKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, classKey{}, class)
}

// isUrgentRead reports whether a read with the given context goes before the reads of a crowd.
func isUrgentRead(ctx context.Context) bool {
	class, hasClass := ctx.Value(classKey{}).(allocator.Class)
	return !hasClass || class.IsUrgent()
}
