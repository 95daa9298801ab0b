package allocator

import "errors"

// MaxSeq is the highest sequence number in a shard. It fills six bytes of a reservation ID, and lasts nine years at
// a million records per second. Elections and restores skip some numbers. See records.Table.SkipPossiblyUsedSeqs.
const MaxSeq = 1<<48 - 1

// ReservationID is the permanent ID of a reservation. It consists of the home shard and a sequence number in that
// shard. The zero value identifies no reservation.
type ReservationID struct {
	Shard ShardID `json:"Shard"`
	Seq   uint64  `json:"Seq"` // From 1 to MaxSeq.
}

// IDSalt distinguishes the reservation IDs of one cluster from those of others. It is mixed into the checksum of an
// ID's text form, so that an ID from another cluster is rejected, except in one of 65,536 cases. Every cluster
// counts from one, so without the salt a foreign ID could refer to another buyer's reservation.
type IDSalt uint16

// Errors of IDSalt.Parse.
var (
	// ErrMalformedReservationID is returned when the text does not have the form of a reservation ID.
	ErrMalformedReservationID = errors.New("allocator: malformed reservation ID")
	// ErrReservationIDChecksum is returned when the checksum is wrong, because the ID is mistyped or from another
	// cluster.
	ErrReservationIDChecksum = errors.New("allocator: reservation ID checksum mismatch")
)

const (
	idPrefix     = "r-"
	idDigitCount = 16 // 80 bits, at five bits per character.
	packedIDLen  = 10 // The shard (2), the sequence number (6) and the checksum (2).
)

// idAlphabet is Crockford's base 32, which leaves out letters that look like
// digits.
const idAlphabet = "0123456789abcdefghjkmnpqrstvwxyz"

// idDigitValues maps each character of idAlphabet, in upper or lower case, to its value. All other bytes map to 255.
var idDigitValues = func() (t [256]uint8) {
	for i := range t {
		t[i] = 255
	}
	for i := range len(idAlphabet) {
		c := idAlphabet[i]
		t[c] = uint8(i)
		if c >= 'a' {
			t[c-'a'+'A'] = uint8(i)
		}
	}
	return t
}()

// String formats the ID without a salt, for logs and tests.
func (id ReservationID) String() string { return IDSalt(0).Format(id) }

// Format returns the ID as clients see it: "r-" followed by 16 characters.
func (m IDSalt) Format(id ReservationID) string {
	var text [len(idPrefix) + idDigitCount]byte
	return string(m.AppendFormat(text[:0], id))
}

// AppendFormat appends the text that Format returns to b.
func (m IDSalt) AppendFormat(b []byte, id ReservationID) []byte {
	var text [len(idPrefix) + idDigitCount]byte
	copy(text[:], idPrefix)
	raw := id.pack(m)
	var acc, n uint
	at := len(idPrefix)
	for _, c := range raw {
		acc = acc<<8 | uint(c)
		n += 8
		for ; n >= 5; n -= 5 {
			text[at] = idAlphabet[acc>>(n-5)&31]
			at++
		}
	}
	return append(b, text[:]...)
}

// Parse is the inverse of Format, and also accepts upper case. It fails with ErrMalformedReservationID or
// ErrReservationIDChecksum.
func (m IDSalt) Parse(text string) (ReservationID, error) {
	if len(text) != len(idPrefix)+idDigitCount || text[0]|0x20 != 'r' || text[1] != '-' {
		return ReservationID{}, ErrMalformedReservationID
	}
	var raw [packedIDLen]byte
	var acc, n uint
	at := 0
	for i := len(idPrefix); i < len(text); i++ {
		v := idDigitValues[text[i]]
		if v == 255 {
			return ReservationID{}, ErrMalformedReservationID
		}
		acc = acc<<5 | uint(v)
		n += 5
		if n >= 8 {
			raw[at] = byte(acc >> (n - 8))
			at++
			n -= 8
		}
	}
	return m.unpack(raw)
}

// unpack decodes the binary form of an ID and verifies its checksum.
func (m IDSalt) unpack(raw [packedIDLen]byte) (ReservationID, error) {
	var id ReservationID
	id.Shard = ShardID(raw[0])<<8 | ShardID(raw[1])
	for _, c := range raw[2:8] {
		id.Seq = id.Seq<<8 | uint64(c)
	}
	if id.pack(m) != raw {
		return ReservationID{}, ErrReservationIDChecksum
	}
	if !id.valid() {
		return ReservationID{}, ErrMalformedReservationID
	}
	return id, nil
}

func (id ReservationID) valid() bool {
	return id.Shard < MaxShards && id.Seq >= 1 && id.Seq <= MaxSeq
}

// pack returns the binary form of the ID, including its checksum. The salt is XORed into the checksum, which does
// not affect the errors that the checksum detects.
func (id ReservationID) pack(m IDSalt) (raw [packedIDLen]byte) {
	raw[0], raw[1] = byte(id.Shard>>8), byte(id.Shard)
	for i := range 6 {
		raw[2+i] = byte(id.Seq >> (40 - 8*i))
	}
	check := crc16(raw[:8]) ^ uint16(m)
	raw[8], raw[9] = byte(check>>8), byte(check)
	return raw
}

// crc16 computes the CRC-16 of b with the CCITT polynomial. It detects every error within 16 adjacent bits, which
// includes any single wrong character and any swap of adjacent characters.
func crc16(b []byte) uint16 {
	crc := uint16(0xffff)
	for _, c := range b {
		x := crc>>8 ^ uint16(c) // This form processes a whole byte for the polynomial 0x1021.
		x ^= x >> 4
		crc = crc<<8 ^ x<<12 ^ x<<5 ^ x
	}
	return crc
}
