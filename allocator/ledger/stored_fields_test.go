package ledger_test

// These tests find the fields by reflection, so they cover a new field without a change. They set one field at a time,
// because a decoder can mistake an optional part for an earlier one only if that one is absent.

import (
	"reflect"
	"slices"
	"testing"

	"stockade/allocator"
)

var (
	// policyFieldsOfLedger lists the fields that the ledger sets itself, instead of copying them from a PutSKU.
	policyFieldsOfLedger = []string{"Version", "InternalChanges", "Incarnation", "AnchorNeedsStock", "Deleted", "Paused"}

	// policyFieldsOfFormat5 lists the other fields that predate rules versions. Never add to it.
	policyFieldsOfFormat5 = []string{
		"SafetyStock", "MaxPerReservation", "MaxPerBuyer", "DefaultTTL", "MaxTTL", "MaxReservationLifetime", "SaleStarts",
		"SaleEnds", "LateConfirm", "HasOwnMetrics", "RequirePurchaseToken", "BuyerRequired", "BackorderLimit",
		"RestockExpectedAt", "LowAt", "IsBundle", "LimitGroup",
	}

	// reservationFieldsOfLedger lists the fields that do not come from the field of Reserve with the same name.
	reservationFieldsOfLedger = []string{
		"ID", "Status", "Created", "Expires", "Ended", "Revision", "Shipped", "Returned", "Unshipped", "UnshippedKnown",
		"Untracked", "Backordered", "PreorderFilledAt", "WaitlistPosition", "NeverOffered", "CurrentStatus",
	}
)

func TestEachPolicyFieldIsStored(t *testing.T) {
	forEachField[allocator.Policy](t, policyFieldsOfLedger, func(t *testing.T, name string) {
		want := unrestrictedPolicy()
		changeValue(fieldOf(&want, name))
		s := newFixture(t)
		sku := s.createSKU("a", want.SafetyStock, want)
		want.Version = 1

		got := map[string]allocator.Policy{
			"after the command": s.FullBucketReport(sku).Policy,
			"in the event":      s.firstEventOfBatch().SKU.Policy,
		}
		s.restart()
		got["after a restart"] = s.FullBucketReport(sku).Policy
		for place, policy := range got {
			if policy != want {
				t.Errorf("the policy %s is %+v, want %+v", place, policy, want)
			}
		}
	})
}

func TestEachNewerPolicyFieldRequiresRules(t *testing.T) {
	exempt := slices.Concat(policyFieldsOfLedger, policyFieldsOfFormat5)
	forEachField[allocator.Policy](t, exempt, func(t *testing.T, name string) {
		put := allocator.PutSKU{Policy: unrestrictedPolicy()}
		changeValue(fieldOf(&put.Policy, name))
		if put.RequiredRules() == 0 {
			t.Error("the field requires no rules version, so it can reach a node that cannot decode it; see Policy.requiredRules")
		}
	})
}

func TestEachReservationFieldIsStored(t *testing.T) {
	forEachField[allocator.Reservation](t, reservationFieldsOfLedger, func(t *testing.T, name string) {
		s := newFixture(t)
		sku := s.createSKU("a", 100, unrestrictedPolicy())
		reserve := allocator.Reserve{Key: s.nextKey(), Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
		sent := fieldOf(&reserve, name)
		if !sent.IsValid() {
			t.Fatal("Reserve has no such field; add it there, or to reservationFieldsOfLedger")
		}
		changeValue(sent)
		check := func(place string, r allocator.Reservation) {
			if got := fieldOf(&r, name); !reflect.DeepEqual(got.Interface(), sent.Interface()) {
				t.Errorf("the field %s is %v, want %v", place, got, sent)
			}
		}

		s.begin(s.LogTime() + 1)
		reserved := s.mustApply(&reserve).Reservation
		check("in the result", reserved)
		check("in the event", s.firstEventOfBatch().Reservation)

		s.restart()
		s.begin(s.LogTime() + 1)
		stored, _ := s.ReservationCreatedByCommand(reserve.AppendTo(nil))
		check("after a restart", stored)
		check("in a later result", s.mustApply(&allocator.Confirm{ID: reserved.ID}).Reservation)
		check("in a later event", s.firstEventOfBatch().Reservation)
	})
}

// forEachField runs a subtest for each field of the struct T that is not exempt.
func forEachField[T any](t *testing.T, exempt []string, test func(t *testing.T, name string)) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if !slices.Contains(exempt, field.Name) {
			t.Run(field.Name, func(t *testing.T) { test(t, field.Name) })
		}
	}
}

func fieldOf[T any](value *T, name string) reflect.Value {
	return reflect.ValueOf(value).Elem().FieldByName(name)
}

// changeValue gives a field another valid value.
func changeValue(v reflect.Value) {
	switch value := v.Addr().Interface().(type) {
	case *allocator.LimitGroup:
		value[0] = 'g'
	case *[]allocator.Line:
		(*value)[0].Quantity++
	case *allocator.Millis:
		*value += 7
	default:
		setNonZero(v)
	}
}

func (s *shardFixture) firstEventOfBatch() allocator.Event {
	s.Helper()
	for event, err := range allocator.DecodeEvents(s.EncodedEventsOfBatch()) {
		if err != nil {
			s.Fatal(err)
		}
		return event
	}
	s.Fatal("the batch has no event")
	return allocator.Event{}
}
