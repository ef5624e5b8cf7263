package tree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"gavel/cas"
)

// Upload stores a local directory as a REAPI tree and returns its root. It sends only blobs that
// the store does not have, and changes nothing in the directory. It uploads .git too, unless
// Options.Without has it.
func Upload(ctx context.Context, to cas.Uploader, dir string, o Options) (cas.Digest, Totals, error) {
	entries, err := Scan(ctx, dir, o)
	if err != nil {
		return cas.Digest{}, Totals{}, err
	}
	return UploadScanned(ctx, to, dir, entries, o)
}

// UploadScanned is Upload for entries that Scan(dir) returned, so that the caller can examine them
// first. It refuses files that have changed since.
func UploadScanned(ctx context.Context, to cas.Uploader, dir string, entries []Entry, o Options) (cas.Digest, Totals, error) {
	root, lists, err := Directories(entries)
	if err != nil {
		return cas.Digest{}, Totals{}, fmt.Errorf("%s cannot be uploaded: %w", dir, err)
	}
	if err := upload(ctx, to, dir, entries, lists, o); err != nil {
		return cas.Digest{}, Totals{}, err
	}
	return root, total(entries), nil
}

func total(es []Entry) Totals {
	t := Totals{Entries: int64(len(es))}
	for _, e := range es {
		t.Bytes += e.Digest.Size
	}
	return t
}

// upload sends the files in es and the encoded directories in lists, skipping the blobs that the store already has.
func upload(ctx context.Context, to cas.Uploader, dir string, es []Entry, lists map[cas.Digest][]byte, o Options) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return fmt.Errorf("uploading: %w", err)
	}
	defer root.Close()
	m := &meter{report: o.report}
	byDigest := make(map[cas.Digest]cas.Blob, len(es)+len(lists))
	for d, raw := range lists {
		byDigest[d] = cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) {
			return io.NopCloser(m.watch(d, bytes.NewReader(raw))), nil
		}}
	}
	var p Progress
	for _, e := range es {
		if e.Type != File {
			continue
		}
		p.Files++
		p.Bytes += e.Digest.Size
		byDigest[e.Digest] = cas.Blob{Digest: e.Digest, Open: func() (io.ReadCloser, error) { return reopen(root, o.Instead[e.Path].File, e, m) }}
	}
	p.HashedFiles, p.HashedBytes = p.Files, p.Bytes
	missing, err := to.Missing(ctx, slices.Collect(maps.Keys(byDigest)))
	if err != nil {
		return fmt.Errorf("uploading %s: %w", dir, err)
	}
	send := make([]cas.Blob, 0, len(missing))
	for _, d := range missing {
		send = append(send, byDigest[d])
		p.BlobBytes += d.Size
	}
	p.Blobs = len(send)
	m.start(p)
	if err := to.Upload(ctx, send, m.moved); err != nil {
		return fmt.Errorf("uploading %s: %w", dir, err)
	}
	return nil
}

// reopen opens a scanned file again. Reading it fails if its content has changed.
func reopen(root *os.Root, elsewhere string, e Entry, m *meter) (io.ReadCloser, error) {
	info, err := root.Lstat(e.Path)
	if elsewhere != "" {
		info, err = os.Stat(elsewhere)
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() != e.Digest.Size {
		return nil, changed(e.Path)
	}
	f, err := openFile(root, elsewhere, e.Path, info)
	if err != nil {
		return nil, err
	}
	return &changeDetector{path: e.Path, verified: m.watch(e.Digest, cas.Verify(e.Digest, f)), Closer: f}, nil
}

// changeDetector reads a scanned file, and reports a digest mismatch as ErrChanged.
type changeDetector struct {
	path     string
	verified io.Reader
	io.Closer
}

func (w *changeDetector) Read(p []byte) (int, error) {
	n, err := w.verified.Read(p)
	if errors.Is(err, cas.ErrDigestMismatch) {
		err = changed(w.path)
	}
	return n, err
}
