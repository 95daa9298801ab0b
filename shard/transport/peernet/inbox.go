package peernet

import (
	"sync"
	"sync/atomic"
	"time"
)

// maxInboxBytes is the size at which an inbox blocks the read loop, so that TCP slows the sender down.
const maxInboxBytes = 1 << 20

// incomingMessage is a received request, or a received response to an outgoing call.
type incomingMessage struct {
	header     Header
	body       []byte
	ownsBody   bool            // The handler may keep the body.
	call       ResponseHandler // nil if the message is a request
	receivedAt time.Time       // set only for a request
}

// messageBatch holds the messages that have arrived while the previous batch was being handled.
type messageBatch struct {
	messages []incomingMessage
	bodies   []byte // the memory of the bodies that the messages do not own
	size     int    // the bytes that the messages took on the network
}

// reset empties the batch, and keeps its memory for reuse unless the batch was unusually large.
func (b *messageBatch) reset() {
	if b.size > maxReusedBufferSize {
		*b = messageBatch{}
		return
	}
	clear(b.messages)
	*b = messageBatch{messages: b.messages[:0], bodies: b.bodies[:0]}
}

// add appends a message, and copies its body unless the message owns it.
func (b *messageBatch) add(m incomingMessage) {
	if !m.ownsBody {
		start := len(b.bodies)
		b.bodies = append(b.bodies, m.body...)
		m.body = b.bodies[start:len(b.bodies):len(b.bodies)]
	}
	b.messages = append(b.messages, m)
	b.size += headerLen + len(m.body)
}

// inbox passes messages from a connection's read loop to the goroutine that calls their handlers.
type inbox struct {
	mu        sync.Mutex
	changed   sync.Cond
	waiting   messageBatch
	urgent    messageBatch // Its messages overtake all others that have not been handled yet.
	hasUrgent atomic.Bool  // It saves the lock between two messages.
	closed    bool
}

func newInbox() *inbox {
	in := new(inbox)
	in.changed.L = &in.mu
	return in
}

// add appends a message. It blocks while the inbox is full.
func (in *inbox) add(m incomingMessage, isUrgent bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	batch := &in.waiting
	if isUrgent {
		batch = &in.urgent
	}
	for batch.size >= maxInboxBytes {
		in.changed.Wait()
	}
	batch.add(m)
	if len(batch.messages) == 1 {
		in.hasUrgent.Store(len(in.urgent.messages) > 0)
		in.changed.Broadcast()
	}
}

// close makes forEach return after the messages that the inbox already has.
func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.changed.Broadcast()
}

// forEach calls handle for each message, until the inbox is closed and empty. Messages of the same urgency keep their
// order of arrival.
func (in *inbox) forEach(handle func(*incomingMessage)) {
	var batch, urgent messageBatch
	for in.exchange(&batch) {
		in.handleUrgent(&urgent, handle)
		for i := range batch.messages {
			handle(&batch.messages[i])
			in.handleUrgent(&urgent, handle)
		}
		batch.reset()
	}
}

// handleUrgent calls handle for the urgent messages that have arrived. It takes an empty batch, and leaves it empty.
func (in *inbox) handleUrgent(batch *messageBatch, handle func(*incomingMessage)) {
	if !in.hasUrgent.Load() {
		return
	}
	in.mu.Lock()
	*batch, in.urgent = in.urgent, *batch
	in.hasUrgent.Store(false)
	in.changed.Broadcast()
	in.mu.Unlock()
	for i := range batch.messages {
		handle(&batch.messages[i])
	}
	batch.reset()
}

// exchange waits for any message, and swaps the ordinary ones with an empty batch. It returns false if the inbox is
// closed and empty.
func (in *inbox) exchange(empty *messageBatch) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.waiting.messages) == 0 && !in.hasUrgent.Load() && !in.closed {
		in.changed.Wait()
	}
	*empty, in.waiting = in.waiting, *empty
	in.changed.Broadcast()
	return len(empty.messages) > 0 || in.hasUrgent.Load()
}
