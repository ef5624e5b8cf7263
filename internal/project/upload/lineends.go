package upload

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"

	"gavel/cas/tree"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/verify/gitsource"
)

// maxTextBytes limits the size of files that are compared with the commit's text.
const maxTextBytes = 64 << 20

// checkoutDiff lists the files of a checkout whose content differs from the commit.
type checkoutDiff struct {
	instead map[string]tree.Instead // of files that a checkout writes in another way
	paths   []string                // of those
	unlike  []string                // files with another content, however it is written
}

// undoCheckoutFilters finds the files that git converted at checkout, because of .gitattributes or its configuration: CRLF line
// ends, an expanded $Id$, or UTF-16. It writes their committed text to temporary files. It verifies each text against
// the blob id in git's index, instead of relying on git's report.
func (s *selection) undoCheckoutFilters(ctx context.Context, commit string, entries []tree.Entry) (*checkoutDiff, error) {
	w := &checkoutDiff{instead: map[string]tree.Instead{}}
	for _, e := range entries {
		f, _ := s.checkout.Lookup(e.Path)
		id := f.ID
		if e.Type != tree.File || id == "" || e.Digest.Size > maxTextBytes {
			continue
		}
		content, err := farmdir.ReadFile(filepath.Join(s.dir, filepath.FromSlash(e.Path)), maxTextBytes)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		if gitsource.BlobID(commit, content) == id {
			continue
		}
		own := asCommitted(commit, id, content)
		if own == nil {
			w.unlike = append(w.unlike, e.Path)
			continue
		}
		mode := os.FileMode(0o600)
		if e.Executable {
			mode = 0o700
		}
		file := filepath.Join(s.temporary, id+mode.String()[1:4]) // the same content may occur with both modes
		if err := os.WriteFile(file, own, mode); err != nil {
			return nil, err
		}
		w.instead[e.Path] = tree.Instead{File: file}
		w.paths = append(w.paths, e.Path)
	}
	return w, nil
}

// expandedID matches the text to which git expands $Id$ if the attribute ident is set.
var expandedID = lazyregexp.New(`\$Id: [^$\n]*\$`)

// asCommitted undoes the conversions that git applied to a file's content at checkout. It returns nil if no combination
// of conversions gives the content with the blob id `id`.
func asCommitted(commit, id string, content []byte) []byte {
	steps := []func([]byte) []byte{
		userinput.UTF8,
		func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")) },
		func(b []byte) []byte { return expandedID.ReplaceAll(b, []byte("$$Id$$")) },
	}
	for chosen := 1; chosen < 1<<len(steps); chosen++ {
		own := content
		for i, step := range steps {
			if chosen&(1<<i) != 0 {
				own = step(own)
			}
		}
		if gitsource.BlobID(commit, own) == id {
			return own
		}
	}
	return nil
}
