package peerhttp

import (
	"context"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// CallShared is like CallPooled for a read. Identical reads that wait for a turn share one request, so that slow responses
// do not limit their rate. The request is sent after all of them have started, so a linearizable read stays linearizable.
// It lasts until their latest deadline, so a read without a deadline is not shared.
func CallShared[A any](ctx, reachable context.Context, p *Pool, path string, request any) (response A, err error) {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		return CallPooled[A](ctx, reachable, p, path, request)
	}
	body, err := Encode(request)
	if err != nil {
		return response, err
	}
	read := p.unsent.join(path+string(body), deadline)
	defer p.unsent.leave(read)
	for turns := p.turns; ; turns = nil {
		select {
		case turns <- struct{}{}:
			if p.unsent.take(read) {
				go read.send(reachable, p, path, body) // It ends at the read's deadline at the latest.
			} else {
				<-p.turns
			}
		case <-read.ended:
			if read.err != nil || read.document == nil {
				return response, read.err
			}
			err = json.Unmarshal(read.document, &response) // Each caller gets its own copy.
			return response, err
		case <-ctx.Done():
			return response, context.Cause(ctx)
		case <-reachable.Done():
			return response, context.Cause(reachable)
		}
	}
}

// sharedRead is one request for several callers.
type sharedRead struct {
	key      string
	callers  int           // unsentReads.mu guards it.
	deadline time.Time     // unsentReads.mu guards it until the read is taken.
	ended    chan struct{} // It is closed once the following fields are set.
	document jsontext.Value
	err      error
}

// send sends the request with a turn that the caller has obtained.
func (r *sharedRead) send(reachable context.Context, p *Pool, path string, body jsontext.Value) {
	ctx, cancel := context.WithDeadline(reachable, r.deadline)
	defer cancel()
	r.document, r.err = callInTurn[jsontext.Value](ctx, reachable, p, path, body)
	close(r.ended)
}

// unsentReads has the reads that callers may still join. It is safe for concurrent use.
type unsentReads struct {
	mu    sync.Mutex
	byKey map[string]*sharedRead
}

func (u *unsentReads) join(key string, deadline time.Time) *sharedRead {
	u.mu.Lock()
	defer u.mu.Unlock()
	read := u.byKey[key]
	if read == nil {
		read = &sharedRead{key: key, ended: make(chan struct{})}
		u.byKey[key] = read
	}
	read.callers++
	if deadline.After(read.deadline) {
		read.deadline = deadline
	}
	return read
}

// take closes a read to further callers. It returns true for the one caller who must send it.
func (u *unsentReads) take(read *sharedRead) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byKey[read.key] != read {
		return false
	}
	delete(u.byKey, read.key)
	return true
}

// leave forgets an unsent read once all its callers have given up.
func (u *unsentReads) leave(read *sharedRead) {
	u.mu.Lock()
	defer u.mu.Unlock()
	read.callers--
	if read.callers == 0 && u.byKey[read.key] == read {
		delete(u.byKey, read.key)
	}
}
