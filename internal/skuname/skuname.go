// Package skuname decides which names are spellings of the same SKU.
package skuname

import (
	"hash/crc32"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// Fold returns a text that is equal for names that differ only in case, Unicode form or leading zeros.
func Fold(name string) string {
	return strings.TrimLeft(strings.ToLower(norm.NFKC.String(name)), "0")
}

// HashFolded returns the hash of a result of Fold. Nodes and routers compare these hashes, so all releases must compute the
// same one.
func HashFolded(folded string) uint32 { return crc32.ChecksumIEEE([]byte(folded)) }

// Hash returns a hash that is equal for all spellings of a name.
func Hash(name string) uint32 { return HashFolded(Fold(name)) }
