package diff

import (
	"bytes"
	"debug/elf"
	"slices"
)

// judgeBuildID annotates the differences between two programs, based on their build ids. If the ids differ and
// something else does too, the different ids are marked as a consequence. If the ids are equal but the code differs, it
// notes that the program was changed after linking, because the id is a digest of the linker's output.
func (d *Difference) judgeBuildID(x, y *archive) {
	if x.program == nil || y.program == nil {
		return
	}
	isID := func(m *Difference) bool {
		return len(m.Findings) > 0 && !slices.ContainsFunc(m.Findings, func(f Finding) bool { return f.Cause != BuildID })
	}
	beside := len(d.Findings) > 0 || slices.ContainsFunc(d.Members, func(m *Difference) bool { return !isID(m) })
	vouches := sameBuildID(x.program, y.program)
	for _, m := range d.Members {
		switch {
		case !beside && isID(m):
			m.Notes = append(m.Notes, "everything else in the program is equal: the difference may be in debugging information that was removed")
		case isID(m):
			m.MayFollow = true
			m.Notes = append(m.Notes, "it follows from what differs beside it")
		case vouches && m.SizeA == m.SizeB && isCode(x.program, m.Name):
			for i := range m.Findings {
				if f := &m.Findings[i]; f.Cause == Unknown {
					f.Note = joined(f.Note, "the program was changed after it was linked: its build id is the same, but the linker computes that from its output, unless it is given a fixed one")
				}
			}
		}
	}
}

func joined(a, b string) string {
	if a == "" {
		return b
	}
	return a + "; " + b
}

func isCode(f *elf.File, name string) bool {
	s := f.Section(name)
	return s != nil && s.Flags&elf.SHF_EXECINSTR != 0
}

// sameBuildID reports whether both programs have the same build id of the linkers' default kind, which is a SHA-1 of
// the linker's output. Go's build ids do not count, because they are computed from the inputs.
func sameBuildID(x, y *elf.File) bool {
	const noteBytes = 16 + 20
	var ids [2][]byte
	for i, f := range []*elf.File{x, y} {
		s := f.Section(".note.gnu.build-id")
		if s == nil || s.Size != noteBytes || f.Section(".note.go.buildid") != nil {
			return false
		}
		var err error
		if ids[i], err = s.Data(); err != nil {
			return false
		}
	}
	return bytes.Equal(ids[0], ids[1])
}
