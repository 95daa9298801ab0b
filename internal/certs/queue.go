package certs

import (
	"container/list"
	"slices"
)

// A client describes a connection by offering these names in ALPN, beside its real protocol. The server never selects
// them. Each client library has its own copy of the names.
const (
	// UrgentHint marks a connection for confirmations and other actions.
	UrgentHint = "stockade-urgent"
	// AdditionalHint marks a connection whose client has another one for the same purpose, and lets the handshake finish.
	AdditionalHint = "stockade-additional"
)

// lowerRankInterval gives every fourth turn to one of the lower ranks. Any client can send any hint, so no rank may lock
// out another.
const lowerRankInterval = 4

// rank is the priority of a handshake. The constants are in descending order of priority.
type rank int

const (
	rankUrgent rank = iota
	rankUrgentAdditional
	rankOrdinary
	rankAdditional

	rankCount = iota
)

// rankOf returns the rank of a handshake whose client offers the given protocols.
func rankOf(protocols []string) rank {
	isUrgent, isAdditional := slices.Contains(protocols, UrgentHint), slices.Contains(protocols, AdditionalHint)
	switch {
	case isUrgent && isAdditional:
		return rankUrgentAdditional
	case isUrgent:
		return rankUrgent
	case isAdditional:
		return rankAdditional
	}
	return rankOrdinary
}

// handshakeQueue orders the handshakes that wait for their turn. It is not safe for concurrent use.
//
// Within a rank, the newest handshake goes first, because the oldest client of a lasting queue is about to give up.
// Additional connections keep their order instead. Their clients do not give up, and start another handshake whenever
// one ends, so that the older ones would never get a turn.
type handshakeQueue struct {
	byRank [rankCount]list.List // Each list holds *turn values, the next one first.
	popped uint
}

// push adds a handshake, and returns a function that removes it.
func (q *handshakeQueue) push(t *turn, r rank) (remove func()) {
	waiting := &q.byRank[r]
	insert := waiting.PushFront
	if r == rankAdditional || r == rankUrgentAdditional {
		insert = waiting.PushBack
	}
	position := insert(t)
	return func() { waiting.Remove(position) }
}

// pop removes and returns the next handshake. The queue must not be empty.
func (q *handshakeQueue) pop() *turn {
	q.popped++
	waiting := &q.byRank[rankUrgent]
	if q.popped%lowerRankInterval == 0 {
		lowerRanks := q.byRank[rankUrgent+1:]
		waiting = &lowerRanks[q.popped/lowerRankInterval%uint(len(lowerRanks))]
	}
	for r := rankUrgent; waiting.Len() == 0; r++ {
		waiting = &q.byRank[r]
	}
	return waiting.Remove(waiting.Front()).(*turn)
}

func (q *handshakeQueue) size() (handshakes int) {
	for r := range q.byRank {
		handshakes += q.byRank[r].Len()
	}
	return handshakes
}
