package allocator

import "errors"

// MaxSeq is the last sequence number of a shard: six bytes of an id. At a
// million records a second it lasts nine years. New leaders and restores skip
// some, see records.Table.SkipUsed.
const MaxSeq = 1<<48 - 1

// ReservationID is the permanent id of a reservation: the shard that decided it
// and its number there. The zero value is none.
type ReservationID struct {
	Shard ShardID `json:"Shard"`
	Seq   uint64  `json:"Seq"` // 1..MaxSeq
}

// IDMark distinguishes the ids of one cluster from those of others. It is part
// of the check characters, so that an id of another cluster is rejected as
// mistyped, except for one in 65,536. Without it an old id could name another
// customer's reservation, since every cluster counts from one. Only the text
// form depends on it.
type IDMark uint16

// Errors of IDMark.Parse.
var (
	// ErrReservationIDForm is returned when the text does not have the form of
	// an id.
	ErrReservationIDForm = errors.New("allocator: malformed reservation ID")
	// ErrReservationIDCheck is returned when the check characters are wrong: the
	// id is mistyped, or from another cluster.
	ErrReservationIDCheck = errors.New("allocator: reservation ID checksum mismatch")
)

const (
	idPrefix = "r-"
	idChars  = 16 // 80 bits in groups of five
	idBytes  = 10 // shard 2, sequence 6, check 2
)

// idAlphabet is Crockford's base 32, which leaves out letters that look like
// digits.
const idAlphabet = "0123456789abcdefghjkmnpqrstvwxyz"

// idValues maps a character in either case to its value; 255 is invalid.
var idValues = func() (t [256]uint8) {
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

// String formats the id without a mark, for logs and tests.
func (id ReservationID) String() string { return IDMark(0).Format(id) }

// Format returns the id as users of the cluster see it: "r-" and 16 characters.
func (m IDMark) Format(id ReservationID) string {
	var text [len(idPrefix) + idChars]byte
	return string(m.AppendFormat(text[:0], id))
}

// AppendFormat appends the text of Format.
func (m IDMark) AppendFormat(b []byte, id ReservationID) []byte {
	var text [len(idPrefix) + idChars]byte
	copy(text[:], idPrefix)
	raw := id.bytes(m)
	var acc, n uint
	at := len(idPrefix)
	for _, c := range raw {
		acc, n = acc<<8|uint(c), n+8
		for ; n >= 5; n -= 5 {
			text[at] = idAlphabet[acc>>(n-5)&31]
			at++
		}
	}
	return append(b, text[:]...)
}

// Parse reverses Format, and accepts upper case too. It fails with
// ErrReservationIDForm or ErrReservationIDCheck.
func (m IDMark) Parse(text string) (ReservationID, error) {
	if len(text) != len(idPrefix)+idChars || text[0]|0x20 != 'r' || text[1] != '-' {
		return ReservationID{}, ErrReservationIDForm
	}
	var raw [idBytes]byte
	var acc, n uint
	at := 0
	for i := len(idPrefix); i < len(text); i++ {
		v := idValues[text[i]]
		if v == 255 {
			return ReservationID{}, ErrReservationIDForm
		}
		if acc, n = acc<<5|uint(v), n+5; n >= 8 {
			raw[at] = byte(acc >> (n - 8))
			at, n = at+1, n-8
		}
	}
	return m.unpack(raw)
}

// unpack checks and decodes the bytes of an id.
func (m IDMark) unpack(raw [idBytes]byte) (ReservationID, error) {
	var id ReservationID
	id.Shard = ShardID(raw[0])<<8 | ShardID(raw[1])
	for _, c := range raw[2:8] {
		id.Seq = id.Seq<<8 | uint64(c)
	}
	if id.bytes(m) != raw {
		return ReservationID{}, ErrReservationIDCheck
	}
	if !id.valid() {
		return ReservationID{}, ErrReservationIDForm
	}
	return id, nil
}

func (id ReservationID) valid() bool {
	return id.Shard < MaxShards && id.Seq >= 1 && id.Seq <= MaxSeq
}

// bytes encodes the id with its checksum. The mark changes all checksums in the
// same way, so they detect the same errors.
func (id ReservationID) bytes(m IDMark) (raw [idBytes]byte) {
	raw[0], raw[1] = byte(id.Shard>>8), byte(id.Shard)
	for i := range 6 {
		raw[2+i] = byte(id.Seq >> (40 - 8*i))
	}
	check := crc16(raw[:8]) ^ uint16(m)
	raw[8], raw[9] = byte(check>>8), byte(check)
	return raw
}

// crc16 is the CCITT polynomial. It detects every error within 16 adjacent bits,
// so every wrong character and every swap of neighbors.
func crc16(b []byte) uint16 {
	crc := uint16(0xffff)
	for _, c := range b {
		x := crc>>8 ^ uint16(c) // This form processes a whole byte for the polynomial 0x1021.
		x ^= x >> 4
		crc = crc<<8 ^ x<<12 ^ x<<5 ^ x
	}
	return crc
}
