package allocator

import (
	"encoding/binary"
	"errors"
)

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

// The digits of an ID encode the shard (16 bits), the sequence number (48) and the checksum (16). The digits are
// converted in two halves, because 80 bits do not fit in an integer.
const (
	idPrefix     = "r-"
	idDigitCount = 16
	bitsPerDigit = 5
	halfIDDigits = idDigitCount / 2
	halfIDBits   = halfIDDigits * bitsPerDigit
	seqBits      = 48
	checksumBits = 16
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
	number := uint64(id.Shard)<<seqBits | id.Seq&MaxSeq
	b = append(b, idPrefix...)
	b = appendHalfID(b, number>>(halfIDBits-checksumBits))
	return appendHalfID(b, number<<checksumBits|uint64(m.checksum(number)))
}

// appendHalfID appends the digits of the lowest halfIDBits of a value.
func appendHalfID(b []byte, value uint64) []byte {
	var digits [halfIDDigits]byte
	for i := len(digits) - 1; i >= 0; i-- {
		digits[i] = idAlphabet[value%uint64(len(idAlphabet))]
		value >>= bitsPerDigit
	}
	return append(b, digits[:]...)
}

// Parse is the inverse of Format, and also accepts upper case. It fails with ErrMalformedReservationID or
// ErrReservationIDChecksum.
func (m IDSalt) Parse(text string) (ReservationID, error) {
	if len(text) != len(idPrefix)+idDigitCount || text[0]|0x20 != 'r' || text[1] != '-' {
		return ReservationID{}, ErrMalformedReservationID
	}
	digits := text[len(idPrefix):]
	high, isHighValid := parseHalfID(digits[:halfIDDigits])
	low, isLowValid := parseHalfID(digits[halfIDDigits:])
	if !isHighValid || !isLowValid {
		return ReservationID{}, ErrMalformedReservationID
	}
	number := high<<(halfIDBits-checksumBits) | low>>checksumBits
	if uint16(low) != m.checksum(number) {
		return ReservationID{}, ErrReservationIDChecksum
	}
	id := ReservationID{Shard: ShardID(number >> seqBits), Seq: number & MaxSeq}
	if !id.valid() {
		return ReservationID{}, ErrMalformedReservationID
	}
	return id, nil
}

// parseHalfID is the inverse of appendHalfID. It returns false if a character is not a digit.
func parseHalfID(digits string) (value uint64, ok bool) {
	for i := range len(digits) {
		digit := idDigitValues[digits[i]]
		if digit == 255 {
			return 0, false
		}
		value = value<<bitsPerDigit | uint64(digit)
	}
	return value, true
}

func (id ReservationID) valid() bool {
	return id.Shard < MaxShards && id.Seq >= 1 && id.Seq <= MaxSeq
}

// checksum returns the checksum of a number that consists of an ID's shard and sequence number. The salt is XORed
// into it, which does not affect the errors that it detects.
func (m IDSalt) checksum(number uint64) uint16 {
	var raw [8]byte
	binary.BigEndian.PutUint64(raw[:], number)
	return crc16(raw[:]) ^ uint16(m)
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
