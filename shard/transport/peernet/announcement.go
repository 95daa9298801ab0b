package peernet

// An endpoint closes the connection when it receives a request of an unknown kind. Each side therefore starts a connection
// by announcing the newer kinds that it handles, so that they need no format version. The announcement is a response whose
// body has one byte per kind. Older releases ignore it, because no call has its ID.

const (
	// announcementCallID is the call ID of an announcement. No call has that ID.
	announcementCallID = 0
	// firstAnnouncedKind is the oldest kind that is announced. The format version implies the kinds before it.
	firstAnnouncedKind = KindShortRead
)

// announceKinds sends the announcement, unless it would be empty.
func (c *Conn) announceKinds() {
	var kinds []byte
	for k := firstAnnouncedKind; k < numKinds; k++ {
		if c.handlers[k].handle != nil {
			kinds = append(kinds, byte(k))
		}
	}
	if len(kinds) > 0 {
		c.enqueue(Header{Kind: KindResponse, CallID: announcementCallID}, Text(kinds))
	}
}

// recordAnnouncement records the peer's announcement. It ignores the kinds of newer releases.
func (c *Conn) recordAnnouncement(kinds []byte) {
	for _, k := range kinds {
		if Kind(k) < numKinds {
			c.announcedKinds[k].Store(true)
		}
	}
}

// PeerHasAnnounced reports whether the peer has announced on this connection that it handles requests of kind k. It
// returns false for the first moments of a connection, until the announcement has arrived.
func (c *Conn) PeerHasAnnounced(k Kind) bool { return c.announcedKinds[k].Load() }
