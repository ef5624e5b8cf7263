package diff

import (
	"debug/elf"
	"fmt"
	"io"
	"slices"
	"strconv"
)

// archive is anything with named parts: an archive, a compressed file with one content, or an ELF
// file with its sections.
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

// member is one named part.
type member struct {
	name   string
	fields func() []field // nil if there are none; made only when needed, because there may be many
	// open returns the content; nil if there is none. Content that is not a part of the archive's
	// own bytes is a *spooled, which the caller must close.
	open func() (Blob, error)
	// packed is the content as it is stored; nil if open returns the same.
	packed Blob
	// stored is what open returns, if it is known without opening.
	stored Blob
	// layout says where a program's loader puts the member; "" if it is not loaded. If a layout
	// changes, other loaded members contain other addresses.
	layout string
	// table marks members with offsets, names and digests of others, written by the tool that
	// combined them.
	table bool
	// made marks members that this package invents for parts which the format has no member for.
	made bool
	// means is the cause of a different content, if the format determines it.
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
	// cause is the cause if the value differs. If it is "", the two values are judged as text, and
	// otherwise is the cause if that shows nothing.
	cause, otherwise Cause
	// derived marks values that follow from others. They are reported only if nothing else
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
	pairs, onlyA, onlyB, order := match(x, y)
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
			other, err := s.another(&x.members[p.a], &y.members[p.b])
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
				if err := s.refs.alone(s, stored); err != nil {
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
	shown, err := s.showFollowers(d, x, y)
	if err != nil {
		return err
	}
	markFollowers(d, x, y, pairs, shown)
	d.judgeBuildID(x, y)
	return nil
}

// addBroken reports where a list of members ends too early. If that is on one side only, it is a
// difference.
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

// known reports whether d or anything in it has a known cause.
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

// markFollowers marks parts without a cause that may differ only because others do: tables contain
// offsets of the rest, and if a section moves or grows, code and data change too. Only tables that
// no program loads are excused. Loaded parts stay unknown, because nothing shows that the change
// is harmless. A part that was read on both sides and is really different stays unknown too.
func markFollowers(d *Difference, x, y *archive, pairs []pair, read map[string]shown) {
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
			d.follow(seen)
		case m == nil || m.made || d.known():
		case m.table && m.layout == "" && !ok:
			d.MayFollow = true
			d.Notes = append(d.Notes, "may follow from the differences beside it")
		case m.table || moved && m.layout != "":
			d.Notes = append(d.Notes, "may follow from the differences beside it, but perhaps not completely")
		}
	}
}

// follow marks d as different only because the build paths differ. Next to such a path, other
// findings in the bytes are coincidences, and paths change the order in which a linker writes
// strings.
func (d *Difference) follow(by shown) {
	path := slices.ContainsFunc(d.Findings, func(f Finding) bool { return f.Cause == BuildPath })
	d.Findings = slices.DeleteFunc(d.Findings, func(f Finding) bool {
		return !f.known() || path && f.Cause != BuildPath || by.paths && f.Cause == Ordering
	})
	d.Follows = true
	d.Notes = append(d.Notes, by.note)
}
