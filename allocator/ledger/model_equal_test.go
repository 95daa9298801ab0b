package ledger_test

// These functions compare results field by field. They run many times per step of a random program, where
// reflection would take most of the time. An empty slice equals a nil slice.

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"stockade/allocator"
)

func sameResult(a, b allocator.Result) bool {
	return a.Code == b.Code && a.Replayed == b.Replayed && a.At == b.At &&
		sameReservation(a.Reservation, b.Reservation) &&
		a.SKU == b.SKU && a.Limit == b.Limit && a.Requested == b.Requested && a.Available == b.Available &&
		slices.Equal(a.Shortages, b.Shortages) &&
		a.PolicyVersion == b.PolicyVersion && a.InternalChanges == b.InternalChanges && a.CreatedSKU == b.CreatedSKU && a.UnitCount == b.UnitCount && a.Scalar == b.Scalar && a.Stock == b.Stock
}

func sameReservation(a, b allocator.Reservation) bool {
	return a.ID == b.ID && a.Status == b.Status && slices.Equal(a.Lines, b.Lines) &&
		a.BuyerID == b.BuyerID && a.Reference == b.Reference &&
		a.Created == b.Created && a.Expires == b.Expires && a.Ended == b.Ended && a.Revision == b.Revision && a.PreorderFilledAt == b.PreorderFilledAt && a.CurrentStatus == b.CurrentStatus && a.WaitlistPosition == b.WaitlistPosition &&
		slices.Equal(a.Shipped, b.Shipped) && slices.Equal(a.Returned, b.Returned) && slices.Equal(a.Backordered, b.Backordered) &&
		a.NeverOffered == b.NeverOffered && a.UnshippedKnown == b.UnshippedKnown && slices.Equal(a.Unshipped, b.Unshipped) && slices.Equal(a.Untracked, b.Untracked)
}

func sameReport(a, b *allocator.BucketReport) bool {
	return a.Shard == b.Shard && a.ActiveShards == b.ActiveShards && a.SKU == b.SKU && a.HasBucket == b.HasBucket && a.IsAnchor == b.IsAnchor &&
		a.Policy == b.Policy && a.LastPauseOrResume == b.LastPauseOrResume && a.BuyerLimitBackfillRunning == b.BuyerLimitBackfillRunning && a.UsesFormat5Rules == b.UsesFormat5Rules && a.ShortfallSinceFormat5 == b.ShortfallSinceFormat5 && a.Created == b.Created && a.Updated == b.Updated &&
		a.InitialAndRestocked == b.InitialAndRestocked && a.NetAdjustment == b.NetAdjustment && a.Shipped == b.Shipped && a.ShippedElsewhere == b.ShippedElsewhere && a.CountCorrection == b.CountCorrection && a.NotInWarehouse == b.NotInWarehouse && a.WaitlistEntries == b.WaitlistEntries && a.ShipmentsReported == b.ShipmentsReported && a.Available == b.Available &&
		a.Reserved == b.Reserved && a.Committed == b.Committed && a.SafetyStock == b.SafetyStock &&
		slices.Equal(a.Flows, b.Flows) && slices.Equal(a.Outbox, b.Outbox) && slices.Equal(a.ReceivedAllocations, b.ReceivedAllocations) && bytes.Equal(a.Metadata, b.Metadata) &&
		a.InitialStockAt == b.InitialStockAt && a.ShipsOrders == b.ShipsOrders &&
		a.Counts == b.Counts && a.EmptiedByRemovalAt == b.EmptiedByRemovalAt && slices.Equal(a.GrantedAllocations, b.GrantedAllocations) &&
		sameVector(a.TransferVector, b.TransferVector) && a.LogTime == b.LogTime && a.AppliedCommands == b.AppliedCommands && a.StateHash == b.StateHash && a.DemandRate == b.DemandRate && a.RequestedUnits == b.RequestedUnits
}

func sameVector(a, b allocator.TransferVector) bool {
	return slices.Equal(a.LastSentSeq, b.LastSentSeq) && slices.Equal(a.LastAckedSeq, b.LastAckedSeq) && slices.Equal(a.LastReceivedSeq, b.LastReceivedSeq)
}

// TestEqualityIsComplete changes every field of each type in turn, to find
// fields that the comparisons above leave out.
func TestEqualityIsComplete(t *testing.T) {
	checkEveryFieldCompared(t, sameResult)
	checkEveryFieldCompared(t, sameReservation)
	checkEveryFieldCompared(t, func(a, b allocator.BucketReport) bool { return sameReport(&a, &b) })
	checkEveryFieldCompared(t, sameVector)
}

func checkEveryFieldCompared[T any](t *testing.T, same func(a, b T) bool) {
	t.Helper()
	var zero T
	for i := range reflect.TypeFor[T]().NumField() {
		var other T
		v := reflect.ValueOf(&other).Elem()
		setNonZero(v.Field(i))
		if same(zero, other) || !same(other, other) {
			t.Errorf("the comparison of %T ignores the field %s, want every field compared", zero, v.Type().Field(i).Name)
		}
	}
}

// setNonZero sets v to a value other than zero.
func setNonZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Struct:
		setNonZero(v.Field(0))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	case reflect.Int, reflect.Int64:
		v.SetInt(1)
	case reflect.Float64:
		v.SetFloat(1)
	default:
		v.SetUint(1)
	}
}
