package settings

import "testing"

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "64MiB": 64 << 20, "256MiB": 256 << 20, "500MB": 500e6, "512Mi": 512 << 20,
		"4GiB": 4 << 30, "4Gi": 4 << 30, "4gib": 4 << 30, "4GB": 4e9, "1.5 GB": 1.5e9, "256GiB": 256 << 30,
	} {
		if got, err := parseSize(text); got != want || err != nil {
			t.Errorf("parseSize(%q) returned %d and %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "0.5", "4000000000", "1,5GB", "-4GiB", "GiB", "4 gigs"} {
		if got, err := parseSize(text); err == nil {
			t.Errorf("parseSize(%q) returned %d, want an error", text, got)
		}
	}
}
