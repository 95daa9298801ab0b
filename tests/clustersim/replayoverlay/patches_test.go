package main

import (
	"testing"

	"stockade/internal/testutil/overlay"
)

// The patches of the runtime depend on the version of Go, which must not break CI. "make swarm" tests them.
func TestPatchesFitThisSourceTree(t *testing.T) {
	for dir, patch := range map[string]overlay.Patch{"internal/platform": platformPatch, "shard": shardPatch} {
		if err := make(overlay.Files).Apply(patch, "../../../"+dir); err != nil {
			t.Error(err)
		}
	}
}
