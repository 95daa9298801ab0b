package clustersim

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

const (
	// settleTime is how long the shards get to exchange their messages after a step. It includes one round
	// of the task that returns units to the anchor shard if their SKU keeps its stock there.
	settleTime = 130 * time.Millisecond
	// transferTime is how long units are in transit between two shards at most.
	transferTime = 15 * time.Millisecond
	// longestStep bounds the time that one step takes on both clusters, including the settling before and after it.
	longestStep = 1500 * time.Millisecond
)

// A phase says when a document was obtained.
type phase string

const (
	inResponse  phase = "in the response"
	rightAfter  phase = "right after the step"
	whenSettled phase = "after the clusters have settled"
)

// A mismatch is a pair of documents that differ between the two clusters.
type mismatch struct {
	phase        phase
	subject      string     // a key of shopState, or the operation of the call
	call         scriptCall // set in the phase inResponse
	one, several document
	fields       []string // that differ
}

// signature identifies the kind of mismatch, so that shrinking does not drift to another one.
func (m *mismatch) signature() string {
	kind, _, _ := strings.Cut(m.subject, " ")
	return fmt.Sprint(m.phase, " ", kind, " ", m.one["code"], " ", m.several["code"], " ", m.fields[0])
}

func (m *mismatch) String() string {
	var text strings.Builder
	if m.phase == inResponse {
		fmt.Fprintf(&text, "the response to call %d (%s) differs:\n", m.call.number, m.subject)
	} else {
		fmt.Fprintf(&text, "%s differs %s:\n", m.subject, m.phase)
	}
	const maxShownFields = 20 // A large cart has thousands.
	for _, field := range m.fields[:min(len(m.fields), maxShownFields)] {
		fmt.Fprintf(&text, "  %s: %q with one shard, %q with several\n", field, m.one[field], m.several[field])
	}
	return text.String()
}

// A comparison runs a script on a cluster with one active shard and on a cluster with several.
type comparison struct {
	one, several *shopCluster

	script    callScript        // the steps so far
	callTimes map[int]time.Time // the time just before each call's step, by call number
	// before and after are the states of the cluster with one shard around the current step, and afterSeveral is
	// the state of the other cluster after it.
	before, after, afterSeveral shopState
	// displaced contains the reservations whose shard may not be the home shard of their buyer, with the reason.
	displaced map[int]displacement
	// backorderedTogether contains the groups of reservations that got backordered units between the same two states.
	backorderedTogether [][]int
	// buyersOnShard0 contains the buyers who stayed on shard 0 when the other shards were activated.
	buyersOnShard0 map[string]bool
	// everLimited contains the SKUs for which the script has set max_per_buyer.
	everLimited map[string]bool
	// uncounted contains the reservations that a reset has removed from their buyer's count.
	uncounted map[int]bool

	allowed      map[string]int // how often each documented difference occurred
	succeeded    map[string]int // how often each operation succeeded
	diverged     bool           // a documented difference has left the clusters in different states
	undocumented *mismatch
}

// compareClusters starts both clusters in virtual time and lets drive run steps on them. If splits is true, the
// second cluster starts with one active shard too.
func compareClusters(t *testing.T, nodes int, splits bool, drive func(*comparison)) *comparison {
	c := &comparison{
		callTimes:      map[int]time.Time{},
		displaced:      map[int]displacement{},
		buyersOnShard0: map[string]bool{},
		everLimited:    map[string]bool{},
		uncounted:      map[int]bool{},
		allowed:        map[string]int{},
		succeeded:      map[string]int{},
	}
	activeShards := defaultShards
	if splits {
		activeShards = 1
	}
	inVirtualTime(t, func(t *testing.T) {
		c.one = openShop(t, 1, 1, 1)
		defer c.one.close()
		c.several = openShop(t, nodes, defaultShards, activeShards)
		defer c.several.close()
		drive(c)
	})
	return c
}

// ended reports whether further steps would be meaningless.
func (c *comparison) ended() bool { return c.diverged || c.undocumented != nil }

// runStep sends the calls of a step to both clusters, and compares the responses and the resulting states.
func (c *comparison) runStep(step scriptStep) {
	if c.ended() {
		return
	}
	c.script = append(c.script, step)
	c.before = c.after
	for _, call := range step {
		if _, retried := c.callTimes[call.number]; !retried {
			c.callTimes[call.number] = time.Now().Add(-settleTime / 3)
		}
		if call.request().MaxPerBuyer > 0 {
			c.everLimited[path.Base(call.path)] = true
		}
	}
	if step[0].path == splitPath {
		c.split(step[0])
		return
	}

	several := c.several.run(step, c.resolveTime)
	stockOfSeveral := c.several.readStock()
	step, several = c.dropDocumentedRejections(step, several)
	one := c.one.run(step, c.resolveTime)
	stockOfOne := c.one.readStock()
	c.settle()

	for i, call := range step {
		c.record(call, one[i])
		c.compare(&mismatch{phase: inResponse, subject: call.operation(), call: call, one: one[i], several: several[i]})
	}
	c.compareStates(whenSettled, c.after, c.afterSeveral)
	c.compareStates(rightAfter, stockOfOne, stockOfSeveral)
	c.awaitExpiries()
}

// split activates all shards of the second cluster.
func (c *comparison) split(call scriptCall) {
	call.body = fmt.Sprintf(`{"to":%d}`, defaultShards)
	if response := c.several.send(call); !response.succeeded() {
		c.several.t.Fatalf("activate all shards: %v", response)
	}
	for _, number := range c.before.reservations() {
		c.displaced[number] = bySplit
	}
	for _, usage := range c.before {
		if usage.number("counted") > 0 {
			c.buyersOnShard0[usage["buyer_id"]] = true
		}
	}
	c.settle()
	c.compareStates(whenSettled, c.after, c.afterSeveral)
	c.awaitExpiries()
}

// resolveTime resolves a time placeholder. If shrinking has removed the call that it names, the next call is used.
func (c *comparison) resolveTime(placeholder string) string {
	numbers := slices.Sorted(maps.Keys(c.callTimes))
	index, _ := slices.BinarySearch(numbers, placeholderNumber(placeholder))
	return api.TimeOf(c.callTimes[numbers[min(index, len(numbers)-1)]]).String()
}

// dropDocumentedRejections removes the calls that only several shards reject, with their responses. The cluster with
// one shard never receives these calls, so both clusters keep the same state and the script can continue.
func (c *comparison) dropDocumentedRejections(step scriptStep, responses []document) (scriptStep, []document) {
	var keptCalls scriptStep
	var keptResponses []document
	for i, call := range step {
		index := slices.IndexFunc(documentedDifferences, func(d documentedDifference) bool {
			return d.rejects != nil && d.rejects(c, call, responses[i])
		})
		if index >= 0 {
			c.allowed[documentedDifferences[index].name]++
			continue
		}
		keptCalls = append(keptCalls, call)
		keptResponses = append(keptResponses, responses[i])
	}
	return keptCalls, keptResponses
}

// record notes what the rules and the coverage check need to know about a call.
func (c *comparison) record(call scriptCall, response document) {
	if !response.succeeded() {
		return
	}
	c.succeeded[call.operation()]++
	buyer := call.request().BuyerID
	switch {
	case call.operation() == "change" && buyer != "":
		c.displaced[call.reservation()] = byBuyerChange
	case response["http"] == "201" && c.buyersOnShard0[buyer]: // The buyer can still move to another shard.
		c.displaced[call.number] = bySplit
	case call.method == http.MethodDelete && strings.Contains(call.path, "/buyers/"):
		c.recordReset(call)
	}
}

// recordReset notes the reservations that the reset of a buyer covers. A reset applies to a SKU and its limit group.
func (c *comparison) recordReset(call scriptCall) {
	resetSKU, buyer, _ := strings.Cut(strings.TrimPrefix(call.path, "/v1/skus/"), "/buyers/")
	group := c.before.sku(resetSKU)["limit_group"]
	isCovered := func(sku string) bool {
		return sku == resetSKU || group != "" && c.before.sku(sku)["limit_group"] == group
	}
	for _, number := range c.after.reservations() {
		reservation := c.after.reservation(number)
		if number < call.number && reservation["buyer_id"] == buyer && slices.ContainsFunc(skusIn(reservation, "lines"), isCovered) {
			c.uncounted[number] = true
		}
	}
}

// settle waits until the shards have exchanged their messages, and reads both states. An anchor shard distributes a
// SKU about a second after a change, and a read can coincide with that once per SKU. A state that differs is therefore
// read again.
func (c *comparison) settle() {
	<-time.After(settleTime)
	c.after = c.one.readAll()
	c.afterSeveral = c.several.readAll()
	pause := settleTime
	for range shopSKUs {
		if maps.EqualFunc(c.after, c.afterSeveral, maps.Equal) {
			break
		}
		<-time.After(pause)
		c.afterSeveral = c.several.readAll()
		pause = transferTime
	}
	c.recordBackorders()
}

// recordBackorders notes which reservations have got backordered units since the previous state.
func (c *comparison) recordBackorders() {
	var group []int
	for _, number := range c.after.reservations() {
		before, after := c.before.reservation(number), c.after.reservation(number)
		grew := func(sku string) bool { return after.units("backordered", sku) > before.units("backordered", sku) }
		if slices.ContainsFunc(shopSKUs, grew) {
			group = append(group, number)
		}
	}
	c.backorderedTogether = append(c.backorderedTogether, group)
}

// awaitExpiries waits for the reservations that could expire during the next step. Otherwise, a call could arrive
// before an expiry in one cluster and after it in the other.
func (c *comparison) awaitExpiries() {
	expiries := slices.Concat(c.one.expiries, c.several.expiries)
	slices.SortFunc(expiries, time.Time.Compare)
	waited := false
	for _, expiry := range expiries {
		if remaining := time.Until(expiry); remaining > 0 && remaining < longestStep {
			<-time.After(remaining)
			waited = true
		}
	}
	if waited {
		c.before = c.after
		c.settle()
		c.compareStates(whenSettled, c.after, c.afterSeveral)
	}
}

func (c *comparison) compareStates(when phase, one, several shopState) {
	// In reverse order the SKUs come first. They explain most differences in the other subjects.
	for _, subject := range slices.Backward(slices.Sorted(maps.Keys(one))) {
		c.compare(&mismatch{phase: when, subject: subject, one: one[subject], several: several[subject]})
	}
}

// compare finds the fields in which two documents differ, and looks for a documented difference that explains them.
func (c *comparison) compare(m *mismatch) {
	m.fields = differingFields(m.one, m.several)
	if len(m.fields) == 0 || c.ended() {
		return
	}
	for _, difference := range documentedDifferences {
		if difference.allows != nil && difference.allows(c, m) {
			c.allowed[difference.name]++
			return
		}
	}
	for _, difference := range documentedDifferences {
		if difference.diverges != nil && difference.diverges(c, m) {
			c.allowed[difference.name]++
			c.diverged = true
			return
		}
	}
	c.undocumented = m
}
