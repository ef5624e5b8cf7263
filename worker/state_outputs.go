package worker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"gavel/cas"
	"gavel/internal/protocol/saltedhash"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// localResult is a build's result as this worker stores it: its manifest, its side outputs, and the location of their
// contents.
type localResult struct {
	manifest *build.Manifest
	annex    *sideoutputs.Annex // nil if there is none
	times    rowTimes           // nil unless the action is a shift
	small    contents
	dir      string // has the outputs and the spool for what small lacks; empty if it lacks nothing
	log      []byte
	logged   bool // false if the run has no log here, which differs from an empty log
}

// localResult returns the result of a job.
func (p *Product) localResult(j *Job) localResult {
	out := localResult{manifest: p.Manifest, annex: p.Annex, dir: j.Dir}
	if p.small != nil {
		out.small = *p.small
	}
	if p.printed != nil {
		out.log, out.logged = p.printed.Bytes(), true
	}
	if p.shift != nil {
		out.times = p.shift.times
	}
	return out
}

// encodedAnnex returns the encoded list of side outputs, or nil if there is none.
func (p localResult) encodedAnnex() []byte {
	if p.annex == nil {
		return nil
	}
	return wire.Encode(p.annex)
}

// resultBlob is one blob of a result. Its path is that of an output, or empty for a side output.
type resultBlob struct {
	path   string
	digest cas.Digest
}

// blobs lists the distinct non-empty blobs that the manifest and the side outputs refer to.
func (p localResult) blobs() (out []resultBlob) {
	seen := map[cas.Digest]bool{}
	add := func(path string, d cas.Digest) {
		if d.Size > 0 && !seen[d] {
			out, seen[d] = append(out, resultBlob{path, d}), true
		}
	}
	for i := range p.manifest.Outputs {
		o := &p.manifest.Outputs[i]
		add(o.Path, cas.OfSum(o.Digest, int64(o.Size)))
	}
	if p.annex != nil {
		for _, d := range p.annex.Blobs() {
			add("", d)
		}
	}
	return out
}

// open opens one of the result's blobs. It implements saltedhash.Source.
func (p localResult) open(path string, d cas.Digest) (io.ReadCloser, error) {
	switch raw, has := p.small[d]; {
	case has:
		return io.NopCloser(bytes.NewReader(raw)), nil
	case p.dir == "":
		return nil, fmt.Errorf("the kept result is damaged: it lacks the blob %s", d)
	case path == "":
		return spoolIn(p.dir).Open(d)
	}
	return saltedhash.InDir(filepath.Join(p.dir, outputsName))(path, d)
}

// read returns the content of one of the result's blobs.
func (p localResult) read(b resultBlob) ([]byte, error) {
	f, err := p.open(b.path, b.digest)
	if err != nil {
		return nil, fmt.Errorf("reading a result: %w", err)
	}
	raw := make([]byte, b.digest.Size)
	_, err = io.ReadFull(f, raw)
	return raw, errors.Join(err, f.Close())
}

// upload uploads the blobs that the manifest and the annex name.
func (p localResult) upload(ctx context.Context, to cas.Uploader) error {
	var all []cas.Digest
	paths := map[cas.Digest]string{}
	for _, b := range p.blobs() {
		all, paths[b.digest] = append(all, b.digest), b.path
	}
	missing, err := to.Missing(ctx, all)
	if err == nil {
		var blobs []cas.Blob
		for _, d := range missing {
			blobs = append(blobs, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return p.open(paths[d], d) }})
		}
		err = to.Upload(ctx, blobs, func(cas.Digest) {})
	}
	if err != nil {
		return fmt.Errorf("uploading the outputs: %w", err)
	}
	return nil
}

// smallBlobs returns as many of the result's blobs as fit into one RPC (earlyFileBytes). It also reports whether any
// did not fit.
func (p localResult) smallBlobs() (files [][]byte, more bool, err error) {
	room := int64(earlyFileBytes)
	for _, b := range p.blobs() {
		if b.digest.Size > room {
			more = true
			continue
		}
		raw, err := p.read(b)
		if err != nil {
			return nil, false, err
		}
		room, files = room-b.digest.Size, append(files, raw)
	}
	return files, more, nil
}
