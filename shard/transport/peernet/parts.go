package peernet

// PartHandler is the ResponseHandler of a request whose items get their responses in parts. A short part can overtake a long
// one, so each part states its number of items. HandleResponse gets the part that completes the count.
type PartHandler interface {
	ResponseHandler
	// Items returns the number of the request's items. It must not block.
	Items() int
	// HandlePart is like HandleResponse for the other parts. It can run during or after a call of HandleResponse with an error.
	HandlePart(body []byte)
}

// ExpectParts makes a request that is being handled count as one pending request for each of its items. Its handler must
// respond with RespondWithPart.
func (c *Conn) ExpectParts(items int) { c.pendingIncomingRequests.Add(int64(items - 1)) }

// RespondWithPart sends the response to some items of the request with the given call ID.
func (c *Conn) RespondWithPart(id uint64, items int, m Message) {
	c.pendingIncomingRequests.Add(-int64(items))
	c.enqueue(Header{Kind: kindPart, Shard: uint16(items), CallID: id}, m)
}

// findCallOfPart sets m.call, or returns false if no call awaits the part. The last part ends the call, and becomes its response.
func (c *Conn) findCallOfPart(m *incomingMessage) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.outgoingCalls.Find(m.header.CallID)
	if call == nil {
		return false
	}
	handler, ok := call.handler.(PartHandler)
	if !ok {
		return false
	}
	m.call = handler
	if call.answeredItems += int(m.header.Shard); call.answeredItems >= handler.Items() {
		c.outgoingCalls.Take(m.header.CallID)
		m.header.Kind = KindResponse
	}
	return true
}
