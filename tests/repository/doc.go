// Package repository tests the repository itself for broken links between documents, pages that the manual does not
// list, untested blocks in the guides, forgotten steps of the contributors' recipes, random tests without a seed, and unsafe
// uses of virtual time.
package repository
