package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// This file finds the old and new values for the audit log. Two reads around a change can also see the changes of other
// callers. A value is therefore recorded only if the change itself returns it, or if a version or a total proves that
// nothing else has happened in between.

// noteValues records the fields that differ between two JSON objects. If one is nil, it records all fields of the other.
func (c *call) noteValues(before, after any) {
	oldFields, newFields := jsonFields(before), jsonFields(after)
	for name, value := range oldFields {
		if bytes.Equal(value, newFields[name]) {
			delete(oldFields, name)
			delete(newFields, name)
		}
	}
	c.record.before = sortedJSONObject(oldFields)
	c.record.after = sortedJSONObject(newFields)
}

// jsonFields returns the fields of a document that is encoded as a JSON object, or an empty map for nil.
func jsonFields(document any) map[string]json.RawMessage {
	fields := make(map[string]json.RawMessage)
	if document != nil {
		_ = json.Unmarshal(appendJSON(nil, document), &fields) // Callers pass only objects.
	}
	return fields
}

// sortedJSONObject encodes the fields in the order of their names, so that log lines can be compared. It returns
// nil if there are no fields.
func sortedJSONObject(fields map[string]json.RawMessage) any {
	if len(fields) == 0 {
		return nil
	}
	text, _ := json.Marshal(fields) // The values are valid JSON.
	return json.RawMessage(text)
}

// readSKUForAudit reads the SKU of the request's path from its anchor shard. It returns nil if the SKU does not exist or
// cannot be read in time, because a failed read must not prevent the change.
func (c *call) readSKUForAudit() *allocator.BucketReport {
	ctx, cancel := context.WithTimeout(c.ctx, c.Router.OptionalReadTimeout())
	defer cancel()
	anchor, err := c.Router.ReadAtAnchor(ctx, c.pathArgs[0])
	if err != nil {
		return nil
	}
	return &anchor
}

// skuSettings are the settings of a SKU that PUT and PATCH replace.
type skuSettings struct {
	Version     uint64 `json:"version"`
	SafetyStock int64  `json:"safety_stock"`
	api.Policy
	Tracked    *bool           `json:"tracked,omitzero"`
	Components []api.Component `json:"components,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
}

// skuState is everything about a SKU that administrators change.
type skuState struct {
	OnHand int64 `json:"on_hand"`
	Paused bool  `json:"paused"`
	skuSettings
}

func settingsOf(anchor *allocator.BucketReport) skuSettings {
	p := &anchor.Policy
	components, metadata := router.ComponentsAndMetadata(anchor)
	return skuSettings{
		Version:     p.PublicVersion(),
		SafetyStock: int64(p.SafetyStock),
		Policy:      policy.Document(p),
		Tracked:     router.TrackedField(p),
		Components:  components,
		Metadata:    metadata,
	}
}

// settingsSetBy returns the settings that a command has stored as the given version.
func settingsSetBy(put *allocator.PutSKU, version uint64) skuSettings {
	settings := settingsOf(&allocator.BucketReport{Policy: put.Policy, Metadata: put.Metadata})
	settings.Version = version
	return settings
}

// noteDeletion records the last state of a SKU. deleted is nil if that state is unknown.
func (c *call) noteDeletion(deleted *allocator.BucketReport) {
	if deleted != nil {
		c.noteValues(skuState{OnHand: onHandAt(deleted), Paused: deleted.Policy.Paused, skuSettings: settingsOf(deleted)}, nil)
	}
}

// notePolicy records what a PUT or a PATCH has changed. Readers take new values without old ones for a creation, so a replacement
// has at least the old version.
func (c *call) notePolicy(result *router.SKUChangeResult, err error) {
	switch {
	case err != nil || result.Replayed: // The result does not show which version the request has stored.
		c.record.auditDetail = json.RawMessage(bytes.Clone(c.body.Bytes()))
	case result.Created:
		c.noteValues(nil, skuState{OnHand: int64(max(0, result.Put.OnHand)), skuSettings: settingsSetBy(result.Put, result.Version)})
	case result.Previous == nil: // Before format 13, a creation can replace a SKU that another request has just created.
		c.noteValues(map[string]uint64{"version": result.Version - 1}, settingsSetBy(result.Put, result.Version))
	case result.KeptVersion(): // The key is stored, so a retry would have been a replay.
		c.record.hadNoEffect = true
	default:
		c.noteValues(settingsOf(result.Previous), settingsSetBy(result.Put, result.Version))
	}
}

// notePause records what a pause or a resume has changed. hasChanged says that the request's own command has made the change.
func (c *call) notePause(result *router.SKUChangeResult, hasChanged, paused bool) {
	type pauseState struct {
		Paused  bool   `json:"paused"`
		Version uint64 `json:"version"`
	}
	switch {
	case hasChanged:
		c.noteValues(pauseState{!paused, result.Version - 1}, pauseState{paused, result.Version})
	case result.KeptVersion() && paused:
		c.noteNoEffect()
	case result.KeptVersion(): // Unlike a pause, a resume stores its key.
		c.record.hadNoEffect = true
	}
}

// stockTotals are totals of a SKU, at least one of which changes with every stock movement and inventory count.
type stockTotals struct {
	restocked, booked, shipped allocator.Quantity
	countChain                 uint64
	incarnation                allocator.Millis
}

func stockTotalsAt(anchor *allocator.BucketReport) stockTotals {
	return stockTotals{
		restocked:   anchor.InitialAndRestocked,
		booked:      signedOnHandAt(anchor) - anchor.CountCorrection,
		shipped:     anchor.Shipped + anchor.ShippedElsewhere,
		countChain:  anchor.Counts.Chain,
		incarnation: anchor.Policy.Incarnation,
	}
}

func signedOnHandAt(anchor *allocator.BucketReport) allocator.Quantity {
	return anchor.NetInflow() - anchor.ShippedElsewhere - anchor.NotInWarehouse
}

func onHandAt(anchor *allocator.BucketReport) int64 {
	if anchor.Policy.Untracked {
		return 0
	}
	return int64(max(0, signedOnHandAt(anchor)))
}

// stockEffect is what a request does to the stockTotals of a SKU.
type stockEffect struct {
	restocked, adjusted, shipped int64
	isCount                      bool
}

// noteStockChange records the old and the new on_hand after a request with the given effect. previous is the SKU as it
// was read before the request, or nil. It records nothing, and returns false, if the totals show any other change.
func (c *call) noteStockChange(previous *allocator.BucketReport, effect stockEffect) (isExact bool) {
	if previous == nil {
		return false
	}
	want := stockTotalsAt(previous)
	want.restocked += allocator.Quantity(effect.restocked)
	want.shipped += allocator.Quantity(effect.shipped)
	want.booked += allocator.Quantity(effect.restocked + effect.adjusted - effect.shipped)
	if effect.isCount {
		want.countChain = c.Router.CountChainAfter(c.pathArgs[0], c.idempotencyKey, previous.Counts)
	}
	current := c.readSKUForAudit()
	if current == nil || stockTotalsAt(current) != want {
		return false
	}
	c.noteValues(onHandValue(onHandAt(previous)), onHandValue(onHandAt(current)))
	return true
}

func onHandValue(units int64) map[string]int64 { return map[string]int64{"on_hand": units} }

// noteRelease records what the cancellation of a reservation has changed. read is the reservation as it was read before.
func (c *call) noteRelease(read *allocator.Reservation, result *allocator.Result) {
	type releaseState struct {
		Status  string   `json:"status"`
		EndedAt api.Time `json:"ended_at,omitzero"`
	}
	switch {
	case !result.Replayed:
		released := &result.Reservation
		c.noteValues(releaseState{Status: read.Status.String()}, releaseState{released.Status.String(), api.Time(released.Ended)})
	case read.Ended != 0:
		c.record.isReplay = true
	}
}

// noteConfigChange records what the request has changed in the cluster configuration.
func (c *call) noteConfigChange(change router.ConfigChange) {
	c.record.isReplay = change.IsReplay
	if state := c.route.auditedConfig; state != nil {
		c.noteValues(state(c, change.Before), state(c, change.After))
	}
}

// The rest of this file contains the functions for route.auditedConfig.

func stateOfToken(c *call, config *clusterconfig.Cluster) any {
	i := slices.IndexFunc(config.Tokens, func(t clusterconfig.Token) bool { return t.Name == c.pathArgs[0] })
	if i < 0 {
		return nil
	}
	return toAPIToken(&config.Tokens[i])
}

func stateOfNode(c *call, config *clusterconfig.Cluster) any {
	m, ok := config.Member(shardrpc.NodeID(c.pathArgs[0]))
	if !ok {
		return nil
	}
	return map[string]string{"state": cmp.Or(string(m.State), "serving")}
}

func stateOfActiveShards(_ *call, config *clusterconfig.Cluster) any {
	return map[string]int{"shards": config.ActiveShards()}
}

func stateOfFormat(_ *call, config *clusterconfig.Cluster) any {
	return map[string]int{"format": int(config.Format)}
}

func stateOfShardLeader(c *call, config *clusterconfig.Cluster) any {
	shard, _ := strconv.Atoi(c.pathArgs[0]) // The change has succeeded, so the shard exists.
	return map[string]string{"leader": config.Hosts[shard][0]}
}

func stateOfSales(_ *call, config *clusterconfig.Cluster) any {
	return map[string]bool{"stopped": config.Sales.Generation.Stopped()}
}
