package audittext

import (
	"testing"

	"stockade/router/api"
)

// TestRequestDetailKeepsNumberOfSKUs checks the details of a restore, in which "skus" is a number rather than a list.
func TestRequestDetailKeepsNumberOfSKUs(t *testing.T) {
	entry := &api.Note{Operation: "restore", Detail: []byte(`{"skus":12,"on_hand":340}`)}
	if got, want := RequestDetail(entry).String(), "on_hand 340, skus 12"; got != want {
		t.Errorf("RequestDetail returned %q, want %q", got, want)
	}
}

func TestRequestDetailNamesOverridesInWords(t *testing.T) {
	entry := &api.Note{Operation: "patch_sku", Detail: []byte(`{"allow":"start-in-past,a-later-code"}`)}
	want := "objections overridden: “Use the past start anyway” and a later code"
	if got := RequestDetail(entry).String(); got != want {
		t.Errorf("RequestDetail returned %q, want %q", got, want)
	}
}
