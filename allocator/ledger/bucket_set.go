package ledger

import (
	"cmp"
	"iter"
	"math/bits"
	"slices"
)

const bucketsPerWord = 64

// bucketSet is a sparse bitmap of bucket numbers. Unlike a sorted list, it does not move the other members whenever a
// bulk change adds or removes one.
type bucketSet struct {
	words []bucketWord // Sorted by number. No word is empty.
	size  int
}

// bucketWord has one bit for each bucket from number*bucketsPerWord on.
type bucketWord struct {
	number uint32
	bits   uint64
}

// search returns the position of a bucket's word and the bucket's bit. If the word is missing, it returns the insertion
// point and false.
func (s *bucketSet) search(bucketNo uint32) (at int, bit uint64, hasWord bool) {
	at, hasWord = slices.BinarySearchFunc(s.words, bucketNo/bucketsPerWord, func(w bucketWord, number uint32) int {
		return cmp.Compare(w.number, number)
	})
	return at, 1 << (bucketNo % bucketsPerWord), hasWord
}

func (s *bucketSet) contains(bucketNo uint32) bool {
	at, bit, hasWord := s.search(bucketNo)
	return hasWord && s.words[at].bits&bit != 0
}

func (s *bucketSet) add(bucketNo uint32) {
	at, bit, hasWord := s.search(bucketNo)
	if !hasWord {
		s.words = slices.Insert(s.words, at, bucketWord{number: bucketNo / bucketsPerWord})
	}
	if s.words[at].bits&bit == 0 {
		s.words[at].bits |= bit
		s.size++
	}
}

func (s *bucketSet) remove(bucketNo uint32) {
	at, bit, hasWord := s.search(bucketNo)
	if !hasWord || s.words[at].bits&bit == 0 {
		return
	}
	s.words[at].bits &^= bit
	s.size--
	if s.words[at].bits == 0 {
		s.words = slices.Delete(s.words, at, at+1)
	}
}

// all iterates over the buckets in ascending order.
func (s *bucketSet) all() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, w := range s.words {
			for rest := w.bits; rest != 0; rest &= rest - 1 {
				if !yield(w.number*bucketsPerWord + uint32(bits.TrailingZeros64(rest))) {
					return
				}
			}
		}
	}
}
