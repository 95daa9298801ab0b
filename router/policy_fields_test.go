package router

import (
	"bytes"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/policy"
)

// putThatSets returns a request that gives only one field a value other than its default.
func putThatSets(f *policy.Field) *PutSKURequest {
	req := &PutSKURequest{SKU: "hat"}
	switch value := f.In(&req.PatchSKURequest); f.Kind {
	case policy.Boolean:
		value.SetBool(true)
	case policy.Choice:
		value.SetString(f.Choices[1].Value)
	case policy.Group:
		value.SetString("hats")
	default:
		value.SetInt(700)
	}
	return req
}

func TestPutFingerprintCoversEveryPolicyField(t *testing.T) {
	body := func(req *PutSKURequest) []byte {
		return canonicalPutBody(&allocator.PutSKU{Policy: policy.ToStored(&req.PatchSKURequest)})
	}
	plain := body(new(PutSKURequest))
	for _, f := range policy.Fields {
		if bytes.Equal(body(putThatSets(&f)), plain) {
			t.Errorf("%s does not change the fingerprint, so a reused key would go unnoticed", f.Name)
		}
	}
}

func TestPolicyFieldsRequireTheirFormat(t *testing.T) {
	since := map[string]format.Version{
		"buyer_required": format.Version4, "backorder_limit": format.Version4, "low_at": format.Version4,
		"limit_group": format.Version5, "expected_at": format.Version5, "max_hold_seconds": format.Version5,
		"draw_seconds": format.Version10,
	}
	for version := format.OldestReleased; version <= format.Newest; version++ {
		r := newFakeClusterInFormat(t, 2, version).router(t)
		for _, f := range policy.Fields {
			err := r.RequireFormatOfPut(putThatSets(&f))
			if wantError := version < since[f.Name]; (err != nil) != wantError {
				t.Errorf("%s in format %d returned %v, want an error: %t", f.Name, version, err, wantError)
			}
		}
	}
}
