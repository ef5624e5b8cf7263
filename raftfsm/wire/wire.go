// Package wire is the canonical codec of everything that is replicated or hashed:
// commands, events, snapshots and signed requests. Every value has exactly one
// encoding, and the decoder refuses every other byte string. Integers are big-endian
// and of fixed width. Variable fields start with their length as a u32, lists with
// their count as a u32. Maps are encoded as sorted lists.
//
// Each record has one method, Code(*Coder), for both encoding and decoding, so that the
// two cannot differ:
//
//	func (b *Bid) Code(c *wire.Coder) {
//		c.Bytes32(&b.Auction)
//		c.I64(&b.Price)
//		c.Blob(&b.Note, 256)
//	}
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// ErrNotCanonical is wrapped by every decoding error: the bytes are not what
// Encode would have written for any value.
var ErrNotCanonical = errors.New("not a canonical encoding")

// Record is anything that has a canonical encoding.
type Record interface {
	Code(*Coder)
}

// Coder walks a record's fields in order, either appending them to a buffer or
// reading them from one. The zero Coder encodes. After the first error every
// call is a no-op, so a Code method needs no error handling of its own.
type Coder struct {
	buf      []byte
	decoding bool
	err      error
}

// Encode returns r's canonical encoding.
func Encode(r Record) []byte {
	return Append(make([]byte, 0, 1024), r) // most records fit; growing would copy
}

// Append appends r's canonical encoding to b, so that a caller can reuse a buffer.
func Append(b []byte, r Record) []byte {
	c := Coder{buf: b}
	r.Code(&c)
	if c.err != nil {
		// The record exceeds a limit that its constructor should have checked.
		panic(fmt.Sprintf("wire: encoding %T: %v", r, c.err))
	}
	return c.buf
}

// Decode fills r from b. Every byte must be used.
func Decode(b []byte, r Record) error {
	c := Coder{buf: b, decoding: true}
	r.Code(&c)
	if c.err == nil && len(c.buf) != 0 {
		c.fail("%d bytes left over", len(c.buf))
	}
	if c.err != nil {
		return fmt.Errorf("decoding %T: %w", r, c.err)
	}
	return nil
}

// Decoding reports whether the Coder decodes rather than encodes. Only a record whose shape depends on a field that was
// already read needs to know.
func (c *Coder) Decoding() bool { return c.decoding }

// More reports whether the optional last part of a message is present. When encoding, it returns the argument present.
// When decoding, it reports whether any input is left, so the record must not be nested in another record.
func (c *Coder) More(present bool) bool {
	if c.decoding {
		return c.err == nil && len(c.buf) > 0
	}
	return present
}

// Err returns the first error that the Coder has met, or nil.
func (c *Coder) Err() error { return c.err }

// Refuse marks the input as not canonical. Code methods call it for checks of their
// own.
func (c *Coder) Refuse(format string, args ...any) { c.fail(format, args...) }

func (c *Coder) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: %s", ErrNotCanonical, fmt.Sprintf(format, args...))
	}
}

// take returns the next n bytes of input, or nil after an error.
func (c *Coder) take(n int) []byte {
	if c.err != nil {
		return nil
	}
	if len(c.buf) < n {
		c.fail("%d bytes wanted, %d left", n, len(c.buf))
		return nil
	}
	b := c.buf[:n]
	c.buf = c.buf[n:]
	return b
}

// U8 encodes or decodes one byte.
func (c *Coder) U8(v *uint8) {
	if !c.decoding {
		c.buf = append(c.buf, *v)
		return
	}
	if b := c.take(1); b != nil {
		*v = b[0]
	}
}

// U16 encodes or decodes two bytes, big-endian.
func (c *Coder) U16(v *uint16) {
	if !c.decoding {
		c.buf = binary.BigEndian.AppendUint16(c.buf, *v)
		return
	}
	if b := c.take(2); b != nil {
		*v = binary.BigEndian.Uint16(b)
	}
}

// U32 encodes or decodes four bytes, big-endian.
func (c *Coder) U32(v *uint32) {
	if !c.decoding {
		c.buf = binary.BigEndian.AppendUint32(c.buf, *v)
		return
	}
	if b := c.take(4); b != nil {
		*v = binary.BigEndian.Uint32(b)
	}
}

// U64 encodes or decodes eight bytes, big-endian.
func (c *Coder) U64(v *uint64) {
	if !c.decoding {
		c.buf = binary.BigEndian.AppendUint64(c.buf, *v)
		return
	}
	if b := c.take(8); b != nil {
		*v = binary.BigEndian.Uint64(b)
	}
}

// I64 encodes or decodes a two's complement integer as eight bytes, big-endian.
func (c *Coder) I64(v *int64) {
	u := uint64(*v)
	c.U64(&u)
	if c.decoding { // encoding must not write: two goroutines may encode one record at once
		*v = int64(u)
	}
}

// Bool encodes or decodes a boolean as the byte 0 or 1. Any other byte is refused.
func (c *Coder) Bool(v *bool) {
	var b uint8
	if *v {
		b = 1
	}
	c.U8(&b)
	if c.decoding {
		if b > 1 {
			c.fail("bool is %d", b)
		}
		*v = b == 1
	}
}

// Bytes16 encodes or decodes 16 bytes, without a length prefix.
func (c *Coder) Bytes16(v *[16]byte) { c.fixed(v[:]) }

// Bytes32 encodes or decodes 32 bytes, without a length prefix.
func (c *Coder) Bytes32(v *[32]byte) { c.fixed(v[:]) }

func (c *Coder) fixed(v []byte) {
	if !c.decoding {
		c.put(v)
		return
	}
	if b := c.take(len(v)); b != nil {
		copy(v, b)
	}
}

// put appends bytes to the buffer, and doubles the buffer if it is full. The built-in append grows a large slice by
// only a quarter, and would copy a snapshot five times.
func (c *Coder) put(v []byte) {
	if len(v) > cap(c.buf)-len(c.buf) {
		c.buf = slices.Grow(c.buf, len(v)+len(c.buf))
	}
	c.buf = append(c.buf, v...)
}

// Blob encodes or decodes at most limit bytes, prefixed with their length as a u32. Decoding copies the bytes, and an
// empty blob decodes as nil.
func (c *Coder) Blob(v *[]byte, limit int) {
	n := c.length(len(*v), limit)
	if !c.decoding {
		c.put(*v)
		return
	}
	*v = nil
	if b := c.take(n); len(b) > 0 {
		*v = append([]byte(nil), b...)
	}
}

// View is like Blob, but a decoded value shares the memory of the input.
func (c *Coder) View(v *[]byte, limit int) {
	if !c.decoding {
		c.Blob(v, limit)
	} else if b := c.take(c.length(0, limit)); len(b) > 0 {
		*v = b[:len(b):len(b)]
	} else {
		*v = nil
	}
}

// String encodes or decodes at most limit bytes of text, prefixed with their length as a u32. It refuses NUL, because C
// programs would cut the text there.
func (c *Coder) String(v *string, limit int) {
	n := c.length(len(*v), limit)
	if !c.decoding {
		c.buf = append(c.buf, *v...)
		return
	}
	b := c.take(n)
	if slices.Contains(b, 0) {
		c.fail("NUL in a string")
		return
	}
	*v = string(b)
}

// length encodes or decodes a count as a u32, and refuses a count above limit.
func (c *Coder) length(n, limit int) int {
	u := uint32(n)
	if n > limit {
		c.fail("length %d, limit %d", n, limit)
		return 0
	}
	c.U32(&u)
	if c.decoding && int(u) > limit {
		c.fail("length %d, limit %d", u, limit)
		return 0
	}
	return int(u)
}

// Strings encodes or decodes a list of at most limit strings. The parameter each is the maximum length of one string,
// in bytes.
func (c *Coder) Strings(v *[]string, limit, each int) {
	List(c, v, limit, func(c *Coder, s *string) { c.String(s, each) })
}

// List encodes or decodes at most limit elements in the given order, prefixed with their count as a u32. An empty list
// decodes as nil.
func List[T any](c *Coder, v *[]T, limit int, code func(*Coder, *T)) {
	n := c.length(len(*v), limit)
	if !c.decoding {
		for i := range *v {
			code(c, &(*v)[i])
		}
		return
	}
	*v = nil
	// Every element takes at least one byte. A count above the bytes that are left is
	// therefore wrong, and refusing it here keeps it from sizing an allocation.
	if n > len(c.buf) {
		c.fail("%d elements cannot fit in the remaining %d bytes", n, len(c.buf))
		return
	}
	for i := 0; i < n && c.err == nil; i++ {
		var e T
		code(c, &e)
		*v = append(*v, e)
	}
}

// Records encodes or decodes at most limit records, prefixed with their count as a u32.
func Records[T any, P interface {
	*T
	Record
}](c *Coder, v *[]T, limit int) {
	List(c, v, limit, func(c *Coder, e *T) { P(e).Code(c) })
}

// SortedMap encodes or decodes a map as a list of keys and values, in strictly ascending order of keys. compare must be
// a strict order of keys. Decoding refuses repeated keys and keys out of order.
func SortedMap[K comparable, V any](c *Coder, m *map[K]V, limit int, compare func(a, b K) int, key func(*Coder, *K), value func(*Coder, *V)) {
	n := c.length(len(*m), limit)
	if !c.decoding {
		for _, k := range SortedKeys(*m, compare) {
			v := (*m)[k]
			key(c, &k)
			value(c, &v)
		}
		return
	}
	*m = make(map[K]V)
	var last K
	for i := 0; i < n && c.err == nil; i++ {
		var k K
		var v V
		key(c, &k)
		value(c, &v)
		if i > 0 && c.err == nil && compare(last, k) >= 0 {
			c.fail("map keys out of order")
		}
		last = k
		(*m)[k] = v
	}
}

// Fixed48 encodes or decodes 48 bytes without a length prefix. That is the size of a compressed point of BLS12-381's
// G1.
func Fixed48(c *Coder, v *[48]byte) { c.fixed(v[:]) }
