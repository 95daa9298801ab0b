package peernet

// announcementCallID is the call ID of the announcement. No call has that ID, so this release ignores the message.
const announcementCallID = 0

// announceShortReads reports to the peer that this process handles KindShortRead, if it does. The previous release reads the
// announcement, and otherwise sends those reads over HTTP.
func (c *Conn) announceShortReads() {
	if c.handlers[KindShortRead].handle != nil {
		c.enqueue(Header{Kind: KindResponse, CallID: announcementCallID}, Text([]byte{byte(KindShortRead)}))
	}
}
