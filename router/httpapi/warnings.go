package httpapi

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/bulk"
	"stockade/router/warnings"
)

// This file gathers the facts for the warnings of successful writes. Packages warnings and opening have the rules. A
// failed read omits a warning, and never fails the write.

// appendWarning adds the field "warning" to the JSON object with which b ends, unless the warning is empty.
func appendWarning(b []byte, warning string) []byte {
	if warning == "" {
		return b
	}
	return append(appendString(append(b[:len(b)-len("}")], `,"warning":`...), warning), '}')
}

// bundleWarning returns the warning for a write that has no effect on a bundle. anchor is nil if the SKU was not read.
func bundleWarning(anchor *allocator.BucketReport, subject warnings.Subject) string {
	if anchor == nil {
		return ""
	}
	components, _ := router.ComponentsAndMetadata(anchor)
	return warnings.NoEffectOnBundle(string(anchor.SKU), components, subject)
}

// countWarning returns the warning for a stock movement that the SKU's last count already includes. previous is the SKU
// before the request, or nil. A replay has its first attempt's time, which may have preceded that count.
func countWarning(previous *allocator.BucketReport, happenedAt api.Time, result *router.SKUChangeResult) string {
	if previous == nil || result.Replayed {
		return ""
	}
	return warnings.IncludedInCount(happenedAt, api.Time(previous.Counts.TimedAt), time.UTC)
}

// removedRulesWarning returns the warning for a successful PUT. previous is the SKU before the request, or nil. If-Match
// shows that the caller means to replace a policy.
func (c *call) removedRulesWarning(previous *allocator.BucketReport, result *router.SKUChangeResult) string {
	if previous == nil || result.Created || result.Replayed || c.hasIfMatch() {
		return ""
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(c.body.Bytes(), &fields) // The body has been validated.
	return warnings.RemovedRules(router.SettingsAsPatch(previous), fields)
}

// openingWarning returns the warning for a change of the path's SKU that has admitted waiting buyers. current is the SKU
// after the change, or nil if a shard did not respond.
func (c *call) openingWarning(change *router.SKUChangeResult, previous *allocator.BucketReport, current *router.Stock) string {
	if previous == nil && !change.Created || change.Created && change.Replayed {
		return ""
	}
	if current == nil {
		anchor := c.readSKUForAudit()
		if anchor == nil {
			return ""
		}
		current = &router.Stock{Anchor: anchor}
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.readBackTimeout())
	defer cancel()
	if change.Created {
		previous = nil
	}
	return bulk.CheckAppliedChange(ctx, c.Router, previous, current, change.At)
}

// selectionWarning returns the warnings about what a bulk request has selected.
func (c *call) selectionWarning(body *api.BulkRequest, skus []string) string {
	if len(skus) == 0 {
		return warnings.EmptySelection
	}
	warning := warnings.UnknownExclusions(c.findUnknownSKUs(body.Without))
	if body.SoldBefore == 0 {
		return warning
	}
	return warnings.Join(warning, c.shippedBundleWarning(skus))
}

// findUnknownSKUs returns the names that no SKU has. It omits the names that the client's token may not read.
func (c *call) findUnknownSKUs(names []string) (unknown []string) {
	var readable []allocator.SKU
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if c.authorizeSKU(name) == nil {
			readable = append(readable, allocator.SKU(name))
		}
	}
	exists := make(map[allocator.SKU]bool)
	if c.Router.ForEachStock(c.ctx, readable, func(stock *router.Stock) { exists[stock.Anchor.SKU] = true }) != nil {
		return nil
	}
	for _, name := range readable {
		if !exists[name] {
			unknown = append(unknown, string(name))
		}
	}
	return unknown
}

// shippedBundleWarning returns the warning for the first bundle of a bulk shipment whose components are not all selected
// too. skus is sorted.
func (c *call) shippedBundleWarning(skus []string) string {
	componentsByBundle, err := c.Router.ComponentsByBundle(c.ctx)
	if err != nil {
		return ""
	}
	isSelected := func(component api.Component) bool {
		_, found := slices.BinarySearch(skus, component.SKU)
		return found
	}
	for _, sku := range skus {
		if missing := slices.DeleteFunc(componentsByBundle[sku], isSelected); len(missing) > 0 {
			return warnings.NoEffectOnBundle(sku, missing, warnings.SoldUnits)
		}
	}
	return ""
}
