package skucmd

import "testing"

func TestPolicyPatchShowsValuesUnchanged(t *testing.T) {
	const want = "limit_group annulled, low_at none"
	if got := formatPolicyPatch(`{"limit_group":"annulled","low_at":null}`); got != want {
		t.Errorf("the patch is shown as %q, want %q", got, want)
	}
}
