package diff

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
)

// Since Go 1.27 a program's types lie behind its function table. A longer path makes that table longer, so the types
// move, and every address of one changes.

// goAddressSections are the sections of a Go program whose words may be addresses.
var goAddressSections = []string{".rodata", ".go.type", ".go.func", ".noptrdata", ".data"}

// checkGoAddresses checks whether the code and data of two Go programs differ only in the addresses of what has moved.
func (p *programPair) checkGoAddresses() error {
	if p.goTable == nil {
		return nil
	}
	var differ []string
	for _, name := range append([]string{".text"}, goAddressSections...) {
		x, y := p.a.file.Section(name), p.b.file.Section(name)
		if p.differs[name] != nil && x != nil && y != nil && x.Size == y.Size {
			// The sections refer to each other, so all count as equal here. One that is not is reported below.
			p.moved = append(p.moved, move{x.Addr, y.Addr, x.Size})
			differ = append(differ, name)
		}
	}
	for _, name := range differ {
		pair, err := p.read(name, maxTableBytes)
		if err == nil {
			err = p.compareAddresses(name, pair)
		}
		if err := p.recordResult(err, "the same, except for addresses that depend on the length of file names", name); err != nil {
			return err
		}
	}
	return nil
}

func (p *programPair) compareAddresses(name string, pair [2][]byte) error {
	switch {
	case len(pair[0]) != len(pair[1]):
		return errOther
	case name != ".text":
		return p.both(pair).compareWords(p.wordBytes(), p.moved.equivalent)
	case p.a.file.Machine != elf.EM_X86_64:
		return errUnread
	}
	return p.moved.compareAMD64(pair[0], pair[1], p.a.file.Section(name).Addr, p.b.file.Section(name).Addr)
}

// compareAMD64 compares code of equal length that is loaded at atA and atB. Only operands that are relative to the
// instruction pointer may differ. It does not decode instructions, and finds such an operand by the byte before it.
// That byte can also be a part of something else, so only after an LEA must an unchanged operand be equivalent too.
func (m moves) compareAMD64(x, y []byte, atA, atB uint64) error {
	const operandBytes, modeMask, relativeMode, rexMask, rexWide, lea = 4, 0xc7, 0x05, 0xf8, 0x48, 0x8d
	target := func(code []byte, base uint64, at int) uint64 {
		return base + uint64(at+operandBytes) + uint64(int32(binary.LittleEndian.Uint32(code[at:])))
	}
	for i := 0; i < len(x); i++ {
		if x[i] != y[i] {
			return errOther
		}
		operand := i + 1
		if x[i]&modeMask != relativeMode || operand+operandBytes > len(x) {
			continue
		}
		a, b := target(x, atA, operand), target(y, atB, operand)
		differs := !bytes.Equal(x[operand:operand+operandBytes], y[operand:operand+operandBytes])
		switch isLEA := i >= 2 && x[i-1] == lea && x[i-2]&rexMask == rexWide; {
		case differs && m.same(a, b):
			i += operandBytes
		case isLEA && !m.equivalent(a, b):
			return errOther
		}
	}
	return nil
}
