package allocator

// IsValidFormat3SKU reports whether s is also a valid SKU in format 3, which allows up to 64 ASCII letters, digits,
// dots, underscores, colons and hyphens.
func IsValidFormat3SKU(s SKU) bool {
	return len(s) > 0 && len(s) <= maxFormat3SKULen && hasOnlyPlainBytes(s)
}

// maxFormat3SKULen is the maximum length of a SKU in format 3.
const maxFormat3SKULen = 64
