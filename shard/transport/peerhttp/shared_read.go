package peerhttp

import (
	"context"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// CallShared is like CallPooled for a read. Identical reads that wait for a turn share one request, so that slow responses
// do not limit their rate. The request is sent after all of them have started, so a linearizable read stays linearizable.
func CallShared[A any](ctx, reachable context.Context, p *Pool, path string, request any) (response A, err error) {
	body, err := Encode(request)
	if err != nil {
		return response, err
	}
	send := func() (jsontext.Value, error) { return callInTurn[jsontext.Value](ctx, reachable, p, path, request) }
	var document jsontext.Value
	for isDecided := false; !isDecided; {
		read := p.unsent.join(path + string(body))
		document, isDecided, err = p.sendOrFollow(ctx, reachable, read, send)
		p.unsent.leave(read)
	}
	if err == nil && document != nil {
		err = json.Unmarshal(document, &response) // Each caller gets its own copy.
	}
	return response, err
}

// sendOrFollow sends the read if the caller is the first to get a turn, and otherwise waits for its response. The failure of
// another caller's request decides nothing, because that caller may have had less time.
func (p *Pool) sendOrFollow(
	ctx, reachable context.Context, read *sharedRead, send func() (jsontext.Value, error),
) (document jsontext.Value, isDecided bool, err error) {
	for turns := p.turns; ; turns = nil {
		select {
		case turns <- struct{}{}:
			if p.unsent.take(read) {
				read.document, read.err = send()
				close(read.ended)
				return read.document, true, read.err
			}
			<-p.turns
		case <-read.ended:
			return read.document, read.err == nil, nil
		case <-ctx.Done():
			return nil, true, context.Cause(ctx)
		case <-reachable.Done():
			return nil, true, context.Cause(reachable)
		}
	}
}

// sharedRead is one request for several callers.
type sharedRead struct {
	key      string
	callers  int           // unsentReads.mu guards it.
	ended    chan struct{} // It is closed once the following fields are set.
	document jsontext.Value
	err      error
}

// unsentReads has the reads that callers may still join. It is safe for concurrent use.
type unsentReads struct {
	mu    sync.Mutex
	byKey map[string]*sharedRead
}

func (u *unsentReads) join(key string) *sharedRead {
	u.mu.Lock()
	defer u.mu.Unlock()
	read := u.byKey[key]
	if read == nil {
		read = &sharedRead{key: key, ended: make(chan struct{})}
		u.byKey[key] = read
	}
	read.callers++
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
