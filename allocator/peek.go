package allocator

import (
	"encoding/binary"

	"stockade/allocator/internal/container"
)

// CommandKind reads the kind of an encoded command; 0 if it is empty.
func CommandKind(encoded []byte) Kind {
	if len(encoded) == 0 {
		return 0
	}
	return Kind(encoded[0])
}

// ReserveKey reads the key of an encoded Reserve or Wait, without validating the rest;
// false for other commands.
func ReserveKey(cmd []byte) (key Key, ok bool) {
	if k := CommandKind(cmd); k != KindReserve && k != KindWait || len(cmd) < 1+len(key) {
		return key, false
	}
	return Key(cmd[1 : 1+len(key)]), true
}

// ChoiceKey is ReserveKey for a request with a Choice; else it is zero.
func ChoiceKey(cmd []byte) (key Key, ok bool) {
	const flags = 1 + 16 + 8
	if len(cmd) <= flags || cmd[flags]&reserveChoice == 0 {
		return key, false
	}
	return ReserveKey(cmd)
}

// AttemptKey is ReserveKey, but another one for each cart that a request with a Choice allows: these may wait side by side.
func AttemptKey(cmd []byte) (key Key, ok bool) {
	if key, ok = ChoiceKey(cmd); !ok {
		return ReserveKey(cmd)
	}
	if c, err := DecodeCommand(cmd); err == nil {
		binary.LittleEndian.PutUint64(key[:], container.HashBytes(keyNumber(key), appendLines(nil, c.(*Reserve).Lines)))
	}
	return key, true
}

// SameRequest reports whether two encoded Reserves are attempts of one request: they have the same key and body. Their lines
// may differ, see Choice.
func SameRequest(a, b []byte) bool {
	const known = 1 + 16 + 8
	return len(a) >= known && len(b) >= known && string(a[:known]) == string(b[:known])
}

// Moves reports whether a split can give a command another home.
func Moves(cmd []byte) bool {
	kind := CommandKind(cmd)
	return kind == KindReserve || kind == KindWait || kind == KindCountBuyer
}

// Origin reads who sends an encoded Reserve, Wait or CountBuyer; false for others.
func Origin(cmd []byte) (key Key, buyer Buyer, ok bool) {
	c := cursor{b: cmd}
	switch Kind(c.u8()) {
	case KindReserve, KindWait:
		key = c.bytes16()
		c.u64() // the body
		flags := c.u8()
		if flags&reserveKeyTime != 0 {
			c.uvarint()
		}
		if flags&reserveTTL != 0 {
			c.uvarint()
		}
		if flags&reserveBuyer != 0 {
			buyer = c.bytes16()
		}
	case KindCountBuyer:
		c.sku()
		buyer = c.bytes16()
	default:
		return key, buyer, false
	}
	return key, buyer, c.why == ""
}

// KeyOf points at the key of an encoded command, without validating the rest; nil: it has none.
func KeyOf(cmd []byte) *Key {
	if len(cmd) <= len(Key{}) || !Kind(cmd[0]).keyed() {
		return nil
	}
	return (*Key)(cmd[1:])
}

func (k Kind) keyed() bool {
	return k == KindReserve || k == KindReturn || k == KindShip || k == KindChange || k == KindExchange || k == KindCount || k == KindMoveStock || k >= KindPutSKU && k <= KindAdjust && k != KindSetPaused
}

// SeqOf reads the sequence number of the reservation that an encoded Confirm, Cancel or Extend names; else it is 0.
func SeqOf(cmd []byte) uint64 {
	if k := CommandKind(cmd); k < KindConfirm || k > KindExtend {
		return 0
	}
	c := cursor{b: cmd, at: 1}
	c.uvarint() // the shard
	return c.uvarint()
}
