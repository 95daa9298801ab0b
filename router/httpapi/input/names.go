package input

import (
	"encoding/base64"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"stockade/allocator"
)

// skuRule says what a SKU is made of, format3SKURule what it is made of until a cluster of the first release is upgraded.
var (
	skuRule        = "must be text of 1 to " + strconv.Itoa(allocator.MaxSKULen) + " bytes, with no control or invisible characters and no leading or trailing spaces"
	format3SKURule = "must be 1 to 64 characters from A-Z, a-z, 0-9, dot, underscore, colon, and hyphen until you run stockade cluster upgrade"
)

// isSKU reports whether a name can be that of a SKU. What nobody sees would make two SKUs of one name.
func isSKU(name string) bool {
	sku := allocator.SKU(name)
	return allocator.PlainSKU(sku) || allocator.ValidSKU(sku) && strings.IndexFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}

// Name is a SKU as it is kept: there are two ways to write ü, of which macOS uses the other one.
func Name(sku string) string { return norm.NFC.String(sku) }

// PathName is the SKU that a segment of a path stands for. Behind a ~ it is in base64url, because proxies change slashes and
// dots; "": it can't be read.
func PathName(segment string) string {
	encoded, ok := strings.CutPrefix(segment, "~")
	if !ok {
		return Name(segment)
	}
	name, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil {
		return ""
	}
	return Name(string(name))
}
