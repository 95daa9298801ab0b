package cli

import (
	"strings"
	"testing"

	"stockade/router/api"
)

func TestWithLocalTimes(t *testing.T) {
	const at = api.Time(1_790_000_000_123)
	// UTC stands for a time that must stay, and LOCAL for one that must be converted.
	for _, message := range []string{
		"SKU mug was counted at LOCAL, and not at LOCAL.",
		"Shard 1 is unavailable (since LOCAL): no leader",
		`Column sku is "UTC", or "a \" UTC b", but was LOCAL`,
		"SKU UTC and lot-UTC and UTC-b were counted at LOCAL; run it with --happened-at UTC",
		"adjust it with --allow-negative --happened-at UTC",
	} {
		sent := strings.NewReplacer("UTC", at.String(), "LOCAL", at.String()).Replace(message)
		want := strings.NewReplacer("UTC", at.String(), "LOCAL", FormatLocalTime(at)).Replace(message)
		if got := WithLocalTimes(sent); got != want {
			t.Errorf("WithLocalTimes returned %q, want %q", got, want)
		}
	}
}
