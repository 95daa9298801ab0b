package warnings

import (
	"fmt"

	"stockade/router/api"
)

// A Subject is something that the components of a bundle have instead of the bundle.
type Subject string

// These constants are the subjects of the writes that accept a bundle, but have no effect on it.
const (
	BuyerLimits Subject = "per-buyer limits"
	Waitlists   Subject = "waitlists"
	SoldUnits   Subject = "sold units"
)

// NoEffectOnBundle returns the warning for a write to a SKU with the given components, if it has any.
func NoEffectOnBundle(sku string, components []api.Component, subject Subject) string {
	if len(components) == 0 {
		return ""
	}
	names := make([]string, len(components))
	for i, component := range components {
		names[i] = component.SKU
	}
	return fmt.Sprintf("This change has no effect on %s, because it is a bundle, and %s belong to its components. "+
		"Make the change for each component instead: %s.", sku, subject, listNames(names))
}
