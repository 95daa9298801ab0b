package input

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/policy"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestOpenAPIHasTheLimits checks that each body field has a limit, and that it is the one in the schema of its own type. The
// constraints are looked up by name, so a field could otherwise get the range of another type.
func TestOpenAPIHasTheLimits(t *testing.T) {
	for _, body := range requestBodyTypes(t) {
		pointer := "/components/schemas/" + body.Name()
		if schema, _ := loadOpenAPI().Resolve(pointer); schema == nil {
			t.Errorf("the document has no schema for the request type %s", body.Name())
			continue
		}
		checkLimits(t, schemaOf(body), pointer)
	}
}

func checkLimits(t *testing.T, o *objectSchema, pointer string) {
	t.Helper()
	_, pointer = loadOpenAPI().Resolve(pointer) // The schema may be a reference.
	for _, f := range o.fields {
		v, at := loadOpenAPI().Resolve(pointer + "/properties/" + f.name)
		// Only cart lines have these fields.
		if v == nil && slices.Contains([]string{"any_of", "split", "at_least"}, f.name) {
			continue
		}
		schema, _ := v.(map[string]any)
		hasCustomRange := customConstraints[f.name].max != 0
		limited := schema["pattern"] != nil || schema["enum"] != nil || f.constraint.max == 0 || hasCustomRange
		for _, bounds := range [][2]string{{"minimum", "maximum"}, {"minLength", "maxLength"}, {"minItems", "maxItems"}} {
			if schema[bounds[1]] == nil {
				continue
			}
			limited = true
			if got := fmt.Sprint(cmp.Or(schema[bounds[0]], any(0)), " to ", schema[bounds[1]]); got != f.constraint.rangeText() {
				t.Errorf("%s has the range %s in the code and %s in the document, want the same", at, f.constraint.rangeText(), got)
			}
		}
		if !limited {
			t.Errorf("%s has no limit in the document", at)
		}
		if f.itemSchema != nil && f.constraint.max == MaxBatchItems && !f.constraint.isBatch {
			t.Errorf("%s has the size of a batch, but customConstraints does not mark it as one", at)
		}
		if f.itemSchema != nil {
			checkLimits(t, f.itemSchema, at+"/items")
		}
	}
}

// TestOpenAPIHasTheLimitsOfTheCode checks that the document accepts exactly what the ledger and the router can take.
func TestOpenAPIHasTheLimitsOfTheCode(t *testing.T) {
	const maxQuantity = int64(allocator.MaxQuantity)
	wantMax := map[string]int64{
		"any_of components":                   allocator.MaxCandidates,
		"at_least delta on_hand":              maxQuantity,
		"buyer_id":                            allocator.MaxBuyerIDLen,
		"counted":                             int64(allocator.MaxOnHand),
		"delivery first_id reason reference":  allocator.MaxReferenceLen,
		"draw_seconds":                        int64(allocator.MaxDrawLength / 1000),
		"limit":                               maxPageSize,
		"limit_group":                         allocator.MaxLimitGroupLen,
		"lines instead_of":                    5 * allocator.MaxLines,
		"node to":                             shardrpc.MaxNodeIDLen,
		"seconds":                             int64(allocator.MaxReturnWindow / 1000),
		"SplitRequest.to":                     allocator.MaxShards,
		"ttl_seconds max_hold_seconds":        maxTTLSeconds,
		"default_ttl_seconds max_ttl_seconds": maxTTLSeconds,
		"wait_ms":                             int64(router.MaxWait / time.Millisecond),
	}
	for key, c := range constraints {
		if strings.HasSuffix(key, ".quantity") {
			wantMax[key] = maxQuantity
		} else if c.isBatch {
			wantMax[key] = MaxBatchItems
		}
	}
	for _, f := range policy.Fields {
		if f.Kind == policy.Units || f.Kind == policy.Limit {
			wantMax[f.Name] = maxQuantity
		}
		if f.Kind == policy.Seconds && f.Default != nil && constraints[f.Name].min < 1 {
			t.Errorf("%s can be 0, which would be mistaken for an omitted field", f.Name)
		}
	}
	for keys, want := range wantMax {
		for key := range strings.FieldsSeq(keys) {
			if got := constraints[key].max; got != want {
				t.Errorf("the document limits %s to %d, want %d", key, got, want)
			}
		}
	}
	for _, role := range clusterconfig.Roles {
		if detail := CheckParameter("role", string(role)); detail != "" {
			t.Errorf("the role %s %s", role, detail)
		}
	}
}
