package eventscmd

import (
	"fmt"
	"slices"
	"strings"

	"stockade/cmd/stockade/suggest"
	"stockade/router/api"
	"stockade/router/httpapi"
)

// eventTypeNames returns the names of all event types in alphabetical order.
func eventTypeNames() (names []string) {
	for _, t := range httpapi.EventTypes() {
		names = append(names, string(t))
	}
	return names
}

// parseEventTypes converts names to event types. It rejects an unknown name, because a misspelled filter would silently
// drop events.
func parseEventTypes(names []string) (types []api.EventType, err error) {
	known := eventTypeNames()
	for _, name := range names {
		name = strings.TrimSpace(name)
		if !slices.Contains(known, name) {
			choices := suggest.Closest(name, known)
			if len(choices) == 0 {
				choices = known
			}
			return nil, fmt.Errorf("%q is not an event type: choose from %s", name, strings.Join(choices, ", "))
		}
		types = append(types, api.EventType(name))
	}
	return types, nil
}

// includesOrders reports whether a selection of event types can include the events of an order. An empty selection stands
// for all types.
func includesOrders(types []api.EventType) bool {
	isOfReservation := func(t api.EventType) bool { return strings.HasPrefix(string(t), "reservation.") }
	return len(types) == 0 || slices.ContainsFunc(types, isOfReservation)
}
