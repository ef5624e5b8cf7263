package diff

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
)

// membersDiffer reports whether two members differ, without looking for a cause. It compares their names, their stored
// content, and the header values that are not derived from other values.
func (s *session) membersDiffer(x, y *member) (bool, error) {
	if x.name != y.name {
		return true, nil
	}
	if x.fields != nil && y.fields != nil {
		var fs, late findings
		s.compareFields(&fs, &late, x.name, x.fields(), y.fields())
		if len(fs) > 0 {
			return true, nil
		}
	}
	if x.open == nil || y.open == nil {
		return false, nil
	}
	a, b := x.packed, y.packed
	if a == nil || b == nil {
		var errA, errB error
		a, errA = s.content(x)
		defer closeBlob(a)
		b, errB = s.content(y)
		defer closeBlob(b)
		if err := s.ctx.Err(); err != nil {
			return false, err
		}
		if errA != nil || errB != nil {
			return (errA == nil) != (errB == nil), nil
		}
	}
	spans, err := s.compareBytes(a, b)
	return spans != nil, err
}

// compareMembers compares the headers and contents of two corresponding members. late contains the findings about
// derived header values, which are reported only if nothing else differs.
func (s *session) compareMembers(x, y *member, kind string, depth int) (d *Difference, late findings, err error) {
	var fs findings
	if x.fields != nil && y.fields != nil {
		s.compareFields(&fs, &late, x.name, x.fields(), y.fields())
	}
	d, err = s.compareContents(x, y, &late, kind, depth)
	if err != nil {
		return nil, nil, err
	}
	if digestsApart(x.name, y.name) {
		if d == nil {
			d = &Difference{Name: x.name, Kind: kind, SizeA: -1, SizeB: -1, MayFollow: len(fs) == 0}
		}
		d.Notes = append(d.Notes, calledOtherwise(y.name))
		s.refs.addRenamed(x.name, y.name)
	} else if x.name != y.name {
		f := Finding{Cause: Unknown, Where: "name", A: quoteValue(x.name), B: quoteValue(y.name)}
		if d != nil && slices.ContainsFunc(d.Findings, func(f Finding) bool { return f.Cause == Compression }) {
			f.Cause = Compression // the compression differs, not only the name
		}
		fs.add(f)
	}
	if d == nil {
		if len(fs) == 0 {
			return nil, late, nil
		}
		d = &Difference{Name: x.name, Kind: kind, SizeA: -1, SizeB: -1}
	}
	d.Findings = append(fs, d.Findings...)
	return d, late, nil
}

func (s *session) compareContents(x, y *member, late *findings, kind string, depth int) (d *Difference, err error) {
	if x.open == nil || y.open == nil {
		return nil, nil
	}
	if x.packed != nil && y.packed != nil {
		packed, err := s.compareBytes(x.packed, y.packed)
		if err != nil || packed == nil {
			return nil, err
		}
		defer func() {
			if d == nil && err == nil {
				late.add(packed.repacked(Finding{Cause: Compression, Where: "stored bytes of " + Quote(x.name),
					Note: "the unpacked content is equal: it was packed with another level or tool"}))
			}
		}()
	}
	a, errA := s.content(x)
	defer closeBlob(a)
	b, errB := s.content(y)
	defer closeBlob(b)
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	if errA != nil || errB != nil {
		return s.unreadable(x, y, kind, errA, errB)
	}
	if p, ok := a.(*hidden); ok {
		if q, ok := b.(*hidden); ok {
			if bytes.Equal(p.bytes, q.bytes) {
				return nil, nil // its place does not matter, because padding moves with the members
			}
			if d := compareHidden(x, kind, p, q); d != nil {
				return d, nil
			}
		}
	}
	if x.means != "" && x.means == y.means {
		spans, err := s.compareBytes(a, b)
		if err != nil || spans == nil {
			return nil, err
		}
		return s.differenceByFormat(x, kind, a, b, spans)
	}
	return s.compare(x.name, kind, a, b, depth+1)
}

// repacked adjusts a finding about members whose stored bytes differ although their unpacked content is equal. If only
// one byte differs, the cause becomes Forged, because a different compression level or tool would change more.
func (d *spans) repacked(f Finding) Finding {
	if d.Differing == 1 && d.LengthA == d.LengthB {
		f.Cause, f.Note = Forged, "one stored byte differs, but the unpacked content is equal: forged or corrupted"
	}
	return f
}

// differenceByFormat returns the Difference for a member whose format already determines the cause, such as a build id.
func (s *session) differenceByFormat(x *member, kind string, a, b Blob, spans *spans) (*Difference, error) {
	d := &Difference{Name: x.name, Kind: kind, SizeA: a.Size(), SizeB: b.Size(), Format: "bytes", Range: &spans.Range}
	show := func(of Blob) string {
		raw, err := s.slice(of, max(0, of.Size()-20), 20) // the description is at the end of a note
		if err != nil {
			return ""
		}
		return fmt.Sprintf("%x", raw)
	}
	d.Findings = []Finding{{Cause: x.means, A: show(a), B: show(b), Note: x.note}}
	return d, nil
}

// content opens a member's content. It returns a decoder's panic as an error.
func (s *session) content(m *member) (b Blob, err error) {
	defer recoverDecoder(&err)
	return m.open()
}

func closeBlob(b Blob) {
	if c, ok := b.(io.Closer); ok && c != nil {
		c.Close() // an unlinked file that was only read
	}
}

// unreadable returns the Difference for a member whose content cannot be read on at least one side. If both members
// have stored bytes, the caller must already have found that these bytes differ.
func (s *session) unreadable(x, y *member, kind string, errA, errB error) (*Difference, error) {
	d := &Difference{Name: x.name, Kind: kind, SizeA: -1, SizeB: -1}
	var spans *spans
	if x.packed != nil && y.packed != nil {
		var err error
		if spans, err = s.compareBytes(x.packed, y.packed); err != nil {
			return nil, err
		}
		d.SizeA, d.SizeB, d.Format, d.Range = x.packed.Size(), y.packed.Size(), "compressed bytes", &spans.Range
	}
	if (errA == nil) != (errB == nil) {
		side, broken := "first", errA
		if broken == nil {
			side, broken = "second", errB
		}
		note := fmt.Sprintf("its content does not unpack on the %s side: %s", side, Quote(broken.Error()))
		if errors.Is(broken, errBound) {
			d.Notes = append(d.Notes, "not looked inside: "+note)
			return d, nil
		}
		if spans != nil && spans.Differing == 1 && spans.LengthA == spans.LengthB {
			note = "one byte differs, and " + note
		}
		d.Findings = []Finding{{Cause: Forged, Note: note}}
		return d, nil
	}
	d.Notes = append(d.Notes, "not looked inside: "+Quote(errA.Error()))
	return d, nil
}
