package jargon

import "testing"

func TestCheck(t *testing.T) {
	for text, isJargon := range map[string]bool{
		"Line 2: /counted_at must not be in the future.":        true,
		"Report it with POST /v1/skus/mug/ship.":                true,
		"Use PATCH to update individual fields.":                true,
		"Start the process with --insecure.":                    true,
		"If the request had an idempotency key, use a new key.": true,
		"Send If-Match.": true,
		`It could revert that update with {"low":5}.`:             true,
		`Its name was edited to {"metadata":{"name":"Renamed"}}.`: true,
		"If the change is intended, allow similar-sku.":           true,
		"The request would remove max_per_buyer (2).":             true,
		"It was created at 2027-01-08 21:21:48 UTC.":              true,

		"SKU --odd/name_id was counted at 2027-01-08T21:21:48.000Z.": false,
		`Column max_per_buyer is "/many", but must be a number.`:     false,
		"“Max per buyer” was 0, and is now 2.":                       false,
	} {
		if err := Check(text); (err != nil) != isJargon {
			t.Errorf("Check(%q) returned %v, want an error: %t", text, err, isJargon)
		}
	}
}
