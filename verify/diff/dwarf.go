package diff

import (
	"debug/dwarf"
	"encoding/binary"
	"fmt"
	"sort"
)

// These are the DWARF codes (version 5, sections 7.5 and 7.22) that determine a value's length and what it refers to.
// Package debug/dwarf cannot be used instead, because it does not report a value's offset, and skips bytes that matter
// for the comparison.
const (
	formAddr      = 0x01
	formBlock2    = 0x03
	formBlock4    = 0x04
	formData2     = 0x05
	formData4     = 0x06
	formData8     = 0x07
	formString    = 0x08
	formBlock     = 0x09
	formBlock1    = 0x0a
	formStrp      = 0x0e
	formRefAddr   = 0x10
	formIndirect  = 0x16
	formSecOffset = 0x17
	formExprloc   = 0x18
	formPresent   = 0x19
	formLineStrp  = 0x1f
	formImplicit  = 0x21
	formGNURefAlt = 0x1f20
	formGNUStrAlt = 0x1f21

	unitType      = 2
	unitSkeleton  = 4
	unitSplit     = 5
	unitSplitType = 6
	operandIsAddr = 0x03
)

// formBytes gives the length in bytes of the DWARF forms that have a fixed encoding. -1 means a LEB128. offsetBytes
// means an offset of 4 or 8 bytes, depending on the unit.
var formBytes = map[uint64]int{
	formData2: 2, formData4: 4, formData8: 8, 0x0b: 1, 0x0c: 1, 0x0d: -1, 0x0f: -1,
	0x11: 1, 0x12: 2, 0x13: 4, 0x14: 8, 0x15: -1, formSecOffset: offsetBytes, 0x1a: -1, 0x1b: -1, 0x1c: 4, 0x1d: offsetBytes, 0x1e: 16,
	0x20: 8, 0x22: -1, 0x23: -1, 0x24: 8, 0x25: 1, 0x26: 2, 0x27: 3, 0x28: 4, 0x29: 1, 0x2a: 2, 0x2b: 3, 0x2c: 4,
	0x1f01: -1, 0x1f02: -1, formGNURefAlt: offsetBytes, formGNUStrAlt: offsetBytes,
}

const offsetBytes = -2

// debugPair compares the DWARF debugging information of two programs by reading both in lockstep. The information must
// be equal, except for the offsets of strings and line tables, and the addresses of data that moved.
type debugPair struct {
	s     *session
	order binary.ByteOrder
	roots *roots
	moved moves
	// of maps a section's name to its content in both programs. Equal contents share one slice.
	of map[string][2][]byte
	// relocated contains the relocations, by section and offset. In an unlinked object file, fields refer to other data
	// through relocations.
	relocated map[string]map[int]relocation
	// units are the offsets of each side's line tables.
	units [2][]uint64
	left  int // remaining limit for compared strings, in bytes
	// tables is the remaining limit for bytes read from .debug_abbrev. Each table is read once,
	// but hostile tables may overlap.
	tables int
}

// relocation contains the targets of one ELF relocation in the two compared files.
type relocation struct{ a, b uint64 }

// compare returns nil if the debugging information of both programs is equivalent.
func (d *debugPair) compare() error {
	for _, pair := range d.of {
		d.left += max(len(pair[0]), len(pair[1])) * maxStringsPerByte
	}
	d.tables = 2 * len(d.of[".debug_abbrev"][0])
	if err := d.lines(); err != nil {
		return fmt.Errorf("line tables: %w", err)
	}
	if err := d.info(); err != nil {
		return fmt.Errorf("entries: %w", err)
	}
	if err := d.stringOffsets(); err != nil {
		return fmt.Errorf("string offsets: %w", err)
	}
	return nil
}

func (d *debugPair) open(section string) *pairReader {
	pair := d.of[section]
	return &pairReader{x: pair[0], y: pair[1], order: d.order}
}

// readUnitLength reads the length of a DWARF unit from both sides. It also returns the size of the unit's offsets, which is 4
// or 8 bytes.
func readUnitLength(b *pairReader) (n, m uint64, offset int) {
	if n, m = b.numberPair(4); n != 0xffffffff || m != 0xffffffff {
		return n, m, 4
	}
	n, m = b.numberPair(8)
	return n, m, 8
}

// info reads and compares the entries of all units in .debug_info.
func (d *debugPair) info() error {
	b := d.open(".debug_info")
	tables := make(map[uint64]abbreviations)
	for !b.done() {
		n, m, offset := readUnitLength(b)
		if n != m {
			b.fail(false)
		}
		unit := b.part(n, m)
		d.unit(unit, offset, tables)
		if unit.err != nil {
			return unit.err
		}
		if err := d.s.ctx.Err(); err != nil {
			return err
		}
	}
	return b.err
}

// unit compares one DWARF compilation unit in the .debug_info sections of both programs. b must be positioned after the
// unit's length field. The argument `offset` is the size of a DWARF offset, in bytes.
func (d *debugPair) unit(b *pairReader, offset int, tables map[uint64]abbreviations) {
	version := b.number(2)
	var kind, address uint64
	if version >= 5 {
		kind, address = b.number(1), b.number(1)
	}
	at := d.reference(b, ".debug_info", offset)
	if version < 5 {
		address = b.number(1)
	}
	switch {
	case version < 2 || version > 5:
		b.fail(true)
	case kind == unitSkeleton, kind == unitSplit:
		b.raw(8)
	case kind == unitType, kind == unitSplitType:
		b.raw(8 + uint64(offset))
	}
	if at.a != at.b {
		b.fail(false)
	}
	if b.err != nil {
		return
	}
	entries, ok := tables[at.a]
	if !ok {
		var n int
		entries, n = readAbbreviations(d.of[".debug_abbrev"][0], at.a)
		tables[at.a] = entries
		if d.tables -= n; d.tables < 0 {
			b.fail(true)
		}
	}
	v := unitSizes{version: version, offset: offset, address: int(address)}
	for !b.done() {
		code := b.leb()
		if code == 0 || b.err != nil {
			continue // the end of a list of children
		}
		attributes, ok := entries[code]
		if !ok {
			b.fail(true)
		}
		for _, a := range attributes {
			d.value(b, a, v)
		}
	}
}

// reference reads an offset of n bytes from both sides. If a relocation applies to the offset, it returns the
// relocation's target instead. The bytes themselves then have no meaning, and must be equal.
func (d *debugPair) reference(b *pairReader, section string, n int) relocation {
	if r, ok := d.relocated[section][b.i]; ok {
		b.raw(uint64(n))
		return r
	}
	p, q := b.numberPair(n)
	return relocation{p, q}
}

// unitSizes contains a DWARF unit's version, and the sizes of its offsets and addresses.
type unitSizes struct {
	version         uint64
	offset, address int // bytes
}

// value reads the value of one DWARF attribute from both programs, and records an error in b unless the two values are
// equivalent.
func (d *debugPair) value(b *pairReader, a attribute, v unitSizes) {
	switch form := a.form; form {
	case formPresent, formImplicit:
	case formAddr:
		d.address(b, v.address)
	case formString:
		p, q := b.text()
		if len(p) != len(q) || !d.same(p, q, a.of == uint64(dwarf.AttrCompDir)) {
			b.fail(false)
		}
	case formStrp, formLineStrp:
		d.stringAt(b, a, d.reference(b, ".debug_info", v.offset))
	case formBlock1:
		d.block(b, b.number(1), v)
	case formBlock2:
		d.block(b, b.number(2), v)
	case formBlock4:
		d.block(b, b.number(4), v)
	case formBlock, formExprloc:
		d.block(b, b.leb(), v)
	case formRefAddr:
		if v.version == 2 {
			b.raw(uint64(v.address))
			return
		}
		b.raw(uint64(v.offset))
	case formIndirect:
		a.form = b.leb()
		if a.form == formIndirect || a.form == formImplicit {
			b.fail(true)
		}
		if b.err == nil {
			d.value(b, a, v)
		}
	default:
		d.plain(b, a, v)
	}
}

// plain compares the value of a DWARF attribute in both programs. It handles the forms in formBytes, which need no
// lookup in a string table.
func (d *debugPair) plain(b *pairReader, a attribute, v unitSizes) {
	n, ok := formBytes[a.form]
	if n == offsetBytes {
		n = v.offset
	}
	switch {
	case !ok:
		b.fail(true)
	case n < 0:
		b.leb()
	case a.of == uint64(dwarf.AttrStmtList) && (n == 4 || n == 8):
		if at := d.reference(b, ".debug_info", n); !d.sameTable(at) {
			b.fail(false)
		}
	default:
		b.raw(uint64(n))
	}
}

// address reads a memory address from both sides. The two addresses must point to the same data: they differ by as much
// as that data has moved, or are equal if it has not moved.
func (d *debugPair) address(b *pairReader, n int) {
	if p, q := b.numberPair(n); !d.moved.equivalent(p, q) {
		b.fail(false)
	}
}

// block compares a DWARF block of n bytes in both programs. The bytes must be equal. The exception is an expression
// that consists of one address, which may differ if the data at that address has moved.
func (d *debugPair) block(b *pairReader, n uint64, v unitSizes) {
	if n == uint64(v.address)+1 && b.fits(n, n) && b.x[b.i] == operandIsAddr {
		b.raw(1)
		d.address(b, v.address)
		return
	}
	b.raw(n)
}

// stringAt compares the strings that a DWARF attribute refers to in the two programs. The argument `at` holds their
// offsets in each program's table of debug strings.
func (d *debugPair) stringAt(b *pairReader, a attribute, at relocation) {
	if b.err != nil {
		return
	}
	section := ".debug_str"
	if a.form == formLineStrp {
		section = ".debug_line_str"
	}
	pair := d.of[section]
	if at.a == at.b && sameSlice(pair[0], pair[1]) {
		return
	}
	if at.a >= uint64(len(pair[0])) || at.b >= uint64(len(pair[1])) {
		b.fail(at.a >= uint64(len(pair[0])))
		return
	}
	text := &pairReader{x: pair[0], y: pair[1], i: int(at.a), j: int(at.b)}
	p, q := text.text()
	switch d.left -= len(p) + len(q); {
	case d.left < 0:
		b.fail(true)
	case text.err != nil:
		b.err = text.err
	case !d.same(p, q, a.of == uint64(dwarf.AttrCompDir)):
		b.fail(false)
	}
}

func (d *debugPair) same(p, q string, directory bool) bool { return d.roots.same(p, q, directory) }

// sameTable reports whether an offset in each program refers to the same line table.
func (d *debugPair) sameTable(at relocation) bool {
	i := sort.Search(len(d.units[0]), func(i int) bool { return d.units[0][i] >= at.a })
	return i < len(d.units[0]) && d.units[0][i] == at.a && d.units[1][i] == at.b
}

// sameSlice reports whether two slices share the same memory. The contents of equal sections do.
func sameSlice(x, y []byte) bool {
	return len(x) == len(y) && (len(x) == 0 || &x[0] == &y[0])
}

// attribute is the name and form of one attribute in a DWARF abbreviation.
type attribute struct{ of, form uint64 }

// abbreviations maps a DWARF abbreviation code to the attributes of entries with that code. It omits attributes that
// take no bytes in an entry.
type abbreviations map[uint64][]attribute

// readAbbreviations reads a table of .debug_abbrev, which must be equal on both sides. It returns
// the number of bytes read.
func readAbbreviations(raw []byte, at uint64) (out abbreviations, n int) {
	out = make(abbreviations)
	if at >= uint64(len(raw)) {
		return out, 0
	}
	b := &pairReader{x: raw[at:], y: raw[at:]}
	for {
		code := b.leb()
		if b.err != nil || code == 0 {
			return out, b.i
		}
		b.leb()  // tag
		b.raw(1) // whether it has children
		attributes := []attribute{}
		for {
			a := attribute{b.leb(), b.leb()}
			if a.form == formImplicit {
				b.leb()
			}
			if b.err != nil || a == (attribute{}) {
				break
			}
			if a.form != formImplicit && a.form != formPresent {
				attributes = append(attributes, a)
			}
		}
		if b.err == nil {
			out[code] = attributes
		}
	}
}

// stringOffsets reads .debug_str_offsets (DWARF 5, section 7.26), through which entries find their
// strings.
func (d *debugPair) stringOffsets() error {
	b := d.open(".debug_str_offsets")
	for !b.done() {
		n, m, offset := readUnitLength(b)
		if n != m {
			b.fail(false)
		}
		unit := b.part(n, m)
		if unit.number(2) != 5 {
			unit.fail(true)
		}
		unit.raw(2)
		for !unit.done() {
			d.stringAt(unit, attribute{form: formStrp}, d.reference(unit, ".debug_str_offsets", offset))
		}
		if unit.err != nil {
			return unit.err
		}
	}
	return b.err
}
