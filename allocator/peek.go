package allocator

import (
	"encoding/binary"

	"stockade/allocator/internal/container"
)

// CommandKind returns the kind of an encoded command, or zero if the input is empty.
func CommandKind(encoded []byte) Kind {
	if len(encoded) == 0 {
		return 0
	}
	return Kind(encoded[0])
}

// CreatesReservation reports whether commands of this kind create a reservation. Their encodings start with the same
// fields, and their rejections are not stored under the idempotency key.
func (k Kind) CreatesReservation() bool {
	return k == KindReserve || k == KindJoinWaitlist || k == KindReenterOrder
}

// ReserveOrWaitlistKey returns the idempotency key of an encoded command that creates a reservation, without validating
// the command. It returns false for other commands.
func ReserveOrWaitlistKey(cmd []byte) (key Key, ok bool) {
	if !CommandKind(cmd).CreatesReservation() || len(cmd) < 1+len(key) {
		return key, false
	}
	return Key(cmd[1 : 1+len(key)]), true
}

// ReserveKeyIfAlternatives returns the idempotency key of an encoded Reserve that has HasAlternatives set.
// Otherwise it returns false.
func ReserveKeyIfAlternatives(cmd []byte) (key Key, ok bool) {
	const flagsOffset = 1 + 16 + 8 // The flags follow the kind, the key and the fingerprint.
	if len(cmd) <= flagsOffset || cmd[flagsOffset]&reserveFlagAlternatives == 0 {
		return key, false
	}
	return ReserveOrWaitlistKey(cmd)
}

// CartAttemptKey works like ReserveOrWaitlistKey, but derives a separate key for each cart of a request that has
// alternatives. The carts can then be in the wait queue at the same time.
func CartAttemptKey(cmd []byte) (key Key, ok bool) {
	key, ok = ReserveKeyIfAlternatives(cmd)
	if !ok {
		return ReserveOrWaitlistKey(cmd)
	}
	if c, err := DecodeCommand(cmd); err == nil {
		reserve := c.(*Reserve)
		lines := appendLines(nil, reserve.Lines)
		if len(reserve.Bundles) > 0 {
			lines = appendLines(lines, reserve.Bundles)
		}
		binary.LittleEndian.PutUint64(key[:], container.HashBytes(keyPrefixUint64(key), lines))
	}
	return key, true
}

// SameRequest reports whether two encoded Reserve commands have the same key and fingerprint, and are therefore
// attempts of one request. Their lines may differ if the request has alternatives.
func SameRequest(a, b []byte) bool {
	const prefixLen = 1 + 16 + 8 // The kind, the key and the fingerprint.
	return len(a) >= prefixLen && len(b) >= prefixLen && string(a[:prefixLen]) == string(b[:prefixLen])
}

// HomeDependsOnActiveShards reports whether a split of the cluster can route the encoded command to another home shard.
func HomeDependsOnActiveShards(cmd []byte) bool {
	kind := CommandKind(cmd)
	return kind.CreatesReservation() || kind == KindCountBuyerUnits
}

// KeyAndBuyerOf returns the key and the buyer that determine the home shard of an encoded Reserve, JoinWaitlist,
// ReenterOrder or CountBuyerUnits. It returns false for other commands and for malformed input.
func KeyAndBuyerOf(cmd []byte) (key Key, buyer BuyerHash, ok bool) {
	c := byteReader{buf: cmd}
	switch Kind(c.u8()) {
	case KindReserve, KindJoinWaitlist, KindReenterOrder:
		key = c.bytes16()
		c.u64() // Skip the fingerprint.
		flags := c.u8()
		if flags&reserveFlagKeyTime != 0 {
			c.uvarint()
		}
		if flags&reserveFlagTTL != 0 {
			c.uvarint()
		}
		if flags&reserveFlagBuyer != 0 {
			buyer = c.bytes16()
		}
	case KindCountBuyerUnits:
		c.sku()
		buyer = c.bytes16()
		if c.u8()&countBuyerFlagKey != 0 {
			key = c.bytes16()
		}
	default:
		return key, buyer, false
	}
	return key, buyer, c.failure == ""
}

// IdempotencyKeyOf returns a pointer to the key inside an encoded command, without validating the command. It
// returns nil if the kind of command has no key, and also for JoinWaitlist, SealKey, ShipSoldBefore, SetPaused and
// CountBuyerUnits.
func IdempotencyKeyOf(cmd []byte) *Key {
	if len(cmd) <= len(Key{}) || !Kind(cmd[0]).hasIdempotencyKey() {
		return nil
	}
	return (*Key)(cmd[1:])
}

func (k Kind) hasIdempotencyKey() bool {
	switch k {
	case KindReserve, KindReenterOrder, KindReturn, KindShip, KindCancelShipment, KindChange, KindExchange,
		KindInventoryCount, KindMoveStock, KindPutSKU, KindRestock, KindAdjust, KindResetBuyerCounts, KindClearWaitlist:
		return true
	}
	return false
}

// ReservationSeqOf returns the sequence number of the reservation in an encoded Confirm, Cancel or Extend. It
// returns zero for other commands.
func ReservationSeqOf(cmd []byte) uint64 {
	if k := CommandKind(cmd); k < KindConfirm || k > KindExtend {
		return 0
	}
	c := byteReader{buf: cmd, offset: 1}
	c.uvarint() // Skip the shard.
	return c.uvarint()
}
