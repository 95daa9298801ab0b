package backup

import (
	"testing"

	"stockade/raftfsm/format/formattest"
)

// TestDocumentFixtures checks that nodes of the previous release understand the JSON documents of this package.
func TestDocumentFixtures(t *testing.T) {
	formattest.CheckJSONCompatibility[struct {
		Request  request
		Response response
	}](t, "documents")
}
