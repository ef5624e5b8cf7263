package compare

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"debug/macho"
	"debug/pe"
	"encoding/binary"
	"strings"
)

// functions has the code of a program's functions by their names. A function that is only inlined or imported has no code.
type functions map[string][]byte

// namesOnly returns the functions for which wanted is true, without their code.
func (all functions) namesOnly(wanted func(name string) bool) functions {
	some := functions{}
	for name := range all {
		if wanted(name) {
			some[name] = nil
		}
	}
	return some
}

// within returns n bytes of a file at an offset, or nil if the file ends before.
func within(file []byte, at, n uint64) []byte {
	if at > uint64(len(file)) || n > uint64(len(file))-at {
		return nil
	}
	return file[at : at+n]
}

// symbolFunctions returns the functions in the symbol tables of an ELF file. A stripped one has only those that it imports and exports.
func symbolFunctions(file []byte) (found functions) {
	defer forgetOnPanic(&found)
	f, err := elf.NewFile(bytes.NewReader(file))
	if err != nil {
		return nil
	}
	dynamic, _ := f.DynamicSymbols() // a file need not have either table
	static, _ := f.Symbols()
	found = functions{}
	for _, s := range append(dynamic, static...) {
		if elf.ST_TYPE(s.Info) != elf.STT_FUNC {
			continue
		}
		name, _, _ := strings.Cut(s.Name, "@") // one table adds the version of an imported function
		found[name] = nil
		if s.Section != elf.SHN_UNDEF && int(s.Section) < len(f.Sections) {
			in := f.Sections[s.Section]
			found[name] = within(file, in.Offset+s.Value-in.Addr, s.Size)
		}
	}
	return found
}

// forgetOnPanic, when deferred, recovers from a decoder's panic and clears its result. The standard library's decoders
// are not hardened against hostile files.
func forgetOnPanic(found *functions) {
	if recover() != nil {
		*found = nil
	}
}

// goFunctions returns the functions in the runtime's own table, which a stripped Go program has too.
func goFunctions(file []byte) (found functions) {
	defer forgetOnPanic(&found)
	table, names := goTable(file)
	if table == nil {
		return nil
	}
	parsed, err := gosym.NewTable(nil, gosym.NewLineTable(table, 0))
	if err != nil {
		return nil
	}
	found = functions{}
	for name := range bytes.SplitSeq(bytes.Trim(names, "\x00"), []byte{0}) {
		found[string(name)] = nil
	}
	text := textOffset(file)
	for _, f := range parsed.Funcs {
		if found[f.Name] == nil { // a wrapper for another calling convention has the same name
			found[f.Name] = within(file, text+f.Entry, f.End-f.Entry)
		}
	}
	delete(found, "go:buildid") // the linker lists the program's id as a function, and it differs whenever anything does
	return found
}

// The words of a table's header after its first eight bytes, as runtime.pcHeader has them since Go 1.18.
const (
	goFunctionCount = 0
	goFileCount     = 1
	goNamesOffset   = 3
	goUnitsOffset   = 4
	goHeaderWords   = 8
)

// goTable returns the Go runtime's function table in a program, and the table's list of function names. It searches for
// the table's header, because a Windows program has no separate section for it.
func goTable(file []byte) (table, names []byte) {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		for _, magic := range []uint32{0xfffffff1, 0xfffffff0} {
			start := make([]byte, 6)
			order.PutUint32(start, magic)
			for rest := file; ; rest = rest[1:] {
				at := bytes.Index(rest, start)
				if at < 0 {
					break
				}
				rest = rest[at:]
				if names := goNames(rest, order); names != nil {
					return rest, names
				}
			}
		}
	}
	return nil, nil
}

// goNames returns the list of names of a table, or nil if the header is not plausible.
func goNames(table []byte, order binary.ByteOrder) []byte {
	if len(table) < 8+8*goHeaderWords || table[7] != 4 && table[7] != 8 {
		return nil
	}
	word := func(i int) uint64 {
		if table[7] == 4 {
			return uint64(order.Uint32(table[8+4*i:]))
		}
		return order.Uint64(table[8+8*i:])
	}
	const leastEntryBytes = 8
	if count := max(word(goFunctionCount), word(goFileCount)); count == 0 || count > uint64(len(table))/leastEntryBytes || word(goUnitsOffset) <= word(goNamesOffset) {
		return nil
	}
	return within(table, word(goNamesOffset), word(goUnitsOffset)-word(goNamesOffset))
}

// textOffset returns where a program's code begins in its file.
func textOffset(file []byte) uint64 {
	if f, err := elf.NewFile(bytes.NewReader(file)); err == nil && f.Section(".text") != nil {
		return f.Section(".text").Offset
	}
	if f, err := macho.NewFile(bytes.NewReader(file)); err == nil && f.Section("__text") != nil {
		return uint64(f.Section("__text").Offset)
	}
	if f, err := pe.NewFile(bytes.NewReader(file)); err == nil && f.Section(".text") != nil {
		return uint64(f.Section(".text").Offset)
	}
	return 0
}
