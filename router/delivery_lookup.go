package router

import (
	"context"
	"slices"

	"stockade/allocator"
	"stockade/router/api"
)

// DeliveryLine is one line of a goods receipt.
type DeliveryLine struct {
	SKU       string
	Reference string
	Quantity  int64

	restockReference string // The field reference of a client's restock, which was part of its fingerprint before format 13.
}

// DeliveryStatus is the state of the current revision of a delivery.
type DeliveryStatus struct {
	Delivery
	Restocked    bool // The SKU was restocked under this revision.
	SameQuantity bool // That restock had the quantity that the caller asked about.

	wasUndone bool // An earlier revision has existed, under either form of the key.
}

// FindDeliveries returns the state of each line. It looks up both forms of the key.
func (r *skuOps) FindDeliveries(ctx context.Context, lines []DeliveryLine) ([]DeliveryStatus, error) {
	all, typed := make([]DeliveryStatus, len(lines)), make([]DeliveryStatus, len(lines))
	for i, line := range lines {
		all[i].Delivery = foldedDelivery(line.Reference)
		typed[i].Reference = line.Reference
	}
	err := r.findRevisions(ctx, lines, all)
	if err != nil || !slices.ContainsFunc(all, func(s DeliveryStatus) bool { return s.HasUpperCaseKey }) {
		return all, err
	}
	err = r.findRevisions(ctx, lines, typed)
	for i := range all {
		if typed[i].Restocked {
			all[i] = typed[i]
		}
		all[i].wasUndone = all[i].wasUndone || typed[i].wasUndone
	}
	return all, err
}

// findRevisions advances the status of each line to its current revision, and completes it.
func (r *skuOps) findRevisions(ctx context.Context, lines []DeliveryLine, all []DeliveryStatus) error {
	skuAt := func(i int) allocator.SKU { return allocator.SKU(lines[i].SKU) }
	return r.queryAnchors(ctx, len(lines), skuAt, func(ctx context.Context, group anchorGroup) (err error) {
		for len(group.skus) > 0 && err == nil {
			group, err = r.readRevision(ctx, group, lines, all)
		}
		return err
	})
}

// readRevision completes the status of the lines in a group whose revision is the current one. It advances the other lines, and
// returns their group.
func (r *skuOps) readRevision(ctx context.Context, group anchorGroup, lines []DeliveryLine, all []DeliveryStatus) (undone anchorGroup, err error) {
	restocks, err := r.readFingerprints(ctx, group, domainRestock, func(i int) string { return all[i].Key() })
	if err != nil {
		return undone, err
	}
	undos, err := r.readFingerprints(ctx, group, domainAdjust, func(i int) string { return all[i].UndoKey() })
	if err != nil {
		return undone, err
	}
	undone.anchor = group.anchor
	for n, i := range group.indexes {
		line, status := &lines[i], &all[i]
		if undos[n] != 0 || restocks[n] == allocator.SealedKeyFingerprint {
			status.Revision++
			status.wasUndone = true
			undone.skus = append(undone.skus, group.skus[n])
			undone.indexes = append(undone.indexes, i)
			continue
		}
		matches := func(reference string) bool {
			restock := &api.RestockRequest{Quantity: line.Quantity, Reference: reference}
			return restocks[n] == r.restockCommand(line.SKU, status.Key(), restock).Fingerprint
		}
		status.Restocked = restocks[n] != 0
		status.SameQuantity = status.Restocked && slices.ContainsFunc([]string{"", status.storedReference(), line.restockReference}, matches)
	}
	return undone, nil
}

// readFingerprints returns for each SKU of a group the fingerprint of the request that has used its idempotency key, or
// zero if the key is unused. keyAt takes the SKU's index in the caller's list.
func (r *skuOps) readFingerprints(
	ctx context.Context, group anchorGroup, domain hashDomain, keyAt func(i int) string,
) ([]allocator.Fingerprint, error) {
	keys := make([]allocator.Key, len(group.skus))
	for n, sku := range group.skus {
		keys[n] = r.hasher.commandKey(domain, string(sku), keyAt(group.indexes[n]))
	}
	ctx, cancel := r.withDeadlineTimer(ctx)
	defer cancel()
	return r.dispatcher.ReadFingerprints(ctx, group.anchor, group.skus, keys)
}
