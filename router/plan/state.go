package plan

import (
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// State is a SKU as the planner sees it.
type State struct {
	SKU         string
	Settings    api.PatchSKURequest
	Version     uint64 // The public version.
	Incarnation allocator.Millis
	CreatedAt   api.Time
	UpdatedAt   api.Time
	Counts      allocator.CountState
	// InitialStockAt is the time of the creation, while the initial stock includes all earlier deliveries. Otherwise, it is zero.
	InitialStockAt api.Time
	// UnrecordedInitialStockAt takes the place of InitialStockAt until the upgrade to format 13 is finalized. The ledger then
	// adds an earlier delivery to the initial stock.
	UnrecordedInitialStockAt api.Time

	Paused       bool
	PausedSince  api.Time // The time since which a paused SKU has sold nothing. It is ignored unless Paused is set.
	StoppedSince api.Time // The time at which all sales were stopped, or zero if they are not stopped.

	Stock *Stock // Stock is nil if only the anchor shard was read.
	// ContainingBundle is a bundle that has the SKU as a component, or empty. Only a deletion needs it.
	ContainingBundle string
}

// Stock is the part of a SKU's state that only all shards together know.
type Stock struct {
	OnHand      int64 // It is negative if more units have left than were recorded.
	Reserved    int64
	Committed   int64
	SafetyStock int64
	Backordered int64

	WaitlistEntries int64
	HasShipments    bool // A shipment of the SKU has been reported.
}

// freeUnits returns the units on hand that are neither reserved, committed nor safety stock. It is negative if units are
// backordered or missing.
func (s *Stock) freeUnits() int64 { return s.OnHand - s.Reserved - s.Committed - s.SafetyStock }

// protectsSoldUnits reports whether the committed units are known to await shipment, and so prevent a deletion. A shop that
// reports no shipments has committed units that left long ago.
func (s *Stock) protectsSoldUnits() bool { return s.HasShipments || s.Backordered > 0 }

// ProtectedSoldUnits returns the committed units that prevent a deletion.
func (s *Stock) ProtectedSoldUnits() int64 {
	if s.protectsSoldUnits() {
		return s.Committed
	}
	return 0
}

// awaitedUnits returns the units that buyers are known to wait for.
func (s *Stock) awaitedUnits() int64 { return s.Reserved + s.ProtectedSoldUnits() }

// IsDeletableOncePaused reports whether no buyer and no bundle is known to need the SKU. Its deletion may still meet an objection.
func (s *State) IsDeletableOncePaused() bool {
	return s.ContainingBundle == "" && (s.Stock == nil || s.Stock.awaitedUnits() <= 0)
}

// IsBundle reports whether the SKU has components.
func (s *State) IsBundle() bool { return len(s.Settings.Components) > 0 }

// HasOwnStock reports whether the SKU is neither a bundle nor untracked.
func (s *State) HasOwnStock() bool { return !s.IsBundle() && api.IsTracked(s.Settings.Tracked) }

// Shortfall returns the units that reservations, orders and the safety stock need, but that are not on hand. Backorders need
// none. It returns 0 if the stock is unknown.
func (s *State) Shortfall() int64 {
	if s.Stock == nil || !s.HasOwnStock() {
		return 0
	}
	return max(0, -s.Stock.freeUnits()-s.Stock.Backordered)
}

// BuyersShortfall returns the part of the shortfall that the safety stock does not cover, and that buyers may therefore lack.
func (s *State) BuyersShortfall() int64 {
	if s.Stock == nil {
		return 0
	}
	return max(0, s.Shortfall()-s.Stock.SafetyStock)
}

// ReservableUnits returns the SKU's own units that buyers can reserve while its sale is open, including backorders. It returns
// 0 if the stock is unknown.
func (s *State) ReservableUnits() int64 {
	if s.Stock == nil || !s.HasOwnStock() {
		return 0
	}
	return max(0, s.Stock.freeUnits()+s.Settings.BackorderLimit)
}

// isOpen reports whether the SKU accepts reservations. It ignores a stop of all sales, which is temporary.
func (s *State) isOpen(now api.Time) bool {
	return !s.Paused && s.isInSaleWindow(now)
}

func (s *State) isInSaleWindow(now api.Time) bool {
	return now >= s.Settings.SaleStartsAt && !s.hasEnded(now)
}

func (s *State) hasEnded(now api.Time) bool {
	return s.Settings.SaleEndsAt != 0 && s.Settings.SaleEndsAt <= now
}

func (s *State) hasDraw() bool { return s.Settings.DrawSeconds != 0 }

// openToAllAt returns the end of the draw, or the start of a sale without one.
func (s *State) openToAllAt() api.Time { return lastTurn(&s.Settings.PolicyRequest) }

func lastTurn(p *api.PolicyRequest) api.Time { return p.SaleStartsAt + api.Time(p.DrawSeconds*1000) }

// isWithin reports whether less than a duration has passed since a time, which may be in the future.
func isWithin(duration time.Duration, since, now api.Time) bool {
	return now.Time().Sub(since.Time()) < duration
}

// clone returns a copy that the planner can change.
func (s *State) clone() *State {
	copied := *s
	if s.Stock != nil {
		copied.Stock = new(*s.Stock)
	}
	return &copied
}
