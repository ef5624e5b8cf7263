package diff

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"
)

// Trees compares two trees path by path. The report calls them nameA and nameB. An error means
// that a tree could not be read, or that ctx ended.
func Trees(ctx context.Context, nameA, nameB string, a, b Tree, o Options) (*Report, error) {
	x, err := a.Entries(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the first side: %w", err)
	}
	y, err := b.Entries(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the second side: %w", err)
	}
	if len(o.Around) == 0 {
		o.Around = []time.Time{time.Now()}
	}
	r := &Report{A: nameA, B: nameB}
	x, y = r.dropUnlisted(x, y)
	w := &treeWalk{report: r, a: a, b: b, o: o, refs: newReferences()}
	w.refs.several = len(x) > 1 || len(y) > 1
	if err := w.pairRenamed(ctx, x, y); err != nil {
		return nil, err
	}
	for i, j := 0, 0; i < len(x) || j < len(y); {
		switch {
		case j == len(y) || i < len(x) && x[i].Path < y[j].Path:
			if other := w.renamed[x[i].Path]; other == nil {
				w.add(oneSided(&x[i], "only the first side has it", true))
				if err := w.recordOneSided(ctx, w.a, &x[i]); err != nil {
					return nil, err
				}
			} else if err := w.entry(ctx, &x[i], other); err != nil {
				return nil, err
			}
			i++
		case i == len(x) || y[j].Path < x[i].Path:
			if !w.taken[y[j].Path] {
				w.add(oneSided(&y[j], "only the second side has it", false))
				if err := w.recordOneSided(ctx, w.b, &y[j]); err != nil {
					return nil, err
				}
			}
			j++
		default:
			if err := w.entry(ctx, &x[i], &y[j]); err != nil {
				return nil, err
			}
			i++
			j++
		}
	}
	if err := w.session(ctx).recheckListings(); err != nil {
		return nil, err
	}
	r.finish()
	slices.Sort(r.Unreadable)
	return r, w.askDiffoscope(ctx)
}

// dropUnlisted removes from both lists the entries below any directory that one side cannot list, because they would
// appear to be missing on that side. It adds such directories to r.Unreadable.
func (r *Report) dropUnlisted(x, y []Entry) ([]Entry, []Entry) {
	closed := map[string]bool{}
	for _, e := range slices.Concat(x, y) {
		if e.Unlisted && !closed[e.Path] {
			closed[e.Path] = true
			r.Unreadable = append(r.Unreadable, e.Path+"/")
		}
	}
	if len(closed) == 0 {
		return x, y
	}
	below := func(e Entry) bool {
		for dir := path.Dir(e.Path); dir != "."; dir = path.Dir(dir) {
			if closed[dir] {
				return true
			}
		}
		return false
	}
	return slices.DeleteFunc(slices.Clone(x), below), slices.DeleteFunc(slices.Clone(y), below)
}

// unreadable handles two files of which at least one may not be read. It adds the path to Report.Unreadable, and
// returns a Difference only if the sizes differ.
func (w *treeWalk) unreadable(x, y *Entry) *Difference {
	w.report.Unreadable = append(w.report.Unreadable, x.Path)
	if x.Size == y.Size {
		return nil
	}
	return &Difference{Name: x.Path, Kind: "file", SizeA: x.Size, SizeB: y.Size, Findings: []Finding{{Cause: Unknown, Note: "you may not read it on both sides"}}}
}

// recordOneSided records the digests of a file that only one tree has. It never fetches a file from a store for this purpose.
func (w *treeWalk) recordOneSided(ctx context.Context, of Tree, e *Entry) error {
	if e.Kind != File || e.Digest != "" {
		sum, err := hex.DecodeString(e.Digest)
		if err == nil && len(w.refs.lone) < maxReferences {
			w.refs.lone[string(sum)] = true
		}
		return nil
	}
	b, err := of.Open(ctx, e)
	if err != nil {
		return ctx.Err() // the digest is optional
	}
	return errors.Join(w.refs.addOneSided(w.session(ctx), b), b.Close())
}

// treeWalk is the state of a comparison of two trees.
type treeWalk struct {
	report *Report
	a, b   Tree
	o      Options
	files  []otherFile // files with different content
	refs   *references
	// renamed maps a path in the first tree to the corresponding file of the second tree, for files whose names contain
	// digests. taken is the set of these files' paths in the second tree.
	renamed map[string]*Entry
	taken   map[string]bool
}

// otherFile is a pair of files whose contents differ.
type otherFile struct {
	sides [2]*Entry
	d     *Difference
}

func (w *treeWalk) session(ctx context.Context) *session {
	s := newSession(ctx, w.o)
	s.refs = w.refs
	return s
}

func (w *treeWalk) full() bool { return len(w.report.Differences) >= maxPaths }

func (w *treeWalk) add(d *Difference) {
	if w.full() {
		w.report.Omitted++
		return
	}
	w.report.Differences = append(w.report.Differences, d)
}

func oneSided(e *Entry, note string, first bool) *Difference {
	d := &Difference{Name: e.Path, Kind: e.Kind.String(), SizeA: -1, SizeB: -1, Findings: []Finding{{Cause: Content, Note: note}}}
	if e.Kind == File && first {
		d.SizeA = e.Size
	} else if e.Kind == File {
		d.SizeB = e.Size
	}
	return d
}

// entry compares the entries at one path.
func (w *treeWalk) entry(ctx context.Context, x, y *Entry) error {
	if x.Kind != y.Kind {
		w.add(&Difference{Name: x.Path, Kind: "path", SizeA: -1, SizeB: -1,
			Findings: []Finding{{Cause: Unknown, Where: "type", A: x.Kind.String(), B: y.Kind.String()}}})
		return nil
	}
	var fs findings
	switch {
	case x.Mode >= 0 && y.Mode >= 0 && !w.o.ResultModes:
		if x.Mode != y.Mode {
			fs.add(modeFinding(x.Mode, y.Mode))
		}
	case x.Executable != y.Executable && !x.Streamed && !y.Streamed:
		fs.add(Finding{Cause: Permission, Where: "mode", A: executable(x.Executable), B: executable(y.Executable)})
	}
	s := w.session(ctx)
	if x.Target != y.Target {
		s.judge(&fs, linkTarget, x.Target, y.Target)
	}
	d, err := w.content(ctx, s, x, y)
	if err != nil {
		return fmt.Errorf("comparing %s: %w", Quote(x.Path), err)
	}
	if d == nil && (len(fs) > 0 || x.Path != y.Path) {
		d = &Difference{Name: x.Path, Kind: x.Kind.String(), SizeA: -1, SizeB: -1, MayFollow: len(fs) == 0}
	}
	if d != nil {
		if x.Path != y.Path && !w.full() {
			d.Notes = append(d.Notes, calledOtherwise(y.Path))
			w.refs.addRenamed(x.Path, y.Path)
		}
		d.Findings = append(fs, d.Findings...)
		w.add(d)
	}
	return nil
}

// content compares two files. It returns nil if they are equal, or not files.
func (w *treeWalk) content(ctx context.Context, s *session, x, y *Entry) (d *Difference, err error) {
	if x.Kind != File || x.Digest != "" && x.Digest == y.Digest && x.Size == y.Size {
		return nil, nil
	}
	if w.full() && x.Digest != "" && y.Digest != "" {
		return &Difference{}, nil // counted, not read
	}
	a, err := w.a.Open(ctx, x)
	if errors.Is(err, fs.ErrPermission) {
		return w.unreadable(x, y), nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	b, err := w.b.Open(ctx, y)
	if errors.Is(err, fs.ErrPermission) {
		return w.unreadable(x, y), nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if w.full() { // counted, not explained
		spans, err := s.compareBytes(a, b)
		if spans == nil || err != nil {
			return nil, err
		}
		return &Difference{}, nil
	}
	for _, e := range []*Entry{x, y} {
		if !e.Mtime.IsZero() {
			s.around = append(s.around, e.Mtime.Unix())
		}
	}
	if d, err = s.compare(x.Path, "file", a, b, 0); d != nil {
		w.files = append(w.files, otherFile{[2]*Entry{x, y}, d})
	}
	return d, err
}

// modeFinding returns the finding for two different file modes, with a note on whether different umasks explain them.
func modeFinding(x, y int) Finding {
	f := Finding{Cause: Permission, Where: "mode", A: fmt.Sprintf("%04o", x), B: fmt.Sprintf("%04o", y)}
	f.Note = umaskNote(f.A, f.B)
	if (x^y)&^0o777 != 0 {
		f.Note = "setuid, setgid or sticky differ, which no umask explains"
	}
	return f
}

func executable(x bool) string {
	if x {
		return "executable"
	}
	return "not executable"
}
