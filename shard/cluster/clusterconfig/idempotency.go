package clusterconfig

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
)

// A request for a change can be delayed for a long time, for example in the socket buffer of a frozen node. It must
// not undo a change that was made in the meantime. This file has the two protections that the cluster configuration
// offers: idempotency keys, and the version of the sales state.

const (
	// MaxRequestIDs is how many changes with an idempotency key the cluster configuration retains.
	MaxRequestIDs = 256
	// requestIDBytes is long enough that the retained request IDs do not collide by accident.
	requestIDBytes = 12
)

// requestID identifies a request by its idempotency key and its content. A key that is reused for a different change
// therefore does not suppress that change. The IDs are stored, so their calculation must not change.
func (change *Change) requestID() string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q %q %q %d %d %t %d ", change.IdempotencyKey, change.Op, change.Node, change.Shard, change.Format, change.StopSales, change.ReturnWindow)
	token := &change.Token
	fmt.Fprintf(hash, "%q %q %q %d %d %x", token.Name, token.Role, token.SKUPrefix, token.RateLimit, token.ExpiresAtMS, token.Hash)
	if change.Op == PostponeUpgrade {
		fmt.Fprintf(hash, " %d", change.Postponement.Until)
	}
	return hex.EncodeToString(hash.Sum(nil)[:requestIDBytes])
}

// HasApplied reports whether the configuration has recorded a request with the idempotency key and the content of change.
func (c *Cluster) HasApplied(change Change) bool {
	return change.IdempotencyKey != "" && slices.Contains(c.RecentChangeRequestIDs, change.requestID())
}

// Version returns a number that increases with every request to stop or resume sales. It is never 0.
func (s SalesState) Version() uint64 { return s.StopResumeRequestCount + 1 }

// checkAndRecordRequest rejects a change that is outdated, and otherwise records the request. The argument next is the
// result of applying the change to c, and is c itself if the change has no effect.
//
// A request without an effect is recorded too. Otherwise, a delayed copy of the request could take effect later, and
// a second stop would not invalidate a delayed request to end the first stop.
func (c *Cluster) checkAndRecordRequest(change Change, next *Cluster) (*Cluster, error) {
	if change.IdempotencyKey == "" && change.Op != StopOrResumeSales {
		return next, nil
	}
	hasEffect := next != c
	if c.HasApplied(change) {
		rotatesLeader := change.Op == SetPreferredLeader && change.Node == "" // This change has an effect every time.
		if hasEffect && !rotatesLeader {
			return nil, Reject("a request with the same key was already applied, and a later request has " +
				"overridden it: to make the change again, use another key")
		}
		return c, nil
	}
	if hasEffect && change.IfSalesVersion != 0 && change.IfSalesVersion != c.Sales.Version() {
		return nil, &RejectedError{SalesVersionMismatch: true, Reason: "nothing was changed, because another request has " +
			"stopped or resumed sales in the meantime: check the current state, and then try again"}
	}

	if !hasEffect {
		next = c.nextRevision(c.Members)
	}
	if change.Op == StopOrResumeSales {
		next.Sales.StopResumeRequestCount = c.Sales.StopResumeRequestCount + 1
	}
	if change.IdempotencyKey != "" {
		retained := c.RecentChangeRequestIDs[max(0, len(c.RecentChangeRequestIDs)-MaxRequestIDs+1):]
		next.RecentChangeRequestIDs = append(slices.Clone(retained), change.requestID())
	}
	return next, nil
}
