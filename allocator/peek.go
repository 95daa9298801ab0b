package allocator

import "encoding/binary"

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
		binary.LittleEndian.PutUint64(key[:], hashBytes(keyNumber(key), appendLines(nil, c.(*Reserve).Lines)))
	}
	return key, true
}

// SameRequest reports whether two encoded Reserves are attempts of one request: they have the same key and body. Their lines
// may differ, see Choice.
func SameRequest(a, b []byte) bool {
	const known = 1 + 16 + 8
	return len(a) >= known && len(b) >= known && string(a[:known]) == string(b[:known])
}
