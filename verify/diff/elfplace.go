package diff

import (
	"debug/elf"
	"fmt"
)

// placeOf describes an address relative to the loaded section that contains it. Unlike the address, this description
// stays the same if the section moves.
func placeOf(f *elf.File, address uint64) string {
	if x := sectionAt(f, address); x != nil {
		return fmt.Sprintf("0x%x in %s", address-x.Addr, clip(x.Name))
	}
	return fmt.Sprintf("0x%x", address)
}

// sectionAt returns the loaded section that contains an address. It returns nil if there is none,
// or if there are too many sections to search.
func sectionAt(f *elf.File, address uint64) *elf.Section {
	if len(f.Sections)*len(f.Progs) > maxPlaces {
		return nil
	}
	for _, x := range f.Sections {
		if x.Flags&elf.SHF_ALLOC != 0 && address >= x.Addr && address-x.Addr < x.Size {
			return x
		}
	}
	return nil
}

// segmentPlace describes a segment's position, size and flags. It gives positions relative to sections, so that the
// description stays the same if the sections move.
func segmentPlace(f *elf.File, p *elf.Prog) string {
	from, to := placeOf(f, p.Vaddr), fmt.Sprintf("0x%x", p.Vaddr+p.Memsz)
	if x := sectionAt(f, p.Vaddr+p.Memsz-1); x != nil && p.Memsz > 0 {
		to = fmt.Sprintf("0x%x before the end of %s", x.Addr+x.Size-p.Vaddr-p.Memsz, clip(x.Name))
	}
	file := fmt.Sprintf("byte %d", p.Off)
	if x := sectionAt(f, p.Vaddr); x != nil {
		file = fmt.Sprintf("%d bytes from where that is", int64(p.Off-x.Offset-(p.Vaddr-x.Addr)))
	}
	zeros := "" // memory after the bytes in the file
	if p.Memsz != p.Filesz {
		zeros = fmt.Sprintf(", of which %d bytes are zeros", int64(p.Memsz-p.Filesz))
	}
	return fmt.Sprintf("%v, %s to %s%s, file from %s, loaded %d bytes aside, aligned %d", p.Flags, from, to, zeros, file, int64(p.Paddr-p.Vaddr), p.Align)
}

// linkedSectionName returns the name of the section that a header refers to by index, or the index in decimal if it refers to no
// section. Names are compared instead of indexes, because one added section changes all later indexes.
func linkedSectionName(f *elf.File, index uint32, section bool) string {
	if section && index > 0 && uint64(index) < uint64(len(f.Sections)) {
		return clip(f.Sections[index].Name)
	}
	return decimal(int64(index))
}

// restOfHeader returns the ELF header with zeros in the fields that are compared elsewhere.
func restOfHeader(s *session, b Blob, f *elf.File) ([]byte, error) {
	h, err := s.slice(b, 0, 64)
	if err != nil {
		return nil, err
	}
	blank := []gap{{16, 20}, {24, 32}, {40, 48}, {56, 58}, {60, 64}} // type, machine, entry, sections; how many
	if f.Class == elf.ELFCLASS32 {
		h, blank = h[:min(len(h), 52)], []gap{{16, 20}, {24, 28}, {32, 36}, {44, 46}, {48, 52}}
	}
	for _, g := range blank {
		for i := g.from; i < g.to && i < int64(len(h)); i++ {
			h[i] = 0
		}
	}
	return h, nil
}

// reportMovedSections adds a finding for each loaded section whose address differs. It adds none if a loaded section's size
// differs, because that would explain the addresses.
func (p *programPair) reportMovedSections(fs *findings) {
	var apart findings
	for _, x := range p.a.file.Sections {
		if x.Flags&elf.SHF_ALLOC == 0 || p.checkSection(x.Name) != nil {
			continue
		}
		y := p.b.file.Section(x.Name)
		if y == nil || y.Size != x.Size {
			return
		}
		if x.Addr != y.Addr {
			apart.add(Finding{Cause: Unknown, Where: "address of " + Quote(clip(x.Name)), A: fmt.Sprintf("0x%x", x.Addr), B: fmt.Sprintf("0x%x", y.Addr)})
		}
	}
	addAll(fs, apart)
}
