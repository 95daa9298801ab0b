package shardrpc

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// Polls for levels are peernet requests with JSON documents. A stream ends with its connection, or when
// maxLevelStreams newer ones were opened on it.
const maxLevelStreams = 4

var errNoStream = errors.New("the stock level stream has ended")

// levelsPoll is a LevelsRequest on a stream.
type levelsPoll struct {
	Stream uint64 `json:"Stream"`
	LevelsRequest
}

// clientLevels is a LevelStream on a connection.
type clientLevels struct {
	client *Client
	conn   *peernet.Conn
	stream uint64
}

// Levels implements Node.
func (c *Client) Levels(context.Context) (LevelStream, error) {
	conn := c.peer.Current()
	if conn == nil {
		return nil, c.failed("levels", ErrUnreachable)
	}
	return &clientLevels{c, conn, c.streams.Add(1)}, nil
}

// poll is a request on a stream.
type poll struct {
	answer []byte
	done   chan error // buffered
}

// Answered implements peernet.Caller.
func (p *poll) Answered(answer []byte, err error) {
	p.answer = bytes.Clone(answer)
	p.done <- err
}

// Poll implements LevelStream.
func (s *clientLevels) Poll(ctx context.Context, r LevelsRequest) (reply LevelsReply, err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(MaxTimeout)
	}
	request, err := peerhttp.Encode(levelsPoll{s.stream, r})
	if err != nil {
		return reply, err
	}
	p := poll{done: make(chan error, 1)}
	s.conn.Call(peernet.Header{Kind: peernet.KindLevels}, peernet.Text(request), deadline, 0, &p)
	select {
	case err = <-p.done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err == nil {
		reply, err = decodeLevels(p.answer)
	}
	return reply, s.client.failed("levels", err)
}

func decodeLevels(b []byte) (reply LevelsReply, err error) {
	if err = peerhttp.Decode(b, &reply); err != nil {
		return reply, err
	}
	for i := range reply.Shards {
		for k := range reply.Shards[i].Changed {
			if !usable(&reply.Shards[i].Changed[k]) {
				return LevelsReply{}, errReport
			}
		}
	}
	return reply, nil
}

// levelServer serves the level streams of all connections.
type levelServer struct {
	endpoint *peernet.Endpoint
	node     Node

	mu   sync.Mutex
	open map[*peernet.Conn][]*servedLevels // oldest first
}

// servedLevels is the server's side of a stream.
type servedLevels struct {
	stream uint64
	mu     sync.Mutex // guards levels
	levels LevelStream
}

// serve answers a poll on a goroutine of its own, because it may take a while.
func (s *levelServer) serve(r peernet.Request) error {
	body, from, call := r.Keep(), r.From, r.Call
	return s.endpoint.Go(func(ctx context.Context) {
		answer, err := s.answer(ctx, from, body)
		if err != nil {
			from.Refuse(call, err)
		} else {
			from.Answer(call, peernet.Text(answer))
		}
	})
}

func (s *levelServer) answer(ctx context.Context, from *peernet.Conn, body []byte) ([]byte, error) {
	var r levelsPoll
	if err := peerhttp.Decode(body, &r); err != nil {
		return nil, err
	}
	if !r.valid() {
		return nil, errBounds
	}
	served, err := s.find(ctx, from, r.Stream, r.Probe == 1)
	if err != nil {
		return nil, err
	}
	served.mu.Lock()
	defer served.mu.Unlock()
	reply, err := served.levels.Poll(ctx, r.LevelsRequest)
	if err != nil {
		return nil, err
	}
	return peerhttp.Encode(reply)
}

// find returns a stream of a connection; its first poll opens it.
func (s *levelServer) find(ctx context.Context, from *peernet.Conn, stream uint64, first bool) (*servedLevels, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, served := range s.open[from] {
		if served.stream == stream {
			return served, nil
		}
	}
	if !first {
		return nil, errNoStream
	}
	levels, err := s.node.Levels(ctx)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(s.open, func(c *peernet.Conn, _ []*servedLevels) bool { return c.Ended() })
	served := &servedLevels{stream: stream, levels: levels}
	if open := s.open[from]; len(open) == maxLevelStreams {
		s.open[from] = slices.Delete(open, 0, 1) // the oldest
	}
	s.open[from] = append(s.open[from], served)
	return served, nil
}
