package diff

import "debug/elf"

// compareSymbols compares two symbol tables. They must have the same symbols in the same order. Each symbol must have
// the same offset within its section, or within a region that moved.
func (p *programPair) compareSymbols(b, names *pairReader) error {
	long := p.a.file.Class == elf.ELFCLASS64
	left := max(len(names.x), len(names.y), len(b.x)) * maxStringsPerByte
	for !b.done() {
		var nameA, nameB, valueA, valueB, section uint64
		nameA, nameB = b.numberPair(4)
		if long {
			b.raw(2) // kind and visibility
			section = b.number(2)
			valueA, valueB = b.numberPair(8)
			b.raw(8) // size
		} else {
			valueA, valueB = b.numberPair(4)
			b.raw(6)
			section = b.number(2)
		}
		if b.err != nil {
			break
		}
		if nameA != nameB && sameSlice(names.x, names.y) {
			b.fail(false)
		}
		if nameA >= uint64(len(names.x)) || nameB >= uint64(len(names.y)) {
			b.fail(nameA >= uint64(len(names.x)))
			break
		}
		text := &pairReader{x: names.x, y: names.y, i: int(nameA), j: int(nameB)}
		x, y := text.text()
		switch left -= len(x); {
		case text.err != nil:
			b.err = text.err
		case left < 0:
			b.fail(true)
		case !p.roots.same(x, y, false), !p.samePlace(section, valueA, valueB):
			b.fail(false)
		}
	}
	return b.err
}

// samePlace reports whether two symbols have the same position in the section with the given index.
func (p *programPair) samePlace(section, a, b uint64) bool {
	if p.moved.same(a, b) {
		return true
	}
	if section > 0 && section < uint64(min(len(p.a.file.Sections), len(p.b.file.Sections))) {
		x, y := p.a.file.Sections[section], p.b.file.Sections[section]
		if x.Name == y.Name && (x.Addr != y.Addr || x.Size != y.Size) && a >= x.Addr && a-x.Addr <= x.Size {
			if a-x.Addr == x.Size && b-y.Addr == y.Size {
				return true // its end
			}
			if x.Addr != y.Addr {
				return b-y.Addr == a-x.Addr
			}
		}
	}
	return p.moved.equivalent(a, b)
}
