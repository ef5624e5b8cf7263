package webui

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/display/words"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// fileEntry is a file, a directory or a link among a build's inputs or outputs.
type fileEntry struct {
	Path   string
	Dir    bool
	Target string // of a link
	Digest cas.Digest
}

// Name returns the entry's path in a form that is safe to show.
func (e fileEntry) Name() string { return visible(e.Path) }

// Size returns the file's size, formatted for people.
func (e fileEntry) Size() string { return words.Size(e.Digest.Size) }

// listing is one page of a directory listing.
type listing struct {
	Address, Path string
	Entries       []fileEntry
	Next, Total   int // Next is 0 on the last page
}

// entryMarkupBytes is the maximum size of the HTML that parts/listing.html writes around one entry.
const entryMarkupBytes = 450

func newListing(id []byte, side, dir string, all []fileEntry, from int) *listing {
	l := &listing{Address: fmt.Sprintf("/build/%x/%s", id, side), Path: dir, Total: len(all)}
	for i, room := from, maxListBytes; i < len(all); i++ {
		// A path is written twice as text, and twice in an address with up to three bytes for one.
		if room -= entryMarkupBytes + 2*htmlBytes(all[i].Name()+all[i].Target) + 6*len(all[i].Path); room < 0 && i > from {
			l.Next = i
			break
		}
		l.Entries = append(l.Entries, all[i])
	}
	return l
}

// A fileFinder returns the entry at a path, and the entries in it if it is a directory.
type fileFinder func(v *visit, b *gavelv1.Build, at string) (fileEntry, []fileEntry, error)

var errNoFile = status.Error(codes.NotFound, "this build has no such file")

func (w *Window) manifestOf(v *visit, b *gavelv1.Build) (*build.Manifest, error) {
	if !b.Delivered {
		return nil, status.Error(codes.NotFound, "this build has delivered no outputs")
	}
	if err := assurancepb.Contradicted(b); err != nil {
		return nil, status.Errorf(codes.NotFound, "this build's outputs are withheld: %v", err)
	}
	return w.Farm.Blobs.Manifest(v.Context(), w.viewerOf(v, b), cas.OfSum([32]byte(b.Manifest), int64(b.ManifestBytes)))
}

func outputEntries(m *build.Manifest) (all []fileEntry) {
	for _, o := range m.Outputs {
		if o.Type != build.OutputDir {
			all = append(all, fileEntry{Path: o.Path, Target: o.Target, Digest: cas.OfSum(o.Digest, int64(o.Size))})
		}
	}
	return all
}

func entriesBelow(m *build.Manifest, dir string) []fileEntry {
	return slices.DeleteFunc(outputEntries(m), func(e fileEntry) bool { return !strings.HasPrefix(e.Path, dir+"/") })
}

func entryAt(all []fileEntry, at string) (fileEntry, error) {
	if i := slices.IndexFunc(all, func(e fileEntry) bool { return e.Path == at && e.Target == "" }); i >= 0 {
		return all[i], nil
	}
	return fileEntry{}, errNoFile
}

func (w *Window) findOutput(v *visit, b *gavelv1.Build, at string) (e fileEntry, _ []fileEntry, _ error) {
	m, err := w.manifestOf(v, b)
	if err != nil {
		return e, nil, err
	}
	if at == "" {
		return fileEntry{Dir: true}, outputEntries(m), nil
	}
	if in := entriesBelow(m, at); len(in) > 0 {
		return fileEntry{Path: at, Dir: true}, in, nil
	}
	e, err = entryAt(outputEntries(m), at)
	return e, nil, err
}

func (w *Window) findInput(v *visit, b *gavelv1.Build, at string) (e fileEntry, in []fileEntry, _ error) {
	a, err := w.actionOf(v, b)
	if err != nil {
		return e, nil, err
	}
	e = fileEntry{Dir: true, Digest: a.InputRoot}
	if in, err = w.readDirectory(v, e); err != nil || at == "" {
		return e, in, err
	}
	for name := range strings.SplitSeq(at, "/") {
		if e, err = entryAt(in, path.Join(e.Path, name)); err != nil {
			return e, nil, err
		}
		if in, err = w.readDirectory(v, e); err != nil {
			return e, nil, err
		}
	}
	return e, in, nil
}

// readDirectory returns the entries of a directory among a build's inputs. It needs no size limit, because the farm
// checked the directory's size when the build was submitted.
func (w *Window) readDirectory(v *visit, dir fileEntry) (in []fileEntry, _ error) {
	if !dir.Dir {
		return nil, nil
	}
	var raw bytes.Buffer
	if err := w.copyBlob(&raw, v, v.Reader.Account, dir.Digest); err != nil {
		return nil, err
	}
	d, err := tree.ParseDirectory(raw.Bytes())
	if err != nil {
		return nil, err
	}
	for _, n := range d.Directories {
		in = append(in, fileEntry{Path: path.Join(dir.Path, n.Name.String()), Dir: true, Digest: n.Digest})
	}
	for _, n := range d.Files {
		in = append(in, fileEntry{Path: path.Join(dir.Path, n.Name.String()), Digest: n.Digest})
	}
	for _, n := range d.Symlinks {
		in = append(in, fileEntry{Path: path.Join(dir.Path, n.Name.String()), Target: n.Target})
	}
	return in, nil
}

func (w *Window) copyBlob(to io.Writer, v *visit, as build.ID, d cas.Digest) error {
	r, err := w.Farm.Blobs.View(as).Open(v.Context(), d)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.Copy(to, r)
	return err
}

// filePage is the data of a page that shows a directory, a text file, or a hex dump of the first bytes of any other
// file.
type filePage struct {
	fileEntry
	Build   []byte
	Side    string
	Listing *listing
	Text    *excerpt
	Partly  bool // Text is of the file's beginning only
	Dump    string
}

// buildFiles returns the handler that serves the files of builds. side is "inputs" or "outputs".
func (w *Window) buildFiles(side string, find fileFinder) func(http.ResponseWriter, *visit) error {
	return func(out http.ResponseWriter, v *visit) error {
		b, err := w.getBuild(v)
		if err != nil {
			return err
		}
		e, in, err := find(v, b, v.FormValue("path"))
		p := &filePage{fileEntry: e, Build: b.Id, Side: side}
		as := v.Reader.Account
		if side == "outputs" { // a team does not share the content of inputs
			as = w.viewerOf(v, b)
		}
		switch {
		case err != nil:
		case e.Dir:
			p.Listing = newListing(b.Id, side, e.Path, in, v.position("from"))
		case v.URL.Query().Has("download"):
			return v.explainUnreadable(b, attach(v.Context(), out, path.Base(e.Name()), func(to io.Writer) error { return w.copyBlob(to, v, as, e.Digest) }))
		default:
			err = w.fillContent(v, as, p)
		}
		if err != nil {
			return v.explainUnreadable(b, err)
		}
		return w.render(out, v, http.StatusOK, &view{Template: "file", Title: cmp.Or(e.Name(), "The "+side), Tab: "Builds", Data: p})
	}
}

// explainUnreadable replaces a "not found" error for a build's blob by an error that tells the user why the blob cannot be
// read. It returns other errors unchanged.
func (v *visit) explainUnreadable(b *gavelv1.Build, err error) error {
	switch {
	case !errors.Is(err, cas.ErrNotFound):
		return err
	case v.Reader.Name == "":
		return status.Error(codes.Unauthenticated, "only the build's requester may read its files.")
	case !v.owns(b):
		return status.Error(codes.PermissionDenied, "only the build's requester may read its files")
	}
	return status.Error(codes.NotFound, "the farm's store no longer has these files")
}

// largeReads is a semaphore that limits how many large files are read for pages at once. Each read keeps a processor
// busy.
var largeReads = make(chan struct{}, maxLargeReads)

func (w *Window) fillContent(v *visit, as build.ID, p *filePage) error {
	if p.Digest.Size > largeFileBytes {
		select {
		case largeReads <- struct{}{}:
			defer func() { <-largeReads }()
		case <-v.Context().Done():
			return status.FromContextError(v.Context().Err()).Err()
		}
	}
	blob, err := w.Farm.Blobs.View(as).Open(v.Context(), p.Digest)
	if err != nil {
		return err
	}
	defer blob.Close()
	r := bufio.NewReader(io.LimitReader(blob, maxViewedBytes))
	head, err := r.Peek(sniffBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if bytes.IndexByte(head, 0) >= 0 {
		p.Dump = hex.Dump(head)
		return nil
	}
	p.Text, p.Partly = &excerpt{Path: p.Path, Query: v.FormValue("q"), from: max(1, v.position("from"))}, p.Digest.Size > maxViewedBytes
	_, err = r.WriteTo(p.Text)
	return err
}
