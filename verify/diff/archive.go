package diff

import (
	"debug/elf"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// archive is any file that consists of named parts (members). That includes real archives, compressed files with a
// single content, and ELF files with their sections.
type archive struct {
	kind    string  // of members, for Difference.Kind
	fields  []field // of the archive itself
	members []member
	// unordered says that the members' order is not compared, because the format determines it.
	unordered bool
	// equalMeans and equalNote are the cause to report if two archives differ, but all their
	// members and fields are equal.
	equalMeans Cause
	equalNote  string
	broken     string // where and why the list of members ends too early; "" if it is complete
	closers    []io.Closer
	program    *elf.File // the program whose sections are the members; nil for other archives
}

func (a *archive) close() {
	if a == nil {
		return
	}
	for _, c := range a.closers {
		c.Close() // unlinked files that were only read: an error loses nothing
	}
}

// member is one named part of an archive, such as a file in a tar or a section of an ELF file.
type member struct {
	name   string
	fields func() []field // nil if there are none; made only when needed, because there may be many
	// open returns the member's content, and is nil if the member has none. Content that is not a slice of the archive's
	// own bytes is returned as a *spooled, which the caller must close.
	open func() (Blob, error)
	// packed is the content in its stored, possibly compressed form. It is nil if that form equals the result of open.
	packed Blob
	// stored is the result of open, if that is available without calling open.
	stored Blob
	// layout describes where a program's loader puts the member in memory, or is "" if the member is not loaded. A changed
	// layout also changes the addresses inside other loaded members.
	layout string
	// table is true for a member that contains the offsets, names or digests of other members. The tool that combined the
	// members generates it.
	table bool
	// made is true for a synthetic member. This package creates such members for bytes that belong to no real member, such
	// as padding.
	made bool
	// means is the cause to report if the content differs. It is set only if the file format determines that cause.
	means Cause
	note  string
}

// size returns the content's size if it is known without opening, else -1.
func (m *member) size() int64 {
	if m.stored == nil {
		return -1
	}
	return m.stored.Size()
}

// field is one value in a header.
type field struct {
	name, value string
	// cause is the cause to report if the value differs. If cause is "", the two values are analysed as text. If that finds
	// no cause, the field `otherwise` is reported.
	cause, otherwise Cause
	// derived is true for a value that is computed from other values. A difference in it is reported only if nothing else
	// differs.
	derived bool
	mode    bool   // value is an octal mode
	seconds bool   // value is a time that may be shifted by a time zone
	note    string // what the value is, reported if there is no other note
}

func decimal(n int64) string { return strconv.FormatInt(n, 10) }

// compareArchives adds to d the differences between two archives' fields, lists and members.
func (s *session) compareArchives(d *Difference, x, y *archive, spans *spans, depth int) error {
	var fs, derived findings
	s.compareFields(&fs, &derived, "", x.fields, y.fields)
	pairs, onlyA, onlyB, order := matchMembers(x, y)
	repacked, onlyA, onlyB := matchRepacked(x, y, onlyA, onlyB)
	hashed, onlyA, onlyB, err := s.matchDigests(x, y, onlyA, onlyB)
	if err != nil {
		return err
	}
	pairs = slices.Concat(pairs, repacked, hashed)
	if order != nil && !x.unordered {
		fs.add(*order)
	}
	for _, p := range pairs {
		if len(d.Members) >= maxChildren {
			other, err := s.membersDiffer(&x.members[p.a], &y.members[p.b])
			if err != nil {
				return err
			}
			if other {
				d.Omitted++
			}
			continue
		}
		m, late, err := s.compareMembers(&x.members[p.a], &y.members[p.b], x.kind, depth)
		if err != nil {
			return err
		}
		derived = append(derived, late...)
		if m != nil {
			d.addMember(m)
		}
	}
	for _, side := range []struct {
		list []int
		of   *archive
		note string
	}{{onlyA, x, "only the first side has it"}, {onlyB, y, "only the second side has it"}} {
		for _, i := range side.list {
			if side.of.members[i].made {
				continue // the other side's list ended before this member
			}
			m := &Difference{Name: side.of.members[i].name, Kind: side.of.kind, SizeA: -1, SizeB: -1, Findings: []Finding{{Cause: Content, Note: side.note}}}
			if stored := side.of.members[i].stored; stored != nil {
				if err := s.refs.addOneSided(s, stored); err != nil {
					return err
				}
			}
			n := side.of.members[i].size()
			if side.of == x {
				m.SizeA = n
			} else {
				m.SizeB = n
			}
			if c := side.of.members[i].means; c != "" {
				m.Findings[0].Cause, m.Findings[0].Note = c, side.note+"; "+side.of.members[i].note
			}
			d.addMember(m)
		}
	}
	s.refs.grow(d)
	d.addBroken(&fs, x.broken, y.broken)
	d.Findings = append(d.Findings, fs...)
	if len(d.Findings) == 0 && len(d.Members) == 0 {
		if len(derived) > maxEvidence {
			derived = derived[:maxEvidence]
		}
		d.Findings = append(d.Findings, derived...)
	}
	if len(d.Findings) == 0 && len(d.Members) == 0 && x.equalMeans != "" {
		d.Findings = append(d.Findings, spans.repacked(Finding{Cause: x.equalMeans, Note: x.equalNote}))
	}
	shown, err := s.compareProgramTables(d, x, y)
	if err != nil {
		return err
	}
	markFollowers(d, x, y, pairs, shown)
	d.judgeBuildID(x, y)
	return nil
}

// addBroken records that an archive's list of members is truncated. x and y say where each side breaks off, and are
// empty for an intact side. If only one side is broken, that counts as a difference.
func (d *Difference) addBroken(fs *findings, x, y string) {
	switch {
	case x == "" && y == "":
	case x != "" && y != "":
		d.Notes = append(d.Notes, "first side: not looked inside "+x, "second side: not looked inside "+y)
	default:
		side := "first"
		if x == "" {
			side = "second"
		}
		fs.add(Finding{Cause: Forged, Note: fmt.Sprintf("the %s side cannot be read %s", side, x+y)})
	}
}

func (d *Difference) addMember(m *Difference) {
	if len(d.Members) >= maxChildren {
		d.Omitted++
		return
	}
	d.Members = append(d.Members, m)
}

// known reports whether a cause was found for d or for any difference nested in d.
func (d *Difference) known() bool {
	if findings(d.Findings).known() {
		return true
	}
	for _, m := range d.Members {
		if m.known() {
			return true
		}
	}
	return false
}

// markFollowers marks the members that have no cause of their own, and may differ only as a consequence of other
// differences. For example, tables contain the offsets of other members, and code and data change if a section moves or
// grows.
//
// Only tables that are not loaded at run time get MayFollow. Loaded members stay unexplained, because nothing shows
// that their change is harmless. A member that was parsed on both sides and really differs stays unexplained too.
func markFollowers(d *Difference, x, y *archive, pairs []pair, read map[string]sectionResult) {
	if !d.known() {
		return
	}
	of, moved := make(map[string]*member), false
	for _, p := range pairs {
		m := &x.members[p.a]
		if old := of[m.name]; old == nil || old.layout == "" {
			of[m.name] = m
		}
		moved = moved || m.layout != y.members[p.b].layout
	}
	for _, d := range d.Members {
		m := of[d.Name]
		seen, ok := read[d.Name]
		switch {
		case ok && seen.note != "":
			d.markFollows(seen)
		case m == nil || m.made || d.known():
		case m.table && m.layout == "" && !ok:
			d.MayFollow = true
			d.Notes = append(d.Notes, "may follow from the differences beside it")
		case m.table || moved && m.layout != "":
			d.Notes = append(d.Notes, "may follow from the differences beside it, but perhaps not completely")
		}
	}
}

// markFollows marks d as a mere consequence of different build paths, and drops the findings that this explains. Other
// findings in the bytes around such a path are coincidences. Different paths also change the order in which a linker
// writes strings.
func (d *Difference) markFollows(by sectionResult) {
	path := slices.ContainsFunc(d.Findings, func(f Finding) bool { return f.Cause == BuildPath })
	d.Findings = slices.DeleteFunc(d.Findings, func(f Finding) bool {
		return !f.known() || path && f.Cause != BuildPath || by.paths && f.Cause == Ordering
	})
	d.Follows = true
	d.Notes = append(d.Notes, by.note)
}
