package ledger

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"stockade/allocator"
	"stockade/allocator/internal/records"
	"stockade/raftfsm/format"
)

// scriptVerbs maps each verb of the scripts to its implementation. The trailing comments list the arguments.
var scriptVerbs map[string]func(sc *script, a *arguments) string

func init() {
	scriptVerbs = map[string]func(sc *script, a *arguments) string{
		"cluster": (*script).cluster, // shards= in_use= retention= expiries= since= format=
		"upgrade": (*script).upgrade, // to=
		"begin":   (*script).begin,   // stamp
		"restart": (*script).restart,
		"split":   (*script).split,
		"bucket":  (*script).bucket,           // SKU [last_pause] [initial]
		"get":     (*script).get,              // #id [late]
		"place":   (*script).waitlistPosition, // SKU #id of=
		"open":    (*script).search,           // SKU preorders=
		"stats":   (*script).stats,
		"due":     (*script).due,
		"stock":   (*script).stock,       // SKU
		"loans":   (*script).allocations, // SKU
		"events":  (*script).events,      // since the last begin
		"crowd":   (*script).fillPage,    // SKU
		"deliver": (*script).deliver,     // to= [lost] [unacknowledged]
		"balance": (*script).balance,     // SKU

		"committed": (*script).committedAt,   // SKU at=
		"shipping":  (*script).shipmentState, // SKU
	}
	for verb, command := range scriptCommands {
		scriptVerbs[verb] = func(sc *script, a *arguments) string { return sc.apply(command(sc, a)) }
	}
}

// scriptCommands maps the verbs that apply a ledger command to the function that builds the command.
var scriptCommands = map[string]func(sc *script, a *arguments) allocator.Command{
	"reserve": func(sc *script, a *arguments) allocator.Command { // key= body= keytime= ttl= buyer= ref= [token] admits= [choice] in_stock= bundle= SKU=quantity...
		c := &allocator.Reserve{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")), KeyTime: allocator.Millis(a.number("keytime")),
			TTL: allocator.Millis(a.number("ttl")), Buyer: key16(a.text("buyer")), BuyerID: a.text("buyer"), Reference: a.text("ref"),
		}
		c.HasPurchaseToken, c.HasAlternatives = a.flag("token"), a.flag("choice")
		c.TokenScope = a.tokenScope()
		c.NoBackorder = lineSetOfBits(a.number("in_stock"))
		c.Bundles = a.line("bundle")
		c.Lines = a.lines()
		return c
	},
	"reenter": func(_ *script, a *arguments) allocator.Command { // key= body= buyer= ref= SKU=quantity...
		return &allocator.ReenterOrder{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")),
			Buyer: key16(a.text("buyer")), BuyerID: a.text("buyer"), Reference: a.text("ref"), Lines: a.lines(),
		}
	},
	"turn": func(sc *script, a *arguments) allocator.Command {
		return &allocator.ActivateWaitlistEntry{ID: a.id(sc)}
	},
	"wait": func(sc *script, a *arguments) allocator.Command { // key= ttl= buyer= behind= admits= SKU=quantity
		c := &allocator.JoinWaitlist{Key: key16(a.text("key")), TTL: max(1, allocator.Millis(a.number("ttl"))), Buyer: key16(a.text("buyer")), BuyerID: a.text("buyer")}
		c.TokenScope = a.tokenScope()
		c.EligibleAt = allocator.Millis(a.number("behind"))
		c.Lines = a.lines()
		return c
	},
	"confirm": func(sc *script, a *arguments) allocator.Command {
		return &allocator.Confirm{ID: a.id(sc), ClusterAvailable: a.left(), IfMatch: uint64(a.number("match")), Lines: a.lines()}
	},
	"cancel": func(sc *script, a *arguments) allocator.Command { return &allocator.Cancel{ID: a.id(sc)} },
	"extend": func(sc *script, a *arguments) allocator.Command {
		return &allocator.Extend{ID: a.id(sc), TTL: allocator.Millis(a.number("ttl"))}
	},
	"change": func(sc *script, a *arguments) allocator.Command { // #id key= body= match= ttl= buyer= ref= left= bundle= [choice] SKU=quantity...
		_, named := a.named["ref"]
		c := &allocator.Change{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")), ID: a.id(sc), IfMatch: uint64(a.number("match")),
			TTL: allocator.Millis(a.number("ttl")), NewBuyer: key16(a.text("buyer")), NewBuyerID: a.text("buyer"),
			HasNewReference: named, NewReference: a.text("ref"), HasAlternatives: a.flag("choice"), ClusterAvailable: a.left(),
		}
		c.Bundles = a.line("bundle")
		c.Lines = a.lines()
		return c
	},
	"exchange": func(sc *script, a *arguments) allocator.Command { // #id key= bundle= remove= [within] SKU=quantity...
		return &allocator.Exchange{
			Key: key16(a.text("key")), ID: a.id(sc), WithinLimitGroup: a.flag("within"),
			Bundles: a.line("bundle"), RemovedLines: a.line("remove"), Lines: a.lines(),
		}
	},
	"return": func(sc *script, a *arguments) allocator.Command { // #id key= body= [late] [writeoff] [keyless] from= keytime= buyer= at= SKU=quantity...
		c := &allocator.Return{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")), ID: a.id(sc),
			AllowPurged: a.flag("late"), KeyTime: allocator.Millis(a.number("keytime")), Buyer: key16(a.text("buyer")),
			WriteOff: a.flag("writeoff"), From: map[string]allocator.ReturnSource{"shipped": allocator.FromShipped, "unshipped": allocator.FromUnshipped}[a.text("from")],
			At: allocator.Millis(a.number("at")), WithoutClientKey: a.flag("keyless"),
		}
		c.Lines = a.lines()
		return c
	},
	"receipts": func(sc *script, a *arguments) allocator.Command {
		return &allocator.SetReturnWindow{Window: allocator.Millis(a.number("for"))}
	},
	"sales": func(_ *script, a *arguments) allocator.Command {
		return &allocator.SetSalesState{Generation: allocator.SalesGeneration(a.number("turn"))}
	},
	"ship": func(sc *script, a *arguments) allocator.Command { // #id key= keytime= at= SKU=quantity...
		return &allocator.Ship{Key: key16(a.text("key")), KeyTime: allocator.Millis(a.number("keytime")), At: allocator.Millis(a.number("at")), ID: a.id(sc), Lines: a.lines()}
	},
	"unship": func(sc *script, a *arguments) allocator.Command { // #id key= at= SKU=quantity...
		return &allocator.CancelShipment{Key: key16(a.text("key")), At: allocator.Millis(a.number("at")), ID: a.id(sc), Lines: a.lines()}
	},
	"shipped": func(sc *script, a *arguments) allocator.Command { // SKU key= before= at=
		return &allocator.ShipSoldBefore{Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0]), Before: allocator.Millis(a.number("before")), At: allocator.Millis(a.number("at"))}
	},
	"counted": func(sc *script, a *arguments) allocator.Command { // SKU key= n= at= or booked=
		before := sc.state().BriefBucketReport(allocator.SKU(a.bare[0])).Counts
		sc.countUndos[a.text("key")] = allocator.CountUndo{IfChain: before.ChainAfter(key16(a.text("key"))), Restore: before}
		return &allocator.InventoryCount{
			Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0]), Counted: allocator.Quantity(a.number("n")), At: allocator.Millis(a.number("at")),
			Booked: allocator.Quantity(a.number("booked")), ClusterAvailable: a.left(),
		}
	},
	"uncount": func(sc *script, a *arguments) allocator.Command { // SKU of=key
		return &allocator.InventoryCount{SKU: allocator.SKU(a.bare[0]), Undo: sc.countUndos[a.text("of")]}
	},
	"count": func(sc *script, a *arguments) allocator.Command { // SKU buyer= group= [reset] key= body=
		return &allocator.CountBuyerUnits{
			SKU: allocator.SKU(a.bare[0]), Buyer: key16(a.text("buyer")), Reset: a.flag("reset"), LimitGroup: a.limitGroup(),
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")),
		}
	},
	"reset": func(_ *script, a *arguments) allocator.Command { // SKU key= group=
		return &allocator.ResetBuyerCounts{Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0]), LimitGroup: a.limitGroup()}
	},
	"clear": func(_ *script, a *arguments) allocator.Command { // SKU key=
		return &allocator.ClearWaitlist{Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0])}
	},
	"erase": func(sc *script, a *arguments) allocator.Command { // buyer=
		return &allocator.EraseBuyer{Buyer: key16(a.text("buyer")), BuyerID: a.text("buyer")}
	},
	"put": func(sc *script, a *arguments) allocator.Command { // SKU key= body= on_hand= safety= ...
		_, create := a.named["on_hand"]
		return &allocator.PutSKU{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")), SKU: allocator.SKU(a.bare[0]),
			HasOnHand: create, OnHand: allocator.Quantity(a.number("on_hand")), IfNoneMatch: a.flag("none-match"),
			IfMatch: uint64(a.number("match")), Policy: a.policy(), Metadata: []byte(a.text("metadata")),
			PlannedVersion: uint64(a.number("planned")), PlannedAbsent: a.flag("absent"), OnlyIfChanged: a.flag("if-changed"),
			CountedAt: allocator.Millis(a.number("counted_at")),
		}
	},
	"delete": func(sc *script, a *arguments) allocator.Command {
		return &allocator.DeleteSKU{SKU: allocator.SKU(a.bare[0])}
	},
	"move": func(sc *script, a *arguments) allocator.Command { // SKU key= to= n= back_at= at= left=
		to := allocator.SKU(a.text("to"))
		return &allocator.MoveStock{
			Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0]), To: to, Policy: sc.shards[int(allocator.AnchorShard(to, sc.numShards))].FullBucketReport(to).Policy,
			Quantity: allocator.Quantity(a.number("n")), BackAt: allocator.Millis(a.number("back_at")), KeyTime: allocator.Millis(a.number("keytime")),
			At: allocator.Millis(a.number("at")), ClusterAvailable: a.left(),
		}
	},
	"pause": func(sc *script, a *arguments) allocator.Command { // SKU match= job= stopped=
		return &allocator.SetPaused{
			SKU: allocator.SKU(a.bare[0]), Paused: true, IfMatch: uint64(a.number("match")), Job: uint64(a.number("job")),
			StoppedSince: allocator.Millis(a.number("stopped")),
		}
	},
	"resume": func(sc *script, a *arguments) allocator.Command { // SKU key= body= planned=
		return &allocator.SetPaused{
			SKU: allocator.SKU(a.bare[0]), Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")),
			PlannedVersion: uint64(a.number("planned")),
		}
	},
	"restock": func(sc *script, a *arguments) allocator.Command { // SKU key= former= body= n= at=
		return &allocator.Restock{
			Key: key16(a.text("key")), FormerKey: key16(a.text("former")), Fingerprint: allocator.Fingerprint(a.number("body")),
			SKU: allocator.SKU(a.bare[0]), Quantity: allocator.Quantity(a.number("n")),
			At: allocator.Millis(a.number("at")), KeyTime: allocator.Millis(a.number("keytime")),
		}
	},
	"adjust": func(sc *script, a *arguments) allocator.Command { // SKU key= body= n= at= left= undo_since= original_sent= [negative]
		return &allocator.Adjust{
			Key: key16(a.text("key")), Fingerprint: allocator.Fingerprint(a.number("body")), SKU: allocator.SKU(a.bare[0]), Delta: allocator.Quantity(a.number("n")),
			Reason: "counted", ClusterAvailable: a.left(), KeyTime: allocator.Millis(a.number("keytime")), At: allocator.Millis(a.number("at")),
			FirstUndoAttemptAt: allocator.Millis(a.number("undo_since")), AllowNegative: a.flag("negative"),
			OriginalSentAt: allocator.Millis(a.number("original_sent")),
		}
	},
	"seal": func(_ *script, a *arguments) allocator.Command { // SKU key= since=
		return &allocator.SealKey{Key: key16(a.text("key")), SKU: allocator.SKU(a.bare[0]), FirstSentAt: allocator.Millis(a.number("since"))}
	},
	"send": func(sc *script, a *arguments) allocator.Command { // SKU to= n= [open]
		return &allocator.TransferOut{SKU: allocator.SKU(a.bare[0]), To: allocator.ShardID(a.number("to")), Quantity: allocator.Quantity(a.number("n")), OpenBucket: a.flag("open")}
	},
	"acknowledge": func(sc *script, a *arguments) allocator.Command { // to= through=
		return &allocator.TransferAck{To: allocator.ShardID(a.number("to")), ThroughSeq: uint64(a.number("through"))}
	},
	"audit": func(sc *script, a *arguments) allocator.Command { // [wrong]
		c := &allocator.VerifyStateHash{AppliedCommands: sc.state().AppliedCommands(), Hash: sc.state().Hash()}
		if a.flag("wrong") {
			c.Hash++
		}
		return c
	},
}

// left parses left=SKU:units.
func (a *arguments) left() allocator.ClusterAvailable {
	sku, units, _ := strings.Cut(a.text("left"), ":")
	n, _ := strconv.ParseInt(units, 10, 64)
	return allocator.ClusterAvailable{SKU: allocator.SKU(sku), Units: allocator.Quantity(n)}
}

// tokenScope parses admits=SKU,SKU or admits=group:NAME.
func (a *arguments) tokenScope() (scope allocator.TokenScope) {
	text := a.text("admits")
	if group, ok := strings.CutPrefix(text, "group:"); ok {
		return allocator.TokenScope{LimitGroup: allocator.NewLimitGroup(group)}
	}
	for sku := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		scope.SKUs = append(scope.SKUs, allocator.SKU(sku))
	}
	return scope
}

func (a *arguments) limitGroup() allocator.LimitGroup {
	return allocator.NewLimitGroup(a.text("group"))
}

// line parses name=SKU:units.
func (a *arguments) line(name string) []allocator.Line {
	sku, units, ok := strings.Cut(a.text(name), ":")
	if !ok {
		return nil
	}
	n, _ := strconv.ParseInt(units, 10, 64)
	return []allocator.Line{{SKU: allocator.SKU(sku), Quantity: allocator.Quantity(n)}}
}

func (a *arguments) policy() allocator.Policy {
	p := allocator.Policy{
		SafetyStock: allocator.Quantity(a.number("safety")), MaxPerReservation: allocator.Quantity(a.number("most")),
		MaxPerBuyer: allocator.Quantity(a.number("per_buyer")), DefaultTTL: allocator.Millis(a.number("ttl")), MaxTTL: allocator.Millis(a.number("max_ttl")),
		SaleStarts: allocator.Millis(a.number("starts")), SaleEnds: allocator.Millis(a.number("ends")), RequirePurchaseToken: a.flag("tokens"),
		IsBundle: a.flag("bundle"), BackorderLimit: allocator.Quantity(a.number("ahead")), MaxReservationLifetime: allocator.Millis(a.number("max_hold")),
	}
	p.LimitGroup = a.limitGroup()
	p.Untracked = a.flag("untracked")
	p.BuyerRequired = a.flag("buyer_required")
	p.DrawLength = allocator.Millis(a.number("draw"))
	if a.flag("reject") {
		p.LateConfirm = allocator.LateConfirmReject
	}
	return p
}

func (sc *script) state() *State { return sc.shards[sc.currentShard] }

func (sc *script) cluster(a *arguments) string {
	sc.numShards = max(1, int(a.number("shards")))
	sc.countUndos = map[string]allocator.CountUndo{}
	for i := range sc.numShards {
		cfg := Config{
			Shard: allocator.ShardID(i), Shards: sc.numShards, InUse: int(a.number("in_use")),
			Retention: allocator.Millis(a.number("retention")), ExpiryPerStamp: int(a.number("expiries")),
		}
		sc.shards[i] = newTestStateInFormat(sc.t, cfg, sc.clusterFormat(a))
	}
	return ""
}

// clusterFormat returns the format that is closest to the format of this run, among those that a cluster allows.
func (sc *script) clusterFormat(a *arguments) format.Version {
	if only := a.number("format"); only != 0 {
		return format.Version(only)
	}
	if since := a.number("since"); since != 0 {
		sc.hasFormatRange = true
		return max(format.Version(since), sc.format)
	}
	return format.Newest
}

// upgrade brings one shard to a format, by default the newest.
func (sc *script) upgrade(a *arguments) string {
	upgradeTestState(sc.t, sc.state(), cmp.Or(format.Version(a.number("to")), format.Newest))
	return ""
}

// split activates all shards. A snapshot does not store that, so repeat it after a restart.
func (sc *script) split(*arguments) string {
	sc.state().SetActiveShardCount(sc.numShards)
	return ""
}

func (sc *script) begin(a *arguments) string {
	stamp, err := strconv.ParseInt(a.bare[0], 10, 64)
	if err != nil {
		return err.Error()
	}
	before := sc.state().records.EndedByStatus[allocator.StatusExpired]
	if err := sc.state().BeginBatch(allocator.Millis(stamp)); err != nil {
		return err.Error()
	}
	if n := sc.state().records.EndedByStatus[allocator.StatusExpired] - before; n > 0 {
		return fmt.Sprintf("now %d, %d expired", sc.state().LogTime(), n)
	}
	return fmt.Sprintf("now %d", sc.state().LogTime())
}

func (sc *script) apply(c allocator.Command) string {
	out, err := sc.state().Apply(c.AppendTo(nil), nil)
	if err != nil {
		return "stops: " + err.Error()
	}
	var r allocator.Result
	if err := allocator.DecodeResult(out, &r); err != nil {
		return err.Error()
	}
	return printResult(&r)
}

func printResult(r *allocator.Result) string {
	var b strings.Builder
	b.WriteString(r.Code.String())
	add := func(show bool, format string, args ...any) {
		if show {
			fmt.Fprintf(&b, " "+format, args...)
		}
	}
	add(r.Replayed, "(again)")
	add(r.CreatedSKU, "created")
	add(r.PolicyVersion != 0, "version=%d", r.PublicVersion())
	add(r.UnitCount != 0, "granted=%d", r.UnitCount)
	add(r.Scalar != 0 && r.Turn() == 0 && r.PolicyVersion == 0, "through=%d", r.Scalar)
	add(r.Turn() != 0, "turn=%d", r.Turn())
	add(r.Stock != allocator.SKUStock{}, "%s", printStock(r.Stock))
	add(r.SKU != "", "sku=%s", r.SKU)
	add(r.Limit != 0, "limit=%d", r.Limit)
	add(r.Requested != 0, "requested=%d", r.Requested)
	add(r.Available != 0, "available=%d", r.Available)
	for _, s := range r.Shortages {
		add(true, "short=%s:%d/%d", s.SKU, s.Available, s.Requested)
		add(!s.HasBucket, "unknown")
	}
	add(r.Reservation.Status != 0, "%s", printReservation(&r.Reservation))
	return b.String()
}

func printReservation(r *allocator.Reservation) string {
	text := fmt.Sprintf("#%d %s", r.ID.Seq, r.Status)
	for _, l := range r.Lines {
		text += fmt.Sprintf(" %s=%d", l.SKU, l.Quantity)
	}
	text += fmt.Sprintf(" created=%d expires=%d", r.Created, r.Expires)
	if r.Ended != 0 {
		text += fmt.Sprintf(" ended=%d", r.Ended)
	}
	for _, l := range r.Shipped {
		text += fmt.Sprintf(" shipped=%s:%d", l.SKU, l.Quantity)
	}
	for _, l := range r.Returned {
		text += fmt.Sprintf(" returned=%s:%d", l.SKU, l.Quantity)
	}
	for _, l := range r.Backordered {
		text += fmt.Sprintf(" backordered=%s:%d", l.SKU, l.Quantity)
	}
	if r.PreorderFilledAt != 0 {
		text += fmt.Sprintf(" ready=%d", r.PreorderFilledAt)
	}
	if r.Revision != 0 {
		text += fmt.Sprintf(" revision=%d", r.Revision)
	}
	if r.CurrentStatus != 0 {
		text += fmt.Sprintf(" now=%s", r.CurrentStatus)
	}
	if r.BuyerID != "" {
		text += " buyer=" + r.BuyerID
	}
	if r.Reference != "" {
		text += " ref=" + r.Reference
	}
	return text
}

// restart replaces the shard's state by its restored snapshot.
func (sc *script) restart(*arguments) string {
	var image bytes.Buffer
	if _, err := sc.state().Freeze().WriteTo(&image); err != nil {
		return err.Error()
	}
	s, err := Restore(&image)
	if err != nil {
		return err.Error()
	}
	sc.shards[sc.currentShard] = s
	return ""
}

func (sc *script) bucket(a *arguments) string {
	r := sc.state().FullBucketReport(allocator.SKU(a.bare[0]))
	if !r.HasBucket {
		return "no bucket"
	}
	text := fmt.Sprintf("version=%d available=%d reserved=%d committed=%d", r.Policy.PublicVersion(), r.Available, r.Reserved, r.Committed)
	if r.IsAnchor {
		text += fmt.Sprintf(" safety=%d deposited=%d adjusted=%d", r.SafetyStock, r.InitialAndRestocked, r.NetAdjustment)
	}
	if r.Shipped != 0 || r.ShippedElsewhere != 0 {
		text += fmt.Sprintf(" gone=%d elsewhere=%d", r.Shipped, r.ShippedElsewhere)
	}
	if r.Policy.Paused {
		text += " paused"
	}
	if a.flag("last_pause") {
		text += fmt.Sprintf(" last_pause={Version:%d Job:%d}", r.LastPauseOrResume.Version, r.LastPauseOrResume.Job)
	}
	if a.flag("initial") {
		text += fmt.Sprintf(" initial_stock_at=%d counted_at=%d chain=%t", r.InitialStockAt, r.Counts.TimedAt, r.Counts.Chain != 0)
	}
	if a.flag("pause_times") {
		text += fmt.Sprintf(" paused_at=%d closed_since=%d", r.LastPauseOrResume.PausedAt, r.LastPauseOrResume.ClosedSince)
	}
	for _, f := range r.Flows {
		text += fmt.Sprintf(" shard%d:sent=%d,received=%d", f.Peer, f.Sent, f.Received)
	}
	for _, m := range r.Outbox {
		text += fmt.Sprintf(" message%d:to=%d,units=%d", m.Seq, m.To, m.Quantity)
	}
	if len(r.Metadata) > 0 {
		text += " metadata=" + string(r.Metadata)
	}
	if r.WaitlistEntries > 0 {
		text += fmt.Sprintf(" waiting=%d", r.WaitlistEntries)
	}
	return text
}

func printStock(s allocator.SKUStock) string {
	return fmt.Sprintf("on_hand=%d booked=%d short=%d", s.OnHand, s.Booked, s.Shortfall)
}

// stock prints the cluster-wide stock levels of a SKU as its anchor knows them.
func (sc *script) stock(a *arguments) string {
	bucketNo, ok := sc.state().stock.find(allocator.SKU(a.bare[0]))
	if !ok {
		return "no bucket"
	}
	return printStock(sc.state().stockLevelsOf(sc.state().stock.at(bucketNo)))
}

// committedAt prints the units of a SKU that were committed in the shard at a time.
func (sc *script) committedAt(a *arguments) string {
	sku, at := allocator.SKU(a.bare[0]), allocator.Millis(a.number("at"))
	departed := sc.state().UnitsDepartedSince([]allocator.SKU{sku}, []allocator.Millis{at})[0]
	return fmt.Sprintf("unshipped=%d departed=%d", sc.state().UnshippedUnitsSoldBefore(sku, at), departed)
}

func (sc *script) shipmentState(a *arguments) string {
	sku := allocator.SKU(a.bare[0])
	state, report := sc.state().ShipmentState(sku), sc.state().BriefBucketReport(sku)
	return fmt.Sprintf("reported=%t ships_orders=%t", state.ShipmentsReported, report.ShipsOrders)
}

func (sc *script) allocations(a *arguments) string {
	text := "loans:"
	for _, l := range sc.state().Allocations(allocator.SKU(a.bare[0]), allocator.MaxLogTime) {
		text += fmt.Sprintf(" %d of %s until %d", l.Units, l.SourceSKU, l.BackAt)
	}
	return text
}

// eventNames contains the names of the events that scripts print. Other events are ignored.
var eventNames = map[allocator.EventKind]string{
	allocator.EventConfirmed: "confirmed", allocator.EventCanceled: "canceled", allocator.EventExpired: "expired", allocator.EventReturned: "returned", allocator.EventReturnedAfterPurge: "returned late",
	allocator.EventRestocked: "restocked", allocator.EventAdjusted: "adjusted", allocator.EventSKUShipped: "sku shipped", allocator.EventStockCounted: "counted", allocator.EventShipped: "shipped",
	allocator.EventShippedAfterPurge: "shipped late", allocator.EventPreorderReady: "ready", allocator.EventSKUChanged: "sku changed",
	allocator.EventShipmentCanceled: "shipment canceled", allocator.EventShippedByTime: "shipped by time",
	allocator.EventStockMoved: "moved",
}

func (sc *script) events(*arguments) string {
	text := "events:"
	for e, err := range allocator.DecodeEvents(sc.state().EncodedEventsOfBatch()) {
		switch name := eventNames[e.Kind]; {
		case err != nil:
			return err.Error()
		case name == "":
		case e.Kind == allocator.EventShippedByTime:
			text += fmt.Sprintf(" %s(%s before %d)", name, e.SKU.SKU, e.SoldBefore)
		case e.Kind.IsSKUEvent():
			text += fmt.Sprintf(" %s(%s %+d, %s)", name, e.SKU.SKU, e.Units, printStock(e.SKU.SKUStock))
		default:
			text += fmt.Sprintf(" %s(#%d)", name, e.Reservation.ID.Seq)
		}
	}
	return text
}

// waitlistPosition prints the position of a reservation on a SKU's waitlist. The argument of= is the reservation's
// home shard.
func (sc *script) waitlistPosition(a *arguments) string {
	id := a.id(sc)
	id.Shard = allocator.ShardID(a.number("of"))
	return fmt.Sprintf("place %d", sc.state().WaitlistPosition(allocator.SKU(a.bare[0]), id))
}

func (sc *script) get(a *arguments) string {
	r, ok := sc.state().ReservationFromRecord(a.id(sc))
	if a.flag("late") {
		r, ok = sc.state().ReservationOrReceipt(a.id(sc))
	}
	if !ok {
		return "no reservation"
	}
	return printReservation(&r)
}

// search prints the open reservations or the pre-orders of a SKU.
func (sc *script) search(a *arguments) string {
	text := "open:"
	preorders := map[string]allocator.PreorderFilter{"waiting": allocator.PreordersWaiting, "ready": allocator.PreordersReady}[a.text("preorders")]
	filter := allocator.ReservationFilter{SKU: allocator.SKU(a.bare[0]), IncludeSold: preorders != 0, Preorders: preorders}
	found, _ := sc.state().Freeze().SearchReservations(filter, 10, func() error { return nil })
	for _, r := range found {
		text += fmt.Sprintf(" #%d", r.ID.Seq)
	}
	return text
}

func (sc *script) stats(*arguments) string {
	s := sc.state().Stats()
	return fmt.Sprintf("available=%d reserved=%d committed=%d live=%d records=%d purchases=%d outbox=%d lag=%d",
		s.Available, s.Reserved, s.Committed, s.OpenReservations, s.Records, s.BuyerCounters, s.OutboxLen, s.ExpiryLag)
}

// fillPage reserves and cancels as many times as a page has records, so that older records can be purged.
func (sc *script) fillPage(a *arguments) string {
	next := sc.state().records.LastSeq()
	for i := range uint64(records.RecordsPerPage) {
		key := key16(fmt.Sprint("crowd", next+i))
		sc.apply(&allocator.Reserve{Key: key, Lines: []allocator.Line{{SKU: allocator.SKU(a.bare[0]), Quantity: 1}}})
		sc.apply(&allocator.Cancel{ID: allocator.ReservationID{Shard: allocator.ShardID(sc.currentShard), Seq: next + i + 1}})
	}
	return ""
}

func (sc *script) due(*arguments) string {
	due, ok := sc.state().NextDueTime()
	if !ok {
		return "nothing is due"
	}
	return fmt.Sprintf("due %d", due)
}

// deliver delivers the current shard's outbox to another shard. With the flag "lost", the messages do not arrive.
// With the flag "unacknowledged", the acknowledgment does not arrive.
func (sc *script) deliver(a *arguments) string {
	from, to := sc.currentShard, int(a.number("to"))
	messages, first := sc.state().OutboxMessages(allocator.ShardID(to), uint64(a.number("after")), allocator.MaxMessagesPerTransfer)
	text := fmt.Sprintf("%d messages from %d", len(messages), first)
	if len(messages) == 0 || a.flag("lost") {
		return text
	}
	sc.currentShard = to
	text += "\n" + sc.apply(&allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: messages})
	through := sc.state().TransferVector().LastReceivedSeq[from]
	sc.currentShard = from
	if a.flag("unacknowledged") {
		return text
	}
	return text + "\n" + sc.apply(&allocator.TransferAck{To: allocator.ShardID(to), ThroughSeq: through})
}

func (sc *script) balance(a *arguments) string {
	var c allocator.Cut
	for i := range sc.numShards {
		c = append(c, sc.shards[i].FullBucketReport(allocator.SKU(a.bare[0])))
	}
	b := c.Reconcile()
	text := fmt.Sprintf("balanced=%v deposited=%d on_hand=%d available=%d in_transit=%d", b.Balanced, b.ExpectedOnHand, b.OnHand, c.Available(), c.InTransit())
	for _, p := range b.Problems {
		text += "\n" + p
	}
	return text
}

// lineSetOfBits returns the set that contains position i if bit i is set.
func lineSetOfBits(bits int64) (set allocator.LineSet) {
	for i := range allocator.MaxLinesFormat5 {
		if bits>>i&1 != 0 {
			set.Add(i)
		}
	}
	return set
}
