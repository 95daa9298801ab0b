package allocator

// IsPlainSKU reports whether s is also a valid SKU in format 3, which allows up to 64 ASCII letters, digits, dots,
// underscores, colons and hyphens.
func IsPlainSKU(s SKU) bool { return len(s) > 0 && len(s) <= maxPlainSKULen && hasOnlyPlainBytes(s) }

// maxPlainSKULen is the maximum length of a SKU in format 3.
const maxPlainSKULen = 64
