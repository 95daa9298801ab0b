package router

import (
	"context"
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/router/policy"
	"stockade/shard/shardrpc"
)

// stockOps implements the operations that read stock levels and search across shards.
type stockOps struct {
	*core
	cutReads        *cutBatcher
	allocationReads *cutBatcher // Its reports include GrantedAllocations.
	hotSKUs         *hotSKUs
}

func newStockOps(r *core) stockOps {
	return stockOps{
		core:            r,
		cutReads:        &cutBatcher{timeout: r.defaultTimeout, fetch: r.readCuts},
		allocationReads: &cutBatcher{timeout: r.defaultTimeout, fetch: r.readCutsWithAllocations},
		hotSKUs:         &hotSKUs{viewed: make(map[allocator.SKU]*viewedSKU)},
	}
}

// Stock holds the reports of all active shards on one SKU at one point in time.
type Stock struct {
	shardrpc.SKUReadResult
	Anchor *allocator.BucketReport // The report of the anchor shard, which owns the policy.
	AsOf   time.Time               // The log time before which all changes are included.

	bundleAvailable int64 // For a bundle, the available quantity that its components allow.
}

// Stock reads a SKU from all active shards until their reports count every unit exactly once. A strong read is
// linearizable. The read can be rejected with CodeSKUNotFound.
func (r *stockOps) Stock(ctx context.Context, sku string, strong bool) (s Stock, err error) {
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return s, err
	}
	defer release()
	asOf := r.logTime()
	all, err := r.readExactCut(ctx, allocator.SKU(sku), strong)
	if err == nil {
		s, err = stockOf(allocator.SKU(sku), all, asOf)
	}
	if err != nil || !s.Anchor.Policy.IsBundle {
		return s, err
	}
	read := r.readCurrentLevels
	if strong {
		read = r.readStrongLevels
	}
	bundle := stockLevelOf(all, asOf)
	levels := stockLevels{s.Anchor.SKU: bundle}
	err = levels.readComponents(ctx, read)
	a := api.Availability{Status: api.SaleOn} // The bundle's own status does not count.
	r.limitByComponents(&a, allocator.BuyerHash{}, bundle.components, levels)
	s.bundleAvailable = a.Available
	return s, err
}

// ForEachStock reads many SKUs, and calls visit for each one that exists, in order. The reports of each SKU count
// every unit exactly once.
func (r *stockOps) ForEachStock(ctx context.Context, skus []allocator.SKU, visit func(*Stock)) error {
	return r.forEachStock(ctx, skus, false, visit)
}

// forEachStock implements ForEachStock. A strong read is linearizable, and many SKUs share its Raft barrier.
func (r *stockOps) forEachStock(ctx context.Context, skus []allocator.SKU, strong bool, visit func(*Stock)) error {
	for part := range slices.Chunk(skus, shardrpc.MaxSKUsPerBucketsRequest) {
		asOf := r.logTime()
		all, err := r.readExactCuts(ctx, part, strong)
		if err != nil {
			return err
		}
		for i := range all {
			if s, err := stockOf(part[i], all[i], asOf); err == nil {
				visit(&s)
			}
		}
	}
	return nil
}

// readExactCuts reads up to shardrpc.MaxSKUsPerBucketsRequest SKUs in one batch. The shards respond at different times,
// so the batch can count units twice that moved in between. All such SKUs are read again together, because a restock
// puts many SKUs in transit at the same time.
func (r *stockOps) readExactCuts(ctx context.Context, skus []allocator.SKU, strong bool) ([]shardrpc.SKUReadResult, error) {
	ctx, release, err := r.admitSyncOperation(ctx, administrationClass)
	if err != nil {
		return nil, err
	}
	defer release()
	all := r.dispatcher.ReadLevels(ctx, skus, true, strong)
	for pause := minRereadBackoff; ; pause = min(2*pause, maxRereadBackoff) {
		var inexact []allocator.SKU
		var positions []int // The index in skus of each inexact SKU.
		for i, cut := range all {
			if err := r.requireAllShards(cut); err != nil {
				return nil, err
			}
			if !cut.IsExact() {
				inexact = append(inexact, skus[i])
				positions = append(positions, i)
			}
		}
		if len(inexact) == 0 {
			return all, nil
		}
		if err := r.sleepBeforeReread(ctx, inexact[0], pause); err != nil {
			return nil, err
		}
		for i, cut := range r.dispatcher.ReadLevels(ctx, inexact, true, strong) {
			all[positions[i]] = cut
		}
	}
}

// SKUDocuments returns the API representation of each listed SKU that exists. The available quantity of a bundle is
// computed from its components.
func (r *stockOps) SKUDocuments(ctx context.Context, skus []allocator.SKU, strong bool) ([]api.SKU, error) {
	all, bundles := []api.SKU{}, []allocator.SKU(nil)
	err := r.forEachStock(ctx, skus, strong, func(s *Stock) {
		all = append(all, s.Document())
		if s.Anchor.Policy.IsBundle {
			bundles = append(bundles, s.Anchor.SKU)
		}
	})
	if err != nil || bundles == nil {
		return all, err
	}
	available, err := r.AvailableUnits(ctx, bundles)
	for i := range all {
		all[i].Available += available[allocator.SKU(all[i].SKU)]
	}
	return all, err
}

// ReconcileSKUs performs the stock reconciliation of each listed SKU that exists. The reports of a batch omit the outboxes,
// so a SKU with units in transit seems unbalanced. A SKU therefore counts as unbalanced only if a complete read agrees.
func (r *stockOps) ReconcileSKUs(ctx context.Context, skus []allocator.SKU) (api.AuditSummary, error) {
	summary := api.AuditSummary{Unbalanced: []api.Audit{}}
	var doubtful []allocator.SKU
	err := r.forEachStock(ctx, skus, true, func(s *Stock) {
		if s.Reconcile().Balanced {
			summary.Balanced++
		} else {
			doubtful = append(doubtful, s.Anchor.SKU)
		}
	})
	if err != nil {
		return summary, err
	}
	audits := make([]api.Audit, len(doubtful))
	err = InParallel(maxParallelShardReads, len(doubtful), func(i int) error {
		stock, err := r.Stock(ctx, string(doubtful[i]), true)
		if err == nil {
			audits[i] = stock.Reconciliation()
		}
		return err
	})
	for i := range audits {
		if audits[i].Balanced {
			summary.Balanced++
		} else {
			summary.Unbalanced = append(summary.Unbalanced, audits[i])
		}
	}
	return summary, err
}

// stockOf builds a Stock from the shards' reports. It returns a *Rejection if no anchor shard knows the SKU.
func stockOf(sku allocator.SKU, all shardrpc.SKUReadResult, asOf time.Time) (Stock, error) {
	if anchor := anchorReportIn(all.Cut); anchor != nil {
		return Stock{SKUReadResult: all, Anchor: anchor, AsOf: asOf}, nil
	}
	return Stock{}, &Rejection{Code: allocator.CodeSKUNotFound, SKU: sku}
}

// SoldOut reports whether a new request certainly gets no unit.
func (s *Stock) SoldOut() bool {
	return !s.Anchor.Policy.Untracked && s.AvailableOrInTransit() < 1 && canProveSellout(s.SKUReadResult)
}

// HasShipments reports whether any shipment of the SKU was ever reported.
func (s *Stock) HasShipments() bool {
	return slices.ContainsFunc(s.Cut, func(b allocator.BucketReport) bool { return b.ShipmentsReported })
}

// ClusterShipsOrders reports whether any shard has recorded the shipment of a single order, of any SKU.
func (s *Stock) ClusterShipsOrders() bool {
	return slices.ContainsFunc(s.Cut, func(b allocator.BucketReport) bool { return b.ShipsOrders })
}

// TotalLevels returns the SKU's stock levels, summed over all shards.
func (s *Stock) TotalLevels() api.Sums {
	a := s.Anchor
	// onHand is negative if a wrong count let more units ship than were on hand.
	onHand := int64(s.OnHand() - a.NotInWarehouse)
	missing := max(0, a.NotInWarehouse-s.AvailableOrInTransit())
	short := min(a.Shortfall(), missing) // The anchor shard does not know yet about units in transit to it.
	sums := api.Sums{
		OnHand:      max(0, onHand),
		Booked:      onHand - int64(a.CountCorrection),
		Short:       int64(short),
		Available:   int64(s.Available()),
		Reserved:    int64(s.Reserved()),
		InTransit:   int64(s.InTransit()),
		Backordered: int64(missing - short),
	}
	for i := range s.Cut {
		sums.Committed += int64(s.Cut[i].Committed)
		sums.SafetyStock += int64(s.Cut[i].SafetyStock)
	}
	if a.Policy.Untracked { // The units that shards create for reservations are not in any warehouse.
		return api.Sums{Available: allocator.UntrackedAvailable, Reserved: sums.Reserved, Committed: sums.Committed}
	}
	return sums
}

// Document returns the API representation of the SKU.
func (s *Stock) Document() api.SKU {
	a := s.Anchor
	v := api.SKU{
		SKU:       string(a.SKU),
		Version:   a.Policy.PublicVersion(),
		Paused:    a.Policy.Paused,
		PausedAt:  api.Time(a.LastPauseOrResume.PausedAt),
		PauseID:   pauseID(a),
		Sums:      s.TotalLevels(),
		Policy:    policy.Document(&a.Policy),
		Tracked:   TrackedField(&a.Policy),
		Waiting:   s.WaitlistEntries(),
		Buckets:   []api.Bucket{},
		CreatedAt: api.Time(a.Created),
		UpdatedAt: api.Time(a.Updated),
		AsOf:      api.TimeOf(s.AsOf),

		LastCountedAt: api.Time(a.Counts.TimedAt),
	}
	v.Components, v.Metadata = ComponentsAndMetadata(a)
	if a.Policy.IsBundle {
		v.Available = s.bundleAvailable
	}
	for _, l := range a.ReceivedAllocations {
		v.Borrowed = append(v.Borrowed, api.Borrowed{
			From: string(l.SourceSKU), Quantity: int64(l.Units), BackAt: api.Time(l.BackAt),
		})
	}
	for i := range s.Cut {
		if b := &s.Cut[i]; b.HasBucket {
			v.Buckets = append(v.Buckets, api.Bucket{
				Shard:     int(b.Shard),
				Available: int64(b.Available),
				Reserved:  int64(b.Reserved),
				Committed: int64(b.Committed),
			})
		}
	}
	return v
}

// SoldUnits returns the units that were sold since the SKU was created, whether they have shipped or not. It excludes
// the units that were returned to stock.
func (s *Stock) SoldUnits() (units int64) {
	for i := range s.Cut {
		units += int64(s.Cut[i].Committed + s.Cut[i].Shipped)
	}
	return units
}

// WaitlistEntries returns the number of entries on the SKU's waitlist.
func (s *Stock) WaitlistEntries() (entries int64) {
	for i := range s.Cut {
		entries += int64(s.Cut[i].WaitlistEntries)
	}
	return entries
}

// Reconciliation returns the stock reconciliation, which shows whether every unit of the SKU is accounted for.
func (s *Stock) Reconciliation() api.Audit {
	balance := s.Reconcile()
	audit := api.Audit{
		SKU:      string(s.Anchor.SKU),
		Balanced: balance.Balanced,
		Problems: balance.Problems,
		SoldOut:  s.SoldOut() && s.bundleAvailable == 0,
		Sums:     s.TotalLevels(),
		AsOf:     api.TimeOf(s.AsOf),
	}
	for i := range s.Cut {
		shard := shardReconciliation(&s.Cut[i])
		shard.Waiting = s.WaitQueueLengths[i]
		audit.Shards = append(audit.Shards, shard)
	}
	return audit
}

// shardReconciliation returns one shard's part of a stock reconciliation.
func shardReconciliation(r *allocator.BucketReport) api.AuditShard {
	s := api.AuditShard{
		Shard: int(r.Shard), Anchor: r.IsAnchor,
		Books: api.Books{
			In:          int64(r.InitialAndRestocked + r.NetAdjustment),
			Out:         int64(r.Shipped),
			Held:        int64(r.Available + r.Reserved + r.SafetyStock),
			Sold:        int64(r.Committed),
			Deposited:   int64(r.InitialAndRestocked),
			Adjusted:    int64(r.NetAdjustment),
			Shipped:     int64(r.Shipped),
			Available:   int64(r.Available),
			Reserved:    int64(r.Reserved),
			Committed:   int64(r.Committed),
			SafetyStock: int64(r.SafetyStock),
		},
		Flows: []api.Flow{}, Outbox: []api.Message{},
		Vector:  api.Vector{Sent: r.TransferVector.LastSentSeq, Acked: r.TransferVector.LastAckedSeq, Received: r.TransferVector.LastReceivedSeq},
		Applied: r.AppliedCommands, Hash: fmt.Sprintf("%016x", r.StateHash), AsOf: api.Time(r.LogTime),
	}
	for _, f := range r.Flows {
		s.In += int64(f.Received)
		s.Out += int64(f.Sent)
		s.Flows = append(s.Flows, api.Flow{
			Peer: int(f.Peer), Sent: int64(f.Sent), Acked: int64(f.Acked), Received: int64(f.Received),
		})
	}
	for _, m := range r.Outbox {
		s.Outbox = append(s.Outbox, api.Message{To: int(m.To), Seq: m.Seq, Quantity: int64(m.Quantity)})
	}
	return s
}

// TrackedField returns the field "tracked" of a response about a SKU. Only untracked SKUs have that field.
func TrackedField(p *allocator.Policy) *bool {
	if p.Untracked {
		return new(false)
	}
	return nil
}

// SummaryDocument converts a row of a SKU list to its API representation.
func SummaryDocument(s *allocator.SKUSummary) api.SKUSummary {
	summary := api.SKUSummary{
		SKU:         string(s.SKU),
		Name:        s.Name,
		Version:     s.Policy.PublicVersion(),
		Paused:      s.Policy.Paused,
		SafetyStock: int64(s.Policy.SafetyStock),
		Policy:      policy.Document(&s.Policy),
		Tracked:     TrackedField(&s.Policy),
		CreatedAt:   api.Time(s.Created),
		UpdatedAt:   api.Time(s.Updated),
	}
	if !s.Policy.Untracked {
		summary.OnHand = int64(s.OnHand)
		summary.Booked = int64(s.Booked)
		summary.Short = int64(s.Shortfall)
	}
	return summary
}
