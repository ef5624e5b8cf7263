package diff

import "bytes"

// goTable describes the function and line tables (runtime.pcHeader, Go 1.18 and later) of two Go programs whose tables
// differ only in file names.
type goTable struct {
	// names are the lengths of the file names on each side.
	names [2]uint64
	// moved lists the parts of the table that are equal in both programs, with their addresses.
	moved moves
}

// The words of the header after its first eight bytes.
const (
	goFunctions = iota
	goFiles
	goText
	goFuncNames
	goUnits
	goFileNames
	goPrograms
	goEntries
	goHeaderWords
)

// compareGoTable compares the function tables (.gopclntab) of two Go programs. The tables are loaded at the addresses
// atA and atB.
func (r *roots) compareGoTable(b *pairReader, atA, atB uint64) (*goTable, error) {
	head := b.raw(8)
	if b.err != nil {
		return nil, b.err
	}
	word := int(head[7])
	if magic := b.decode(head[:4]); magic != 0xfffffff0 && magic != 0xfffffff1 || word != 4 && word != 8 {
		return nil, errUnread
	}
	var p, q [goHeaderWords]uint64
	for i := range p {
		if p[i], q[i] = b.numberPair(word); i <= goFileNames && p[i] != q[i] {
			b.fail(false)
		}
	}
	// Each part begins at its offset, and ends where the next one begins.
	parts := make(map[int]*pairReader)
	for i := goFuncNames; i <= goEntries && b.err == nil; i++ {
		endA, endB := uint64(len(b.x)), uint64(len(b.y))
		if i < goEntries {
			endA, endB = p[i+1], q[i+1]
		}
		if i == goFuncNames {
			b.rawTo(p[i], q[i])
		}
		if p[i] != uint64(b.i) || q[i] != uint64(b.j) || endA < p[i] || endB < q[i] {
			b.fail(p[i] != uint64(b.i) || endA < p[i])
			break
		}
		parts[i] = b.part(endA-p[i], endB-q[i])
	}
	if b.err != nil {
		return nil, b.err
	}
	names := parts[goFileNames]
	if err := r.compareGoUnits(parts[goUnits], names); err != nil {
		return nil, err
	}
	out := &goTable{names: [2]uint64{p[goPrograms] - p[goFileNames], q[goPrograms] - q[goFileNames]}}
	x, y := bytes.TrimRight(names.x[names.i:], "\x00"), bytes.TrimRight(names.y[names.j:], "\x00")
	if err := r.sameInOrder(x, y); err != nil {
		return nil, err
	}
	for _, i := range []int{goFuncNames, goPrograms, goEntries} {
		part := parts[i]
		out.moved = append(out.moved, move{atA + p[i], atB + q[i], uint64(min(len(part.x)-part.i, len(part.y)-part.j))})
		part.rest()
		if part.err != nil {
			return nil, part.err
		}
	}
	return out, nil
}

// rawTo reads both sides up to the offsets p and q. The offsets and the bytes before them must be equal.
func (b *pairReader) rawTo(p, q uint64) {
	if p != q || p < uint64(b.i) {
		b.fail(p < uint64(b.i))
		return
	}
	b.raw(p - uint64(b.i))
}

// compareGoUnits compares the tables in two Go programs that map each compilation unit to the offsets of its file
// names.
func (r *roots) compareGoUnits(b, names *pairReader) error {
	const none = 0xffffffff
	x, y := names.x[names.i:], names.y[names.j:]
	last, left := [2]uint64{none, none}, (len(x)+len(b.x))*maxStringsPerByte
	for !b.done() && len(b.x)-b.i >= 4 {
		p, q := b.numberPair(4)
		if p == q && p == none || [2]uint64{p, q} == last {
			continue
		}
		if p >= uint64(len(x)) || q >= uint64(len(y)) {
			b.fail(p >= uint64(len(x)))
			break
		}
		text := &pairReader{x: x, y: y, i: int(p), j: int(q)}
		nameA, nameB := text.text()
		left -= len(nameA)
		if text.err != nil {
			b.err = text.err
		} else if left < 0 {
			b.fail(true)
		} else if !r.same(nameA, nameB, false) {
			b.fail(false)
		}
		last = [2]uint64{p, q}
	}
	b.rest()
	return b.err
}

// compareGoModule compares the runtime.moduledata of two Go programs. A word may differ only if it is the address of
// data that moved, or the length of the file names.
func (t *goTable) compareGoModule(b *pairReader, word int, moved moves) error {
	return b.compareWords(word, func(p, q uint64) bool { return [2]uint64{p, q} == t.names || moved.equivalent(p, q) })
}

// compareWords reads both sides to their end, and demands that each pair of words is equivalent.
func (b *pairReader) compareWords(word int, equivalent func(p, q uint64) bool) error {
	for !b.done() && len(b.x)-b.i >= word {
		if !equivalent(b.numberPair(word)) {
			b.fail(false)
		}
	}
	b.rest()
	return b.err
}
