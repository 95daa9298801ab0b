package missing

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"stockade/raftfsm/events"
	"stockade/router/api"
)

// skuSettings is the part of a SKU's event that a policy change, a pause or a resumption changes.
type skuSettings struct {
	Paused      bool  `json:"paused"`
	SafetyStock int64 `json:"safety_stock"`
	api.Policy
}

func settingsOf(sku *api.SKUSummary) skuSettings {
	return skuSettings{Paused: sku.Paused, SafetyStock: sku.SafetyStock, Policy: sku.Policy}
}

// settingsEvent is an event that has created a SKU or changed its settings.
type settingsEvent struct {
	id       string
	position events.Position
	settings skuSettings
}

// describeSettingsEvents says for the ID of each such event what it has changed, as the predicate of a sentence.
func (c *collector) describeSettingsEvents() map[string]string {
	predicates := make(map[string]string)
	for sku, all := range c.settingsEvents {
		slices.SortFunc(all, func(a, b settingsEvent) int { return comparePositions(a.position, b.position) })
		previous := c.backup.settings(sku)
		for _, e := range slices.CompactFunc(all, func(a, b settingsEvent) bool { return a.id == b.id }) {
			predicates[e.id] = describeDifference(previous, e.settings)
			previous = e.settings
		}
	}
	return predicates
}

func describeDifference(before, after skuSettings) string {
	var predicates []string
	switch {
	case after.Paused && !before.Paused:
		predicates = append(predicates, "was paused")
	case before.Paused && !after.Paused:
		predicates = append(predicates, "was resumed")
	}
	before.Paused = after.Paused
	if changes := describeChangedFields(before, after); len(changes) > 0 {
		predicates = append(predicates, "changed "+strings.Join(changes, ", "))
	}
	return cmp.Or(strings.Join(predicates, " and "), "was changed, but not in its policy: check its metadata and components")
}

func describeChangedFields(before, after skuSettings) (changes []string) {
	oldFields, newFields := fieldsOf(before), fieldsOf(after)
	names := slices.AppendSeq(slices.Collect(maps.Keys(oldFields)), maps.Keys(newFields))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !bytes.Equal(oldFields[name], newFields[name]) {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", name,
				cmp.Or(string(oldFields[name]), "none"), cmp.Or(string(newFields[name]), "none")))
		}
	}
	return changes
}

func fieldsOf(settings skuSettings) (fields map[string]json.RawMessage) {
	text, _ := json.Marshal(settings) // The settings have only numbers, texts and times.
	_ = json.Unmarshal(text, &fields)
	return fields
}

// notePausedSKUs records which of the given SKUs were paused at the end of the sources.
func (c *collector) notePausedSKUs(skus []string) {
	for _, sku := range skus {
		isPaused := c.backup.settings(sku).Paused
		if newest, ok := c.newestSKUEvents[sku]; ok {
			isPaused = newest.isPaused
		}
		if isPaused {
			c.result.PausedSKUs[sku] = true
		}
	}
}

// pauseState is whether a SKU was paused at a position in the log of its anchor shard.
type pauseState struct {
	position events.Position
	isPaused bool
}

// addSettings records the settings in a SKU's event.
func (c *collector) addSettings(id EventID, e *api.Event) {
	sku, position := e.Data.SKU, id.statePosition()
	if c.newestSKUEvents[sku.SKU].position.Before(position) {
		c.newestSKUEvents[sku.SKU] = pauseState{position, sku.Paused}
	}
	if e.Type == api.EventSKUChanged || e.Type == api.EventSKUCreated {
		c.settingsEvents[sku.SKU] = append(c.settingsEvents[sku.SKU], settingsEvent{id.String(), position, settingsOf(sku)})
	}
}
