package allocator

import (
	"encoding/binary"
	"math/bits"
)

// In a draw, the sale opens for each buyer at a turn within Policy.DrawLength after Policy.SaleStarts. The turn follows
// from the buyer's hash and the start, so nothing is stored, and SKUs that start together share their turns.
//
// Replicas must agree on every turn. The functions in this file therefore use only integers, and changing their results
// requires a new rules version.

const (
	// MaxDrawLength is the longest draw: one day.
	MaxDrawLength = Millis(24 * 3600 * 1000)

	// drawDoublings is the number of equal intervals of a draw. Each interval admits twice as many buyers as the one
	// before it, so the callers at the sellout are a small multiple of the units for a wide range of crowds.
	drawDoublings = 12

	// drawFractionBits is the number of binary places in the fixed-point numbers of a draw.
	drawFractionBits = 32
)

// OpensFor returns the time at which the sale opens for a buyer. That is the buyer's turn if the SKU has a draw, and
// otherwise SaleStarts. A request without a buyer gets the last turn.
func (p *Policy) OpensFor(buyer *BuyerHash) Millis {
	if p.DrawLength == 0 {
		return p.SaleStarts
	}
	return p.turnOf(buyer)
}

// OpensForAll returns the time from which the sale is open for every buyer, which is the last turn of a draw.
func (p *Policy) OpensForAll() Millis { return p.SaleStarts + p.DrawLength }

// turnOf returns SaleStarts + DrawLength × log2(1 + 4095u) / 12, where u is the buyer's lot in [0, 1).
func (p *Policy) turnOf(buyer *BuyerHash) Millis {
	if *buyer == (BuyerHash{}) {
		return p.OpensForAll()
	}
	const one = 1 << drawFractionBits
	doublings := linearLog2(one + (1<<drawDoublings-1)*drawLot(buyer, p.SaleStarts))
	// The factors have at most 27 and 36 bits, so the product fits.
	return p.SaleStarts + Millis(uint64(p.DrawLength)*doublings/(drawDoublings*one))
}

// drawLot returns a buyer's lot in the draw that starts at the given time, as a fixed-point number in [0, 1). The buyer's
// hash is keyed with the cluster's secret, so a client cannot compute the lot.
func drawLot(buyer *BuyerHash, starts Millis) uint64 {
	lot := scramble(uint64(starts))
	lot = scramble(lot ^ binary.LittleEndian.Uint64(buyer[:8]))
	lot = scramble(lot ^ binary.LittleEndian.Uint64(buyer[8:]))
	return lot >> (64 - drawFractionBits)
}

// scramble is the output function of SplitMix64. Each bit of the input affects every bit of the result.
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// linearLog2 returns the binary logarithm of a fixed-point number that is at least 1. It is exact for powers of two, and
// linear between them.
func linearLog2(x uint64) uint64 {
	whole := uint64(bits.Len64(x) - 1 - drawFractionBits)
	fraction := x>>whole - 1<<drawFractionBits
	return whole<<drawFractionBits + fraction
}
