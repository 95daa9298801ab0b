package httpapi

import (
	"strings"
	"testing"

	"stockade/internal/testutil/fuzzing"
	"stockade/router/input"
)

// These constants limit the memory for parsing a key, which needs an unescaped copy whose buffer grows twice.
const keyAllocPerByte, keyAllocBase = 8, 32 << 10

// TestParseQuotedIdempotencyKey checks that a quoted key allows only the escapes \" and \\, and that its parameters
// are ignored.
func TestParseQuotedIdempotencyKey(t *testing.T) {
	for value, want := range map[string]string{
		`a`: "a", `"a"`: "a", `"a";v=1;b`: "a", `"\"\\"`: `"\`,
		`"\x41"`: "", `"a`: "", `"a" b`: "", `"a", "b"`: "", `"ä"`: "",
	} {
		if key, ok := parseIdempotencyKey(value); ok != (want != "") || ok && key != want {
			t.Errorf("parseIdempotencyKey(%s) returned %q, %v, want %q (empty means invalid)", value, key, ok, want)
		}
	}
}

// FuzzIdempotencyKey checks that every accepted key is valid, and that its quoted form parses to the same key.
func FuzzIdempotencyKey(f *testing.F) {
	for _, seed := range []string{"k", `"k"`, `"a\"b"`, `"a\\"`, `a"b`, `"`, `""`, " ", `"\`, strings.Repeat("x", 129), `"` + strings.Repeat(`\"`, 128) + `"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		var key string
		var ok bool
		fuzzing.CheckAllocationBound(t, []byte(value), keyAllocPerByte, keyAllocBase, func() { key, ok = parseIdempotencyKey(value) })
		if !ok {
			return
		}
		if !input.IsValidIdempotencyKey(key) {
			t.Fatalf("parsing %q returned the invalid key %q", value, key)
		}
		quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(key) + `"`
		if again, ok := parseIdempotencyKey(quoted); !ok || again != key {
			t.Fatalf("the key %q is quoted as %q, which parses to %q, want the same key", key, quoted, again)
		}
	})
}
