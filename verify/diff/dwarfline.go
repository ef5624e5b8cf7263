package diff

import (
	"bytes"
	"debug/dwarf"
)

// lines compares the .debug_line sections. Directories and files must be equal except for the build path. The line
// number programs must be identical.
func (d *debugPair) lines() error {
	b := d.open(".debug_line")
	for !b.done() {
		d.units[0], d.units[1] = append(d.units[0], uint64(b.i)), append(d.units[1], uint64(b.j))
		n, m, offset := readUnitLength(b)
		unit := b.part(n, m)
		d.lineUnit(unit, offset)
		if unit.err != nil {
			return unit.err
		}
		if err := d.s.ctx.Err(); err != nil {
			return err
		}
	}
	return b.err
}

// lineUnit compares one line number table in the .debug_line sections of both programs. b must be positioned after the
// table's length field. The argument `offset` is the size of a DWARF offset, in bytes.
func (d *debugPair) lineUnit(b *pairReader, offset int) {
	version := b.number(2)
	if version < 2 || version > 5 {
		b.fail(true)
	}
	if version == 5 {
		b.raw(2) // lengths of addresses and of segments
	}
	n, m := b.numberPair(offset)
	head := b.part(n, m)
	head.raw(4) // the shortest instruction, and how special codes are counted
	if version >= 4 {
		head.raw(1)
	}
	codes := head.number(1)
	if codes == 0 {
		head.fail(true)
		codes = 1
	}
	head.raw(codes - 1)
	if version == 5 {
		d.entryTable(head, offset, true)
		d.entryTable(head, offset, false)
	} else {
		d.oldTables(head)
	}
	head.rest()
	if head.err != nil {
		b.err = head.err
		return
	}
	if !bytes.Equal(b.x[b.i:], b.y[b.j:]) {
		b.fail(false)
	}
}

// oldTables reads the directories and files of DWARF 2 to 4.
func (d *debugPair) oldTables(b *pairReader) {
	for b.err == nil {
		p, q := b.text()
		if !d.same(p, q, true) {
			b.fail(false)
		}
		if p == "" {
			break
		}
	}
	for b.err == nil {
		p, q := b.text()
		if !d.same(p, q, false) {
			b.fail(false)
		}
		if p == "" {
			break
		}
		b.leb() // directory
		b.leb() // time
		b.leb() // length
	}
}

// entryTable compares the list of directories or of files in the header of a DWARF 5 line table of both programs.
func (d *debugPair) entryTable(b *pairReader, offset int, directories bool) {
	formats := make([]attribute, b.number(1))
	for i := range formats {
		formats[i] = attribute{b.leb(), b.leb()}
	}
	count := b.leb()
	if len(formats) == 0 && count > 0 {
		b.fail(true)
	}
	for i := uint64(0); i < count && b.err == nil; i++ {
		for _, a := range formats {
			d.lineValue(b, a, offset, directories)
		}
	}
}

// lineValue compares one field, such as the path, of a directory or file entry in a DWARF 5 line table of both
// programs.
func (d *debugPair) lineValue(b *pairReader, a attribute, offset int, directories bool) {
	kind := attribute{form: a.form}
	if directories {
		kind.of = uint64(dwarf.AttrCompDir)
	}
	switch a.form {
	case formString:
		if p, q := b.text(); !d.same(p, q, directories) {
			b.fail(false)
		}
	case formStrp, formLineStrp:
		d.stringAt(b, kind, d.reference(b, ".debug_line", offset))
	case formBlock:
		b.raw(b.leb())
	default:
		if n, ok := formBytes[a.form]; !ok || n == offsetBytes {
			b.fail(true)
		}
		d.plain(b, kind, unitSizes{offset: offset})
	}
}
