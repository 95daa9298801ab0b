package waitqueue

import (
	"sync"

	"stockade/allocator"
)

// A refusal settles all attempts of a reservation that are under way at its leader. Clients and routers
// retry when they don't know the outcome, and take a refusal for the answer to all attempts. One that is
// still in the log or in line could otherwise find units that have come back since, and hold them for
// nobody.
//
// So a leader makes one attempt of an allocator.AttemptKey at a time. Attempts that come meanwhile get its answer, or are
// made when nothing was done for it. Those that ask for something else are made too: what a key stands for
// only the log knows. What an earlier leader had under way was applied before this one served, or never
// will be. An attempt that arrives after the refusal is a new request.

// Attempts are the reservations under way at one shard's leader, by their keys. P is what stands for an
// attempt. The zero value is ready. All methods are safe for concurrent use.
type Attempts[P any] struct {
	mu         sync.Mutex
	inProgress map[allocator.Key][]P // the keys of which an attempt is made, with those that wait until it is answered
}

// Enter takes an attempt in. It is to be made if no other one of its key is under way; Answered must follow then.
// Else it waits for Answered.
func (a *Attempts[P]) Enter(key allocator.Key, p P) (first bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if waiting, ok := a.inProgress[key]; ok {
		a.inProgress[key] = append(waiting, p)
		return false
	}
	if a.inProgress == nil {
		a.inProgress = make(map[allocator.Key][]P)
	}
	a.inProgress[key] = nil
	return true
}

// Answered says that the first attempt has its answer, and gives those that waited for it.
func (a *Attempts[P]) Answered(key allocator.Key) (waiting []P) {
	a.mu.Lock()
	defer a.mu.Unlock()
	waiting = a.inProgress[key]
	delete(a.inProgress, key)
	return waiting
}
