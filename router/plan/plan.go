package plan

import (
	"time"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router/api"
	"stockade/router/policy"
)

// Change is what one request does to one SKU. Its parts apply in the order of the fields, and each part is optional.
type Change struct {
	SKU string

	InitialUnits  int64 // The stock of a new SKU, which also needs Policy or Rules.
	Shipment      *Shipment
	Count         *Count
	RevertedUnits int64                // The units that an undo adds, or removes even if buyers have taken them.
	Policy        *api.PatchSKURequest // The whole new policy.
	Rules         *policy.Patch        // The fields to set, instead of Policy.
	Movement      *Movement
	Paused        *bool
	EndsStop      bool // The change ends a stop of all sales.
	Delete        bool
	Clears        BundleSubject // The change resets BuyerLimits, clears Waitlists or ships the SoldUnits of exactly this SKU.

	Row     *Row // It is nil unless the change comes from a stock file.
	IsUndo  bool
	Allowed Allowed
}

// Shipment marks sold units as shipped.
type Shipment struct {
	Units      int64    // The units that the shards would ship, or 0 if the caller does not need the resulting stock.
	HappenedAt api.Time // Zero means now.
}

// Count is an inventory count.
type Count struct {
	OnHand int64 // The stock that the count leaves after the later movements, which only the anchor shard knows.
}

// Movement is a restock, an adjustment, or one side of a move.
type Movement struct {
	Delta         int64
	HappenedAt    api.Time // Zero means now.
	AllowNegative bool     // A loss may cause a shortfall.
	IsMove        bool

	// IsDelivery means that the movement is a restock whose paperwork may be late, unlike that of a live feed. The remaining
	// fields apply only to such a restock.
	IsDelivery bool
	IsNow      bool // HappenedAt is zero because the user has said "now".
	// Day is HappenedAt in the paperwork's time zone, if the delivery has only a date. Otherwise, it is zero.
	Day     time.Time
	SameDay SameDay // It is empty if the user has not answered.
}

// Facts are the inputs of a plan besides the SKU and the change.
type Facts struct {
	Now api.Time
	// Components has the states of a bundle's components, by name. It is needed only if a plan has asked for it.
	Components map[string]*State
	// TrialRule is a further rule, with which a test checks that every path asks the planner. It may be nil.
	TrialRule func(*Plan)
}

// Plan says what a change does to a SKU.
type Plan struct {
	Change *Change
	Before *State // Before is nil for a new SKU.
	After  *State // After is nil for a deleted SKU. It lacks any part of the change that is rejected.

	Rejection  *Rejection      // The first part that the ledger would reject.
	Objections []api.Objection // The objections that the change does not allow. A rejection takes precedence.
	Notes

	// IsEmergency reports that the change is an emergency action for this SKU. The plan then has no objections.
	IsEmergency bool

	// The objections are incomplete while one of these fields is set. Read the missing state, and plan again.
	NeedsStock      bool
	NeedsComponents bool
	// The rejection or the notes are incomplete while one of these fields is set.
	WantsStock      bool
	WantsComponents bool

	now   api.Time
	ships bool // The shipment of the change may find committed units.
}

// Rejection is a reason why a change cannot be applied. It has a code, field errors or a bundle.
type Rejection struct {
	Code                        allocator.Code
	Requested, Available, Limit int64
	IsForSafetyStock            bool // The safety stock needs the requested units.

	Errors           []api.FieldError
	ContainingBundle string            // This bundle needs the SKU as a component.
	NoEffect         *NoEffectOnBundle // The SKU is itself a bundle.
}

// Notes describe a correct result that users should know about.
type Notes struct {
	Opening              Opening // How the change admits waiting buyers.
	WaitlistAheadOfStart int64   // The waitlist entries that are served first at a new start.
	WaitlistGettingUnits int64   // The waitlist entries that get the added units first.
	DiscardedUnits       int64   // The sold units that a deletion discards.
	ReopenedPreorders    int64   // The delivered units that the backorder limit has already offered for sale.
	FollowsSoldOutDraw   bool    // A delivery goes on sale at once, although the earlier units were sold in a draw.

	HappenedAt api.Time // The time at which a movement or a shipment is recorded. Zero means now.
	IsIncluded bool     // The stock on hand does not change, because it already includes that movement or shipment.
}

// For returns the plan of a change. before is nil if the change creates the SKU.
func For(before *State, c *Change, facts Facts) Plan {
	p := Plan{Change: c, Before: before, now: facts.Now}
	if before == nil {
		p.create()
	} else {
		p.After = before.clone()
	}
	p.applyParts()
	if c.Row != nil {
		p.objectToRow(c.Row)
	}
	if p.After != nil {
		p.noteWaitlist()
		p.checkSale(facts)
		p.WantsStock = p.WantsStock || p.Opening != AdmitsNobody && p.After.Stock == nil
	}
	if facts.TrialRule != nil {
		facts.TrialRule(&p)
	}
	p.IsEmergency = p.isEmergency()
	if p.IsEmergency {
		p.Objections = nil
		p.NeedsStock = false
		p.NeedsComponents = false
	}
	return p
}

// create sets the state in which a new SKU starts.
func (p *Plan) create() {
	p.After = &State{SKU: p.Change.SKU, Stock: &Stock{OnHand: p.Change.InitialUnits}}
	if settings := p.newPolicy(); settings != nil {
		p.After.Settings = *settings
		p.After.Stock.SafetyStock = settings.SafetyStock
	}
}

// newPolicy returns the policy that the change sets. It returns nil if there is none, or if the rules do not fit the SKU.
func (p *Plan) newPolicy() *api.PatchSKURequest {
	if p.Change.Rules == nil {
		return p.Change.Policy
	}
	settings := p.After.Settings
	p.Change.Rules.Apply(&settings)
	if errs := ValidatePolicy(&p.After.Settings, &settings); errs != nil {
		p.reject(Rejection{Errors: errs})
		return nil
	}
	return &settings
}

// ValidatePolicy checks that the fields of a complete policy do not contradict each other after an edit. The rules are those
// of a PUT, except that a SKU may stay in a limit group in which it already lacks a limit. Earlier releases stored such
// policies, and they must not block the end of a sale or an undo.
func ValidatePolicy(before, after *api.PatchSKURequest) []api.FieldError {
	put := api.PutSKURequest{PatchSKURequest: *after}
	if before.MaxPerBuyer == 0 && before.LimitGroup == after.LimitGroup {
		put.LimitGroup = ""
	}
	return put.Validate()
}

func (p *Plan) applyParts() {
	c, stock := p.Change, p.After.Stock
	if c.Shipment != nil {
		p.ship(c.Shipment)
	}
	if c.Count != nil {
		p.count(c.Count)
	}
	if stock != nil {
		stock.OnHand += c.RevertedUnits
	}
	if p.Before != nil {
		p.setPolicy(p.newPolicy())
	}
	if c.Movement != nil {
		p.move(c.Movement)
	}
	if c.Paused != nil {
		p.After.Paused = *c.Paused
	}
	if c.EndsStop {
		p.After.StoppedSince = 0
	}
	if c.Delete {
		p.delete()
	}
	if c.Clears != "" && p.After.IsBundle() {
		p.reject(Rejection{NoEffect: &NoEffectOnBundle{c.SKU, p.After.Settings.Components, c.Clears}})
	}
}

// reject records why a part of the change cannot be applied, unless an earlier part is rejected too.
func (p *Plan) reject(r Rejection) {
	if p.Rejection == nil {
		p.Rejection = &r
	}
}

// setPolicy replaces the policy, unless settings is nil. A higher safety stock must come from the available units.
func (p *Plan) setPolicy(settings *api.PatchSKURequest) {
	if settings == nil {
		return
	}
	if errs := ValidateSaleEnd(&settings.PolicyRequest, p.now); errs != nil {
		p.reject(Rejection{Errors: errs})
		return
	}
	if stock := p.After.Stock; stock != nil {
		if p.rejectIfUnavailable(Rejection{Requested: settings.SafetyStock - stock.SafetyStock, IsForSafetyStock: true}) {
			return
		}
		stock.SafetyStock = settings.SafetyStock
	} else if settings.SafetyStock > p.After.Settings.SafetyStock {
		p.WantsStock = true
	}
	p.After.Settings = *settings
}

// ValidateSaleEnd checks that a draw that has not started ends before its sale. Most turns are near the end of a draw, so
// an earlier end is a mistake in the schedule. Once the draw has started, its sale can end at any time.
func ValidateSaleEnd(p *api.PolicyRequest, now api.Time) []api.FieldError {
	endsDuringDraw := p.SaleStartsAt < p.SaleEndsAt && p.SaleEndsAt <= lastTurn(p)
	if !endsDuringDraw || p.SaleStartsAt <= now {
		return nil
	}
	return []api.FieldError{api.FieldAtf("/sale_ends_at", "must be more than %s after the start, so that every buyer "+
		"gets a turn in the draw: end the sale later", wording.Count(p.DrawSeconds, "second"))}
}

// delete deletes a SKU that is paused or has ended, and whose units no buyer is known to wait for, and that no bundle needs.
func (p *Plan) delete() {
	stock := p.After.Stock
	if stock == nil {
		p.NeedsStock = true
		return
	}
	if !stock.protectsSoldUnits() && p.After.HasOwnStock() {
		p.DiscardedUnits = stock.Committed
	}
	switch {
	case !p.After.Paused && !p.After.hasEnded(p.now):
		p.reject(Rejection{Code: allocator.CodeSKUOnSale})
	case p.After.IsDeletableOncePaused():
		p.objectToDiscardedUnits()
		p.After = nil
	case stock.awaitedUnits() > 0:
		p.reject(Rejection{Code: allocator.CodeTooFewAvailableToRemove, Requested: stock.awaitedUnits()})
	default:
		p.reject(Rejection{ContainingBundle: p.After.ContainingBundle})
	}
}

// noteWaitlist notes the waitlist entries that are served ahead of other buyers because of the change.
func (p *Plan) noteWaitlist() {
	if p.Before == nil {
		return
	}
	before, after := p.Before.Stock, p.After.Stock
	start := p.After.Settings.SaleStartsAt
	hasNewStart := p.now < start && (start != p.Before.Settings.SaleStartsAt || p.schedulesNewDraw())
	if before == nil {
		p.WantsStock = p.WantsStock || hasNewStart
		return
	}
	if hasNewStart {
		p.WaitlistAheadOfStart = before.WaitlistEntries
	}
	addsUnits := max(0, after.OnHand)+p.ShippedUnits() > max(0, before.OnHand)
	if addsUnits && (p.Change.Count != nil || p.Change.Movement != nil) {
		p.WaitlistGettingUnits = before.WaitlistEntries
	}
}

// UnitsPutOnSale returns the units that buyers can reserve at once after the change, but not before it. goesOnSale is also
// true if the change opens a SKU that has no units of its own.
func (p *Plan) UnitsPutOnSale() (units int64, goesOnSale bool) {
	if p.After == nil || !p.After.isOpen(p.now) {
		return 0, false
	}
	wasOpen := p.Before != nil && p.Before.isOpen(p.now)
	if !p.After.HasOwnStock() {
		return 0, !wasOpen
	}
	units = p.After.ReservableUnits()
	if wasOpen {
		units = max(0, units-p.Before.ReservableUnits())
	}
	return units, units > 0
}
