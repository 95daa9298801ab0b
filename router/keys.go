package router

import (
	"crypto/rand"
	"encoding/binary"

	"github.com/dchest/siphash"

	"stockade/allocator"
)

// domain separates hashes for different purposes: the same text has a different
// hash in each. All routers must agree on the values: never reuse one.
type domain byte

const (
	domainRouting     domain = iota + 1 // the home shard
	domainIdempotency                   // an idempotency key within its buyer's scope
	domainBuyer                         // a buyer id
	domainReturn                        // a return's key, within its reservation
	domainPut                           // a PUT's key, within its SKU
	domainRestock                       // a restock's key, within its SKU
	domainAdjust                        // an adjustment's key, within its SKU
	domainBody                          // fingerprints of bodies
	domainIDs                           // the mark of the cluster's reservation ids
	domainShip                          // a shipment's key, within its reservation
	domainCount                         // a count's key, within its SKU
	domainChange                        // a change's key, within its reservation
	domainWait                          // the bodies of requests for a waiting list, whose keys are those of reservations
	domainMove                          // a move's key, within the SKU that gives units
	domainExchange                      // an exchange's key, within its reservation
	domainBulkJob                       // the ID of a bulk job
)

// hasher computes the cluster's keyed hashes: SipHash-2-4 with 128 bits of
// output. Without the secret, nobody can construct colliding keys or overload
// one shard. It is immutable.
type hasher struct {
	k0, k1    uint64
	purchases *purchases
}

func newHasher(secret [16]byte) hasher {
	return hasher{
		k0:        binary.LittleEndian.Uint64(secret[:8]),
		k1:        binary.LittleEndian.Uint64(secret[8:]),
		purchases: newPurchases(secret),
	}
}

// hashRoom fits most texts to be hashed, to avoid an allocation.
const hashRoom = 512

// sum hashes parts in a domain. Each part is preceded by its length, so that
// different lists never have the same input.
func (h hasher) sum(d domain, parts ...string) [16]byte {
	var room [hashRoom]byte
	b := append(room[:0], byte(d))
	for _, p := range parts {
		b = appendText(b, p)
	}
	return h.sumBytes(b)
}

func (h hasher) sumBytes(b []byte) (out [16]byte) {
	low, high := siphash.Hash128(h.k0, h.k1, b)
	binary.LittleEndian.PutUint64(out[:8], low)
	binary.LittleEndian.PutUint64(out[8:], high)
	return out
}

func (h hasher) home(routingKey string, shards int) allocator.ShardID {
	sum := h.sum(domainRouting, routingKey)
	return allocator.ShardID(binary.LittleEndian.Uint64(sum[:8]) % uint64(shards))
}

// key hashes an idempotency key within a scope. Without one it returns a unique
// key, so that the router's own retries of the command have an effect only once.
func (h hasher) key(d domain, scope, key string) allocator.Key {
	if key == "" {
		return allocator.Key(randomKey())
	}
	return allocator.Key(h.sum(d, scope, key))
}

// ids is the mark of the cluster's reservation ids.
func (h hasher) ids() allocator.IDMark {
	sum := h.sum(domainIDs)
	return allocator.IDMark(binary.LittleEndian.Uint16(sum[:2]))
}

func (h hasher) buyer(id string) allocator.Buyer {
	if id == "" {
		return allocator.Buyer{}
	}
	return allocator.Buyer(h.sum(domainBuyer, id))
}

// fingerprint hashes a body in its canonical encoding.
func (h hasher) fingerprint(b body) allocator.Fingerprint {
	sum := h.sumBytes(b)
	return allocator.Fingerprint(binary.LittleEndian.Uint64(sum[:8]))
}

// randomKey returns 128 random bits. crypto/rand never returns an error.
func randomKey() (key [16]byte) {
	_, _ = rand.Read(key[:])
	return key
}

// body is the canonical encoding of a client's request. Requests have equal
// encodings exactly if they are equal: values have fixed positions, texts their
// length, and each operation its own first byte.
type body []byte

// newBody starts the encoding for the operation of a domain.
func newBody(op domain) body {
	return append(make(body, 0, hashRoom), byte(domainBody), byte(op))
}

func (b body) text(s string) body { return appendText(b, s) }

func (b body) number(n int64) body { return binary.AppendVarint(b, n) }

func (b body) flags(flags ...bool) body {
	for _, f := range flags {
		b = append(b, boolByte(f))
	}
	return b
}

func (b body) lines(lines []allocator.Line) body {
	b = binary.AppendUvarint(b, uint64(len(lines)))
	for _, l := range lines {
		b = b.text(string(l.SKU)).number(int64(l.Quantity))
	}
	return b
}

func appendText(b []byte, s string) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	return append(b, s...)
}

func boolByte(v bool) byte {
	if v {
		return 1
	}
	return 0
}
