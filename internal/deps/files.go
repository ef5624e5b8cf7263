package deps

import (
	"context"
	"encoding/hex"
	"path"

	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/base/packagelocks"
	"gavel/internal/deps/fetch"
	"gavel/verify/attest"
)

// File is a file that a build needs and that no lock file names.
type File struct {
	URL string
	Sum fetch.Sum // a SHA-256
	// Path is the file's path in the directory to build.
	Path string
}

// Here is a File that has been downloaded to this machine.
type Here struct {
	Path    string // its place in the directory to build
	Local   string
	Digest  cas.Digest
	Package attest.Dependency
}

// ParseFile parses "URL=sha256:HEX" or "URL=sha256:HEX=PATH". Without PATH, the file gets the last element of the URL's
// path as its name.
func ParseFile(text string) (File, error) {
	d, err := packagelocks.ParseDownload(text)
	if err != nil {
		return File{}, refusal.Malformed("--fetch %.300s: %v. Want URL=sha256:HEX or URL=sha256:HEX=PATH", fetch.Shown(text), err)
	}
	sum, err := fetch.ParseHex(fetch.SHA256, hex.EncodeToString(d.SHA256[:]))
	return File{URL: d.URL, Sum: sum, Path: d.Path}, err
}

// Files downloads the listed files into the local cache, and verifies their hashes.
func Files(ctx context.Context, web *fetch.Client, list []File, o Observer) ([]Here, error) {
	wanted := make([]*fetch.File, len(list))
	for i, f := range list {
		wanted[i] = &fetch.File{
			Package: fetch.Generic(path.Base(f.Path), f.URL, f.Sum), Label: f.Path, Name: path.Base(f.Path), Lock: "--fetch", Sums: []fetch.Sum{f.Sum},
			From: []fetch.Source{fetch.SourceAt(f.URL)}, Place: f.Path,
		}
	}
	got, err := web.Fetch(ctx, wanted, o.Moving)
	if err == nil {
		for _, g := range got {
			web.Recheck(g.Digest)
		}
		got, err = web.Fetch(ctx, wanted, o.Moving) // a file that was damaged in the cache is gone now
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, refusal.Unsubmitted(err)
	}
	out := make([]Here, len(got))
	for i, g := range got {
		out[i] = Here{Path: g.Place, Local: g.Path, Digest: g.Digest, Package: attest.Dependency{
			URL: g.Package, Digest: attest.Digest{SHA256: g.Digest.Sum(), SizeBytes: g.Digest.Size},
		}}
	}
	return out, nil
}
