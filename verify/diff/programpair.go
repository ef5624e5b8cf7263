package diff

import (
	"debug/elf"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// programPair compares the tables of two ELF files, to prove that some tables differ only because the build paths
// differ.
type programPair struct {
	s       *session
	a, b    *program
	differs map[string]*Difference // sections that both have
	roots   roots
	moved   moves
	goTable *goTable // nil unless both sides' tables are the same
	left    int64    // remaining limit for bytes read
	shown   map[string]sectionResult
}

// program is one of the two ELF files in a programPair.
type program struct {
	file     *elf.File
	sections map[string]*member
}

// sectionResult is the result of parsing a differing section in both programs. If the two versions are equivalent, note
// describes how their bytes differ. An empty note means that they are not equivalent.
type sectionResult struct {
	note  string
	paths bool // some paths in it differ
}

// compareProgramTables parses the known tables of two ELF programs, and returns for each differing section whether its two
// versions are equivalent. Sections that could not be parsed are missing from the result.
func (s *session) compareProgramTables(d *Difference, x, y *archive) (map[string]sectionResult, error) {
	if x.program == nil || y.program == nil || d.Omitted > 0 || !d.known() || x.program.ByteOrder != y.program.ByteOrder || x.program.Class != y.program.Class {
		return nil, nil
	}
	p := &programPair{s: s, differs: make(map[string]*Difference), left: maxTablesBytes, shown: make(map[string]sectionResult)}
	p.a, p.b = newProgram(x), newProgram(y)
	for _, m := range d.Members {
		p.differs[m.Name] = m
	}
	p.reportMovedSections((*findings)(&d.Findings))
	p.equalSections()
	for _, show := range []func() error{p.checkGoTable, p.checkGoAddresses, p.checkGoModule, p.checkSymbols, p.checkSectionNames, p.checkDebug, p.checkStrings} {
		if err := show(); err != nil {
			return nil, err
		}
	}
	return p.shown, nil
}

func newProgram(of *archive) *program {
	out := &program{file: of.program, sections: make(map[string]*member)}
	for i := range of.members {
		m := &of.members[i]
		if out.sections[m.name] != nil {
			m = &member{} // the name is ambiguous
		}
		out.sections[m.name] = m
	}
	return out
}

// equalSections records the loaded sections that are equal, whatever their address.
func (p *programPair) equalSections() {
	for _, x := range p.a.file.Sections {
		if x.Flags&elf.SHF_ALLOC == 0 || p.differs[x.Name] != nil || p.checkSection(x.Name) != nil {
			continue
		}
		if y := p.b.file.Section(x.Name); y != nil && y.Size == x.Size {
			p.moved = append(p.moved, move{x.Addr, y.Addr, x.Size})
		}
	}
}

// recordResult records the result of comparing the named sections: equivalent if err is nil, and different if it is errOther.
// It records nothing for errUnread. It returns any other error, which ends the comparison.
func (p *programPair) recordResult(err error, note string, names ...string) error {
	switch {
	case err == nil:
	case errors.Is(err, errOther):
		note = ""
	case errors.Is(err, errUnread):
		return nil
	default:
		return err
	}
	for _, name := range names {
		if p.differs[name] != nil {
			p.shown[name] = sectionResult{note, len(p.roots) > 0}
		}
	}
	return nil
}

// checkSection returns nil if both programs have exactly one section with this name, and its headers match.
func (p *programPair) checkSection(name string) error {
	x, y := p.a.sections[name], p.b.sections[name]
	switch {
	case x == nil && y == nil, x != nil && x.open == nil && x.name == "":
		return errUnread
	case x == nil || y == nil, y.name == "":
		return errOther
	}
	var fs, late findings
	if x.fields != nil && y.fields != nil {
		p.s.compareFields(&fs, &late, name, x.fields(), y.fields())
	}
	if slices.ContainsFunc(fs, func(f Finding) bool { return f.Cause != Compression }) {
		return errOther
	}
	return nil
}

// read returns both sides' content of a section; the same slice twice if it is equal.
func (p *programPair) read(name string, limit int64) (out [2][]byte, err error) {
	if err := p.checkSection(name); err != nil {
		return out, err
	}
	for i, m := range []*member{p.a.sections[name], p.b.sections[name]} {
		if i == 1 && p.differs[name] == nil {
			out[1] = out[0]
			break
		}
		if out[i], err = p.content(m, min(limit, p.left)); err != nil {
			if p.s.ctx.Err() != nil {
				return out, p.s.ctx.Err()
			}
			if i == 1 {
				return out, fmt.Errorf("%w: %w", errOther, err)
			}
			return out, fmt.Errorf("%w: %w", errUnread, err)
		}
		p.left -= int64(len(out[i]))
	}
	return out, nil
}

func (p *programPair) content(m *member, limit int64) ([]byte, error) {
	if m.open == nil {
		return nil, errUnread
	}
	b, err := p.s.content(m)
	if err != nil {
		return nil, err
	}
	defer closeBlob(b)
	return p.s.readAll(b, limit)
}

func (p *programPair) both(pair [2][]byte) *pairReader {
	return &pairReader{x: pair[0], y: pair[1], order: p.a.file.ByteOrder}
}

// checkGoTable checks whether the function tables (.gopclntab) of two Go programs differ only in file paths.
func (p *programPair) checkGoTable() error {
	const name = ".gopclntab"
	if p.differs[name] == nil {
		return nil
	}
	pair, err := p.read(name, maxTableBytes)
	var table *goTable
	if err == nil {
		table, err = p.roots.compareGoTable(p.both(pair), p.a.file.Section(name).Addr, p.b.file.Section(name).Addr)
	}
	if err == nil {
		p.goTable, p.moved = table, append(p.moved, table.moved...)
	}
	return p.recordResult(err, "the same functions and lines, except for the paths of files", name)
}

// checkGoModule compares the runtime.moduledata of two Go programs, which contains the addresses of the function table.
func (p *programPair) checkGoModule() error {
	const name = ".go.module"
	if p.differs[name] == nil || p.goTable == nil {
		return nil
	}
	pair, err := p.read(name, maxTableBytes)
	if err == nil {
		err = p.goTable.compareGoModule(p.both(pair), p.wordBytes(), p.moved)
	}
	return p.recordResult(err, "the same, except for places in .gopclntab that depend on the length of file names", name)
}

func (p *programPair) wordBytes() int {
	if p.a.file.Class == elf.ELFCLASS64 {
		return 8
	}
	return 4
}

// checkSymbols compares the symbol tables of two programs. This table is not loaded at run time.
func (p *programPair) checkSymbols() error {
	if p.differs[".symtab"] == nil && p.differs[".strtab"] == nil {
		return nil
	}
	symbols, err := p.read(".symtab", maxTableBytes)
	if err != nil {
		return p.recordResult(err, "", ".symtab", ".strtab")
	}
	names, err := p.read(".strtab", maxTableBytes)
	if err == nil {
		err = p.compareSymbols(p.both(symbols), p.both(names))
	}
	if err == nil {
		err = p.roots.sameStrings(names[0], names[1])
	}
	return p.recordResult(err, "the same symbols, at the same places in their sections", ".symtab", ".strtab")
}

// checkSectionNames compares the tables of section names of two programs.
func (p *programPair) checkSectionNames() error {
	const name = ".shstrtab"
	if p.differs[name] == nil {
		return nil
	}
	pair, err := p.read(name, maxTableBytes)
	if err == nil {
		err = p.roots.sameStrings(pair[0], pair[1])
	}
	return p.recordResult(err, "the same names", name)
}

// checkStrings compares the string tables of two unlinked object files. The strings must be in the same order, because
// code refers to them by their offset.
func (p *programPair) checkStrings() error {
	for _, x := range p.a.file.Sections {
		if x.Flags&elf.SHF_STRINGS == 0 || x.Flags&elf.SHF_ALLOC == 0 || x.Entsize > 1 || p.differs[x.Name] == nil {
			continue
		}
		pair, err := p.read(x.Name, maxTableBytes)
		if err == nil {
			err = p.roots.sameInOrder(pair[0], pair[1])
		}
		if err := p.recordResult(err, "the same strings in the same order, except for paths", x.Name); err != nil {
			return err
		}
	}
	return nil
}

// isDebug reports whether a section belongs to the debugging information.
func isDebug(name string) bool {
	for _, prefix := range []string{".rela", ".rel"} {
		if of, ok := strings.CutPrefix(name, prefix); ok && strings.HasPrefix(of, ".debug_") {
			return true
		}
	}
	return strings.HasPrefix(name, ".debug_") || strings.HasPrefix(name, ".zdebug_") || name == ".gdb_index"
}

// debugTables are the debug sections whose strings and references are compared one by one. All other debug sections
// must be identical. plainDebug are the sections that contain no references to strings or line tables.
var (
	debugTables = []string{".debug_info", ".debug_line", ".debug_str_offsets", ".debug_str", ".debug_line_str"}
	plainDebug  = []string{".debug_abbrev", ".debug_aranges", ".debug_ranges", ".debug_rnglists", ".debug_loc", ".debug_loclists",
		".debug_addr", ".debug_frame", ".debug_pubnames", ".debug_pubtypes", ".debug_gnu_pubnames", ".debug_gnu_pubtypes", ".debug_gdb_scripts"}
)

// checkDebug compares the debugging information of two programs as a whole. Either all differing debug sections are
// recorded as equivalent, or none is.
func (p *programPair) checkDebug() error {
	var differ []string
	for name := range p.differs {
		if isDebug(name) {
			differ = append(differ, name)
		}
	}
	if len(differ) == 0 {
		return nil
	}
	return p.recordResult(p.compareDebug(differ), "the same debugging information, except for paths and the places of strings", differ...)
}

func (p *programPair) compareDebug(differ []string) error {
	d := &debugPair{s: p.s, order: p.a.file.ByteOrder, roots: &p.roots, moved: p.moved, of: make(map[string][2][]byte)}
	if err := p.readable(differ); err != nil {
		return err
	}
	for _, name := range append([]string{".debug_abbrev"}, debugTables...) {
		if p.a.sections[name] == nil && p.b.sections[name] == nil {
			continue
		}
		limit := int64(maxTableBytes)
		if name == ".debug_abbrev" {
			limit = maxAbbreviationsBytes
		}
		pair, err := p.read(name, limit)
		if err != nil {
			return err
		}
		d.of[name] = pair
	}
	if p.a.file.Type == elf.ET_REL {
		var err error
		if d.relocated, err = p.relocations(); err != nil {
			return err
		}
	}
	if err := d.compare(); err != nil {
		return err
	}
	return p.compareDebugStrings(d)
}

// readable returns nil if this package can parse and compare all the named debug sections.
func (p *programPair) readable(differ []string) error {
	if p.a.sections[".debug_info"] == nil {
		return errUnread
	}
	unlinked := p.a.file.Type == elf.ET_REL
	for _, x := range p.a.file.Sections {
		if strings.HasPrefix(x.Name, ".zdebug_") || unlinked && x.Type == elf.SHT_REL && isDebug(x.Name) {
			return errUnread
		}
	}
	for _, name := range differ {
		if err := p.checkSection(name); err != nil {
			return err
		}
		if !slices.Contains(debugTables, name) && !(unlinked && strings.HasPrefix(name, ".rela.")) {
			return errOther
		}
	}
	return nil
}

// compareDebugStrings compares the complete string tables of the debugging information. That is needed because a table
// may contain strings that no entry refers to.
func (p *programPair) compareDebugStrings(d *debugPair) error {
	moved := !slices.Equal(d.units[0], d.units[1])
	for _, name := range []string{".debug_str", ".debug_line_str"} {
		pair := d.of[name]
		if sameSlice(pair[0], pair[1]) {
			continue
		}
		if err := p.roots.sameStrings(pair[0], pair[1]); err != nil {
			return err
		}
		moved = true
	}
	for name := range p.a.sections {
		if moved && isDebug(name) && !strings.HasPrefix(name, ".rel") && !slices.Contains(debugTables, name) && !slices.Contains(plainDebug, name) {
			return errOther
		}
	}
	return nil
}
