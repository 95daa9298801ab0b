package allocator

import "encoding/binary"

// Kept is an encoded Result without its time: what a shard keeps of an answer, to give it again.
type Kept struct {
	Code, Flags byte
	Parts       []byte
}

// Keep gives what is kept of an encoded Result, in the memory of that.
func Keep(encoded []byte) Kept { return Kept{encoded[1], encoded[2], encoded[resultHead:]} }

// Valid reports whether the code is one of this version.
func (k Kept) Valid() bool { return decodeCode(k.Code) < codeEnd }

// OK reports whether the code is CodeOK.
func (k Kept) OK() bool { return decodeCode(k.Code) == CodeOK }

// AppendReplayed appends the encoded Result that repeats the answer at a time.
func (k Kept) AppendReplayed(b []byte, at Millis) []byte {
	b = binary.LittleEndian.AppendUint64(append(b, resultVersion, k.Code, k.Flags|hasReplayed), uint64(at))
	return append(b, k.Parts...)
}

// KeptBuyer is how the id of a buyer stands in the parts of an answer.
func KeptBuyer(id string) []byte { return appendText(nil, id) }

// Without is the answer without the id of a buyer.
func (k Kept) Without(buyerID string) Kept {
	if k.Flags&HasReservation != 0 {
		k.Parts = withoutBuyer(nil, k.Parts, buyerID)
	}
	return k
}

// withoutBuyer appends an encoded reservation to b, without the id if that is the buyer's.
func withoutBuyer(b, encoded []byte, id string) []byte {
	c := cursor{b: encoded}
	c.next(1 + 8 + 8 + 8) // statuses, id, when it was made and expires
	c.uvarint()           // when it ended
	before := c.at
	if string(c.text(MaxBuyerLen, "buyer too long")) != id {
		return append(b, encoded...)
	}
	return append(append(append(b, encoded[:before]...), 0), encoded[c.at:]...)
}
