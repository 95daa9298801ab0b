package peernet

import "testing"

func TestAnnouncementIgnoresUnknownKinds(t *testing.T) {
	c := newConn(nil, "a", false, new(handlerTable))
	c.recordAnnouncement([]byte{byte(numKinds), 255})
	if c.PeerHasAnnounced(KindShortRead) {
		t.Error("unknown kinds announced KindShortRead, want them ignored")
	}
	c.recordAnnouncement([]byte{255, byte(KindShortRead)})
	if !c.PeerHasAnnounced(KindShortRead) {
		t.Error("KindShortRead is not announced, want it found after an unknown kind")
	}
}
