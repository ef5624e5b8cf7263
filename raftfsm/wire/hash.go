package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// Hasher computes the protocol's hash H = SHA-256(tag ‖ 0x00 ‖ fields). Integers are hashed as 8 big-endian bytes,
// and fixed-size fields as they are. Each variable-length field is prefixed with its length as a u32.
// docs/spec/PROTOCOL.md lists the tags, with test vectors.
type Hasher struct{ buf []byte }

// NewHasher returns a Hasher with the domain separation tag "gavel/v1/"+tag.
func NewHasher(tag string) *Hasher {
	buf := make([]byte, 0, 192) // two or three keys and some integers
	return &Hasher{buf: append(append(append(buf, "gavel/v1/"...), tag...), 0)}
}

// U64 appends an integer as 8 bytes big-endian.
func (h *Hasher) U64(v uint64) *Hasher {
	h.buf = binary.BigEndian.AppendUint64(h.buf, v)
	return h
}

// I64 appends a signed integer as 8 bytes big-endian, two's complement.
func (h *Hasher) I64(v int64) *Hasher { return h.U64(uint64(v)) }

// Fixed appends 32 bytes as they are.
func (h *Hasher) Fixed(v [32]byte) *Hasher {
	h.buf = append(h.buf, v[:]...)
	return h
}

// Var appends a variable-length field, prefixed with its length as a u32.
func (h *Hasher) Var(v []byte) *Hasher {
	h.buf = binary.BigEndian.AppendUint32(h.buf, uint32(len(v)))
	h.buf = append(h.buf, v...)
	return h
}

// Text appends a string as a variable field.
func (h *Hasher) Text(v string) *Hasher { return h.Var([]byte(v)) }

// Sum is the hash of all that was appended.
func (h *Hasher) Sum() [32]byte { return sha256.Sum256(h.buf) }

// Preimage returns the bytes that Sum hashes, for signature schemes that take a whole
// message.
func (h *Hasher) Preimage() []byte { return h.buf }

// Compare32 orders 32-byte keys as big-endian numbers.
func Compare32(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) }

// SortedKeys returns m's keys in ascending order. Packages whose results are replicated
// must range over it instead of the map, because Go randomises the order of maps.
func SortedKeys[K comparable, V any](m map[K]V, compare func(a, b K) int) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, compare)
	return keys
}
