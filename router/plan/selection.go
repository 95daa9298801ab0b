package plan

import (
	"fmt"

	"stockade/router/api"
)

// This file has the rules for the SKUs that a request names.

// UnknownExclusions returns the objection to a bulk change that excludes names that no SKU has.
func UnknownExclusions(names []string) api.Objection {
	return api.Objection{
		Code: api.ObjectionUnknownExclusion,
		Detail: fmt.Sprintf("These excluded SKUs do not exist: %s. If a name is mistyped, the change would include the SKU that "+
			"you meant to exclude. Check the names, which are case-sensitive.", listNames(names)),
		Count: len(names),
		SKUs:  names[:min(len(names), maxListedSKUs)],
	}
}

// A BundleSubject is something that the components of a bundle have instead of the bundle.
type BundleSubject string

// These constants are the subjects of the writes that would have no effect on a bundle.
const (
	BuyerLimits BundleSubject = "per-buyer limits"
	Waitlists   BundleSubject = "waitlists"
	SoldUnits   BundleSubject = "sold units"
)

// NoEffectOnBundle is the error for a write that names a bundle instead of its components.
type NoEffectOnBundle struct {
	SKU        string
	Components []api.Component
	Subject    BundleSubject
}

// Error returns the message for users, without its final period.
func (e *NoEffectOnBundle) Error() string {
	names := make([]string, len(e.Components))
	for i, component := range e.Components {
		names[i] = component.SKU
	}
	return fmt.Sprintf("SKU %s is a bundle, and %s belong to its components. Make the change for each component instead: %s",
		e.SKU, e.Subject, listNames(names))
}
