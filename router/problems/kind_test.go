package problems

import (
	"slices"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// TestEveryCodeHasItsKind lists every code, so that the author of a new code must decide whether it may end an order.
func TestEveryCodeHasItsKind(t *testing.T) {
	codesByKind := map[api.ProblemKind]string{
		api.KindRejected: `backup-does-not-fit below-reserved buyer-counted-elsewhere buyer-has-reservations
			buyer-limit-exceeded cluster-change-refused cluster-in-use count-too-old insufficient-stock
			precondition-failed purchase-token-required quantity-limit-exceeded reservation-backordered
			reservation-canceled reservation-confirmed reservation-expired reservation-full reservation-not-confirmed
			reservation-not-found reservation-shipped reservation-waiting return-period-over sale-not-open
			sale-start-dropped sales-not-stopped shipping-unknown sku-exists sku-has-components sku-is-component sku-on-sale
			sku-tracking-fixed sku-untracked waitlist-full rules-dropped
			interrupted-draw missing-orders old-waitlist similar-limit-group sold-units start-in-past unknown-exclusion
			all-skus changed-since-export count-creates-sku emptied-start empties-catalog may-be-counted similar-sku`,
		api.KindTemporary: `backup-incomplete deadline-exceeded memory-full not-live not-ready overloaded rate-limited
			shard-unavailable sku-paused stock-unreachable`,
		api.KindUnknown: `internal-error outcome-unknown`,
		api.KindInvalid: `backup-damaged booked-too-high buyer-required cross-origin-refused events-compacted forbidden
			from-required idempotency-key-expired idempotency-key-required idempotency-key-reused invalid-request
			lines-exceed-reservation method-not-allowed node-not-found path-not-found sku-not-found token-not-found
			ttl-limit-exceeded unauthorized`,
	}
	for i := range definitions {
		def := &definitions[i]
		var err error = &Error{Code: def.Code, Detail: "a test"}
		if def.resultCode != allocator.CodeOK {
			err = &router.Rejection{Code: def.resultCode}
		}
		if p := Describe(err, Origin{Op: "reserve"}); !slices.Contains(strings.Fields(codesByKind[p.Kind]), def.Code) {
			t.Errorf("%s has the kind %q, which does not list it", def.Code, p.Kind)
		}
	}
}

// TestKindDependsOnTheCause covers the errors whose code is usually of the kind rejected.
func TestKindDependsOnTheCause(t *testing.T) {
	for name, tc := range map[string]struct {
		err  error
		want api.ProblemKind
	}{
		"another cluster's ID": {router.MalformedReservationID("r-1"), api.KindInvalid},
		"paused alternative":   {&router.Rejection{Code: allocator.CodeInsufficientStock, MaySucceedAfterResume: true}, api.KindTemporary},
		"recorded return":      {&router.Rejection{Code: allocator.CodeQuantityLimitExceeded, NotRestocked: []string{"used"}}, api.KindInvalid},
	} {
		for _, itemPointer := range []string{"", "/actions/0"} {
			if p := Describe(tc.err, Origin{BatchItemPointer: itemPointer}); p.Kind != tc.want {
				t.Errorf("%s at %q: got the kind %q, want %q", name, itemPointer, p.Kind, tc.want)
			}
		}
	}
}
