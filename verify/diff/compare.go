package diff

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"
)

// Options are optional settings of a comparison. The zero value is a good default.
type Options struct {
	// Around lists times at which the compared files may have been built. Four or eight bytes are interpreted as a Unix
	// time only if that time is near one of these times. If Around is empty, the current time is used.
	Around []time.Time
	// HostNames and Users list machine and user names that may occur in the compared files, such as this machine's name. A
	// differing word that is in these lists is reported as a host name or a user name.
	HostNames, Users []string
	// ResultModes compares only the executable bit of files, and ignores the rest of their mode. A farm's build results
	// record only that bit.
	ResultModes bool
	// Diffoscope also runs the program diffoscope, and attaches its output to the report. diffoscope must then be
	// installed.
	Diffoscope bool
	// DiffoscopeForRest runs diffoscope, if it is installed, on the differing files that have an unsupported format and no
	// known cause.
	DiffoscopeForRest bool
	// MaxDecompressedBytes lowers the limit for the total of decompressed content.
	MaxDecompressedBytes int64
}

// Files compares two files, which the report calls nameA and nameB. It returns nil if they are
// equal. An error means that a file could not be read, or that ctx ended.
func Files(ctx context.Context, nameA, nameB string, a, b Blob, o Options) (*Difference, error) {
	if len(o.Around) == 0 {
		o.Around = []time.Time{time.Now()}
	}
	s := newSession(ctx, o)
	d, err := s.compare(nameA, "file", a, b, 0)
	if err == nil {
		err = s.recheckListings()
	}
	if err != nil {
		return nil, err
	}
	if d != nil && nameA != nameB {
		d.Notes = append(d.Notes, "compared with "+Quote(nameB))
	}
	return d, nil
}

// compare explains how two blobs differ. It returns nil if they are equal.
func (s *session) compare(name, kind string, a, b Blob, depth int) (*Difference, error) {
	spans, err := s.compareBytes(a, b)
	if err != nil || spans == nil {
		return nil, err
	}
	d := &Difference{Name: name, Kind: kind, SizeA: a.Size(), SizeB: b.Size()}
	if kind != sectionKind && kind != chunkKind && kind != partKind && (depth > 0 || s.refs.several) {
		if err := s.refs.addPair(s, a, b); err != nil {
			return nil, err
		}
	}
	if err := s.explain(d, a, b, spans, depth); err != nil {
		return nil, err
	}
	return d, nil
}

// explain compares the parts of two different blobs, or their bytes if they have no parts.
func (s *session) explain(d *Difference, a, b Blob, spans *spans, depth int) error {
	fa, err := s.detect(a)
	if err != nil {
		return err
	}
	fb, err := s.detect(b)
	if err != nil {
		return err
	}
	switch {
	case fa == nil && fb == nil:
	case fa != fb && (fa == nil || fb == nil || !fa.packs || !fb.packs):
		d.Notes = append(d.Notes, fmt.Sprintf("not looked inside: one side is %s, the other %s", formatName(fa), formatName(fb)))
	case depth >= maxDepth:
		d.Notes = append(d.Notes, fmt.Sprintf("not looked inside: it is %s at depth %d, and %d is the limit", fa.name, depth, maxDepth))
	default:
		if done, err := s.compareInside(d, fa, fb, a, b, spans, depth); err != nil || done {
			return err
		}
	}
	return s.compareRaw(d, a, b, spans)
}

// compareInside compares two archives member by member. done is false if the archives cannot be read, or if the difference
// lies outside all members.
func (s *session) compareInside(d *Difference, fa, fb *format, a, b Blob, spans *spans, depth int) (done bool, err error) {
	x, errA := s.open(fa, a)
	y, errB := s.open(fb, b)
	defer x.close()
	defer y.close()
	if err := s.ctx.Err(); err != nil {
		return false, err
	}
	var fs findings
	switch {
	case errA != nil && errB != nil:
		d.Notes = append(d.Notes, fmt.Sprintf("not looked inside: neither side reads as %s: %s", fa.name, Quote(errA.Error())))
		return false, nil
	case errA != nil || errB != nil:
		side, f, broken := "first", fa, errA
		if broken == nil {
			side, f, broken = "second", fb, errB
		}
		note := fmt.Sprintf("the %s side does not read as %s: %s", side, f.name, Quote(broken.Error()))
		if errors.Is(broken, errBound) {
			d.Notes = append(d.Notes, "not looked inside: "+note)
			return false, nil
		}
		d.Format = f.name
		fs.add(Finding{Cause: Forged, Note: note})
		d.Findings = fs
		return false, nil
	}
	d.Format = fa.name
	if fa != fb {
		d.Format += " / " + fb.name
		d.Findings = append(d.Findings, Finding{Cause: Compression, Where: "format", A: fa.name, B: fb.name})
		x.fields, y.fields = nil, nil // the formats differ
	}
	if err := s.compareArchives(d, x, y, spans, depth); err != nil {
		return false, err
	}
	return len(d.Findings) > 0 || len(d.Members) > 0, nil
}

// open reads an archive's list of members. It returns a decoder's panic as an error, because many decoders expect
// well-formed input.
func (s *session) open(f *format, b Blob) (out *archive, err error) {
	defer recoverDecoder(&err)
	return f.read(s, b)
}

// recoverDecoder recovers from a decoder's panic, and stores it in *err. It must be called with defer.
func recoverDecoder(err *error) {
	switch r := recover().(type) {
	case nil:
	case runtime.Error:
		*err = fmt.Errorf("the decoder failed: %v", r)
	case error:
		*err = fmt.Errorf("the decoder failed: %w", r)
	default:
		*err = fmt.Errorf("the decoder failed: %v", r)
	}
}
