package raftfsm

import (
	"encoding/binary"
	"slices"
)

// maxRetainedTerms is the number of terms that LogTerms retains. Each election adds one.
const maxRetainedTerms = 4096

// termSpanLen is the encoded length of a TermSpan: its three fields in order, with 8 bytes each.
const termSpanLen = 24

// LogTerms records in which Raft term each applied log entry was written, oldest first, for up to maxRetainedTerms
// terms. Two logs that have the same term at the same index are identical up to that index. LogTerms therefore shows
// whether a snapshot continues a replica's log, even where both logs have been compacted.
type LogTerms []TermSpan

// TermSpan contains the indexes of the first and the last entry of one term that the state machine has applied.
type TermSpan struct{ Term, First, Last uint64 }

// add records an applied entry and returns the updated terms.
func (t LogTerms) add(index, term uint64) LogTerms {
	if n := len(t); n > 0 && t[n-1].Term == term {
		t[n-1].Last = index
		return t
	}
	if len(t) == maxRetainedTerms {
		t = slices.Delete(t, 0, 1)
	}
	return append(t, TermSpan{term, index, index})
}

// TermAt returns the term of the entry at an index, or zero if that is unknown.
func (t LogTerms) TermAt(index uint64) uint64 {
	for _, s := range slices.Backward(t) {
		if s.First <= index && index <= s.Last {
			return s.Term
		}
	}
	return 0
}

// DivergesAt returns an index at which the two logs have different terms, or zero if no such index is known. Two
// logs can share only a prefix, so it is enough to compare the newest entry that both know.
func (t LogTerms) DivergesAt(other LogTerms) uint64 {
	if len(other) == 0 {
		return 0
	}
	end := other[len(other)-1].Last
	for _, s := range slices.Backward(t) {
		index := min(s.Last, end)
		if index < s.First {
			continue
		}
		if term := other.TermAt(index); term == s.Term {
			return 0
		} else if term != 0 {
			return index
		}
	}
	return 0
}

func (t LogTerms) appendTo(b []byte) []byte {
	for _, s := range t {
		b = binary.LittleEndian.AppendUint64(b, s.Term)
		b = binary.LittleEndian.AppendUint64(b, s.First)
		b = binary.LittleEndian.AppendUint64(b, s.Last)
	}
	return b
}

func decodeTerms(b []byte) LogTerms {
	t := make(LogTerms, 0, len(b)/termSpanLen)
	for ; len(b) >= termSpanLen; b = b[termSpanLen:] {
		t = append(t, TermSpan{
			Term:  binary.LittleEndian.Uint64(b),
			First: binary.LittleEndian.Uint64(b[8:]),
			Last:  binary.LittleEndian.Uint64(b[16:]),
		})
	}
	return t
}
