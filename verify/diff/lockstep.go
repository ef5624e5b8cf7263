package diff

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// errUnread means that the first side cannot be parsed, so nothing is known about the difference. errOther means that
// the two sides really differ in their meaning.
var (
	errUnread = errors.New("the first side is in an unsupported form")
	errOther  = errors.New("there are more differences")
)

// pairReader reads two byte sequences of the same format in lockstep. The values read must be equal, except where a method
// returns both values. err stores the first error.
type pairReader struct {
	x, y  []byte
	i, j  int // next positions
	order binary.ByteOrder
	err   error
}

// fail records an error, unless one is recorded already. The error is errUnread if first is true (the first side is
// malformed), and errOther otherwise (the second side differs).
func (b *pairReader) fail(first bool) {
	if b.err == nil {
		b.err = errOther
		if first {
			b.err = errUnread
		}
	}
}

// fits reports whether both sides have that many bytes left.
func (b *pairReader) fits(n, m uint64) bool {
	if b.err == nil && (n > uint64(len(b.x)-b.i) || m > uint64(len(b.y)-b.j)) {
		b.fail(n > uint64(len(b.x)-b.i))
	}
	return b.err == nil
}

// raw reads n bytes that must be equal, and returns them; nil after an error.
func (b *pairReader) raw(n uint64) []byte {
	if !b.fits(n, n) {
		return nil
	}
	p, q := b.x[b.i:b.i+int(n)], b.y[b.j:b.j+int(n)]
	if !bytes.Equal(p, q) {
		b.fail(false)
		return nil
	}
	b.i, b.j = b.i+int(n), b.j+int(n)
	return p
}

// numberPair reads an n-byte number from each side. The two numbers may differ.
func (b *pairReader) numberPair(n int) (p, q uint64) {
	if !b.fits(uint64(n), uint64(n)) {
		return 0, 0
	}
	p, q = b.decode(b.x[b.i:b.i+n]), b.decode(b.y[b.j:b.j+n])
	b.i, b.j = b.i+n, b.j+n
	return p, q
}

// number reads a number of n bytes that must be equal.
func (b *pairReader) number(n int) uint64 {
	p, q := b.numberPair(n)
	if p != q {
		b.fail(false)
	}
	return p
}

func (b *pairReader) decode(raw []byte) uint64 {
	switch len(raw) {
	case 1:
		return uint64(raw[0])
	case 2:
		return uint64(b.order.Uint16(raw))
	case 4:
		return uint64(b.order.Uint32(raw))
	case 8:
		return b.order.Uint64(raw)
	}
	b.fail(true)
	return 0
}

// leb reads a variable-length integer (LEB128) from both files, where it must have the same bytes. A signed integer is
// skipped correctly, but the returned value is right only for an unsigned one.
func (b *pairReader) leb() (v uint64) {
	for shift := 0; ; shift += 7 {
		raw := b.raw(1)
		if raw == nil {
			return 0
		}
		if shift < 64 {
			v |= uint64(raw[0]&0x7f) << shift
		}
		if raw[0]&0x80 == 0 {
			return v
		}
	}
}

// text reads a string that ends with NUL. It may differ between the sides.
func (b *pairReader) text() (p, q string) {
	if b.err != nil {
		return "", ""
	}
	n, m := bytes.IndexByte(b.x[b.i:], 0), bytes.IndexByte(b.y[b.j:], 0)
	if n < 0 || m < 0 {
		b.fail(n < 0)
		return "", ""
	}
	p, q = string(b.x[b.i:b.i+n]), string(b.y[b.j:b.j+m])
	b.i, b.j = b.i+n+1, b.j+m+1
	return p, q
}

// part returns a pairReader for the next n bytes of the first side and the next m bytes of the second, and advances b
// past them.
func (b *pairReader) part(n, m uint64) *pairReader {
	if !b.fits(n, m) {
		return &pairReader{order: b.order, err: b.err}
	}
	out := &pairReader{x: b.x[:b.i+int(n)], y: b.y[:b.j+int(m)], i: b.i, j: b.j, order: b.order}
	b.i, b.j = b.i+int(n), b.j+int(m)
	return out
}

// done reports whether both sides are exhausted, or an error has occurred. If only one side has ended, the sides count
// as different.
func (b *pairReader) done() bool {
	x, y := b.i == len(b.x), b.j == len(b.y)
	if b.err == nil && x != y {
		b.fail(false)
	}
	return b.err != nil || x
}

// rest reads the remaining bytes of both sides. They must be equal, except for trailing zeros.
func (b *pairReader) rest() {
	if b.err != nil {
		return
	}
	if !bytes.Equal(bytes.TrimRight(b.x[b.i:], "\x00"), bytes.TrimRight(b.y[b.j:], "\x00")) {
		b.fail(false)
		return
	}
	b.i, b.j = len(b.x), len(b.y)
}
