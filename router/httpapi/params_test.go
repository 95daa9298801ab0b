package httpapi

import (
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
	"stockade/router/httpapi/input"
)

// The most that reading a key may take: a copy without its escapes, grown twice.
const keyAllocPerByte, keyAllocBase = 8, 32 << 10

// TestParseQuotedIdempotencyKey: of a quoted key only \" and \\ are escapes, and parameters mean nothing.
func TestParseQuotedIdempotencyKey(t *testing.T) {
	for value, want := range map[string]string{
		`a`: "a", `"a"`: "a", `"a";v=1;b`: "a", `"\"\\"`: `"\`,
		`"\x41"`: "", `"a`: "", `"a" b`: "", `"a", "b"`: "", `"ä"`: "",
	} {
		if key, ok := parseIdempotencyKey(value); ok != (want != "") || ok && key != want {
			t.Errorf("%s: key %q, %v", value, key, ok)
		}
	}
}

// FuzzIdempotencyKey: a key that is taken is well formed, and quoting it gives
// the same key again.
func FuzzIdempotencyKey(f *testing.F) {
	for _, seed := range []string{"k", `"k"`, `"a\"b"`, `"a\\"`, `a"b`, `"`, `""`, " ", `"\`, strings.Repeat("x", 129), `"` + strings.Repeat(`\"`, 128) + `"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var key string
		var ok bool
		fuzzing.InProportion(t, []byte(value), keyAllocPerByte, keyAllocBase, func() { key, ok = parseIdempotencyKey(value) })
		if !ok {
			return
		}
		if !input.ValidKey(key) {
			t.Fatalf("%q gave the key %q", value, key)
		}
		quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(key) + `"`
		if again, ok := parseIdempotencyKey(quoted); !ok || again != key {
			t.Fatalf("%q quoted is %q, which gave %q", key, quoted, again)
		}
	})
}
