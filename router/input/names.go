package input

import (
	"encoding/base64"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
)

// invalidSKUDetail is the error detail for an invalid SKU name.
var invalidSKUDetail = "must be text of 1 to " + strconv.Itoa(allocator.MaxSKULen) + " bytes, with no control or invisible characters and no leading or trailing spaces"

// isSKU reports whether name is a valid SKU name. It rejects invisible characters, because they would allow two
// SKUs whose names look the same.
func isSKU(name string) bool {
	sku := allocator.SKU(name)
	isInvisible := func(r rune) bool { return !unicode.IsPrint(r) }
	return allocator.ValidSKU(sku) && !strings.ContainsFunc(name, isInvisible)
}

// NormalizeSKU returns a SKU name in Unicode normalization form C, in which names are stored. For example, macOS
// writes ü as two code points, and most other systems as one.
func NormalizeSKU(sku string) string { return norm.NFC.String(sku) }

// SKUFromPathSegment returns the normalized SKU name in a path segment. A segment that starts with ~ is encoded in
// base64url, because proxies rewrite slashes and dots. The result is "" if that encoding is invalid.
func SKUFromPathSegment(segment string) string {
	encoded, ok := strings.CutPrefix(segment, "~")
	if !ok {
		return NormalizeSKU(segment)
	}
	name, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil {
		return ""
	}
	return NormalizeSKU(string(name))
}
