package peernet

import "errors"

// Caller receives the answer to a request. Answered is called exactly once, on any goroutine, and
// must not block. The answer is valid during the call only. An error means that there is no answer:
// the request was refused, was not sent (ErrUnsent), or the node may have received it.
type Caller interface {
	Answered(answer []byte, err error)
}

var (
	// ErrUnsent is wrapped by errors of requests that were not sent.
	ErrUnsent = errors.New("nothing was sent")
	// ErrTimeout is the error of a request that was not answered in time.
	ErrTimeout = errors.New("timed out waiting for the node")
)

// pendingCall is a request without an answer so far.
type pendingCall struct {
	handler  Caller
	writeSeq uint64 // number of the write that sends it
}
