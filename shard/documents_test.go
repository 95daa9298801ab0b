package shard

import (
	"testing"

	"stockade/raftfsm/format/formattest"
)

// TestDocumentFixtures checks that nodes of the previous release understand the JSON documents of this package.
func TestDocumentFixtures(t *testing.T) {
	formattest.CheckJSONCompatibility[struct {
		FaultReport faultReport
	}](t, "documents")
}
