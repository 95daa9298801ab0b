package allocator

import "encoding/binary"

// StoredResult is an encoded Result without its log time. A shard stores it under an idempotency key, so that it
// can replay the result to a retry.
type StoredResult struct {
	Code, Flags byte
	Payload     []byte
}

// NewStoredResult returns the parts of an encoded Result that are stored for replay. The value shares memory with
// encoded.
func NewStoredResult(encoded []byte) StoredResult {
	return StoredResult{encoded[1], encoded[2], encoded[resultHeaderLen:]}
}

// Valid reports whether this release knows the result's code.
func (k StoredResult) Valid() bool { return decodeCode(k.Code) < codeCount }

// OK reports whether the code is CodeOK.
func (k StoredResult) OK() bool { return decodeCode(k.Code) == CodeOK }

// AppendReplayed appends the stored result to b as an encoded Result, with Replayed set and the given log time.
func (k StoredResult) AppendReplayed(b []byte, at Millis) []byte {
	b = append(b, resultEncodingVersion, k.Code, k.Flags|resultFlagReplayed)
	b = binary.LittleEndian.AppendUint64(b, uint64(at))
	return append(b, k.Payload...)
}

// LengthPrefixedBuyerID returns a buyer ID as it appears in the Payload of a StoredResult.
func LengthPrefixedBuyerID(id string) []byte { return appendText(nil, id) }

// WithoutBuyer returns the result with the given buyer ID removed from its reservation.
func (k StoredResult) WithoutBuyer(buyerID string) StoredResult {
	if k.Flags&ResultFlagReservation != 0 {
		k.Payload = appendWithoutBuyer(nil, k.Payload, func(id []byte) bool { return string(id) == buyerID })
	}
	return k
}

// appendWithoutBuyer appends an encoded reservation to b. If isErased returns true for the reservation's buyer ID, the
// copy has an empty one.
func appendWithoutBuyer(b, encoded []byte, isErased func(buyerID []byte) bool) []byte {
	c := byteReader{buf: encoded}
	c.next(1 + 8 + 8 + 8) // Skip the status byte, ID, Created and Expires.
	c.uvarint()           // Skip Ended.
	buyerOffset := c.offset
	if id := c.text(MaxBuyerIDLen, "buyer too long"); len(id) == 0 || !isErased(id) {
		return append(b, encoded...)
	}
	b = append(b, encoded[:buyerOffset]...)
	b = append(b, 0) // The length of an empty buyer ID.
	return append(b, encoded[c.offset:]...)
}
