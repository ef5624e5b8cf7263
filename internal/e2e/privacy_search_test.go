package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// maxDepth limits how many layers a search unpacks. A git object in a tar in a log has five.
const maxDepth = 12

// findings says where each canary was found first.
type findings map[canary]string

// searcher looks for canaries in bytes, and in all that they unpack to.
type searcher struct {
	needles map[canary][][]byte
	known   map[[sha256.Size]byte]findings // of the bytes that were searched without an error
}

func newSearcher() *searcher {
	return &searcher{needles: map[canary][][]byte{}, known: map[[sha256.Size]byte]findings{}}
}

// add makes the searcher look for these bytes, also in hex.
func (s *searcher) add(c canary, needle []byte) {
	s.needles[c] = append(s.needles[c], needle, hex.AppendEncode(nil, needle))
	clear(s.known)
}

// search returns the canaries in p. It returns an error if it cannot look at all of p.
func (s *searcher) search(p part, depth int) (findings, error) {
	if depth > maxDepth {
		return nil, errors.New("it has too many layers")
	}
	sum := sha256.Sum256(p.data)
	if found, ok := s.known[sum]; ok {
		return found, nil
	}
	found := findings{}
	for c, needles := range s.needles {
		for _, needle := range needles {
			if bytes.Contains(p.data, needle) {
				found[c] = ""
			}
		}
	}
	parts, err := unpack(p)
	for _, in := range parts {
		inside, failed := s.search(in, depth+1)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", in.name, failed))
		}
		found.merge(" > "+in.name, inside)
	}
	if err == nil && !p.guessed {
		s.known[sum] = found
	}
	return found, err
}

func (f findings) merge(place string, inside findings) {
	for c, where := range inside {
		if _, ok := f[c]; !ok {
			f[c] = place + where
		}
	}
}

// view collects what one reader finds. Its methods fail the test if they cannot look at something.
type view struct {
	t        *testing.T
	searcher *searcher
	found    findings
}

func (v *view) read(place string, data []byte) {
	v.t.Helper()
	found, err := v.searcher.search(part{data: data}, 0)
	if err != nil {
		v.t.Errorf("cannot search %s: %v", place, err)
	}
	v.found.merge(place, found)
}

// readEntry searches a file's name, and its content or target.
func (v *view) readEntry(name string, kind fs.FileMode) {
	v.t.Helper()
	v.read("the name of "+name, []byte(filepath.Base(name)))
	var content []byte
	var err error
	switch {
	case kind.IsRegular() && filepath.Ext(name) == ".sst":
		v.t.Errorf("cannot search %s: a table of the store's engine is compressed", name)
	case kind.IsRegular():
		content, err = os.ReadFile(name)
	case kind&fs.ModeSymlink != 0:
		var target string
		target, err = os.Readlink(name)
		content = []byte(target)
	}
	check(v.t, unlessRemoved(err))
	v.read(name, content)
}

// unlessRemoved excuses a temporary file that a running node has removed since its directory was listed.
func unlessRemoved(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (v *view) readTree(dir string) {
	v.t.Helper()
	walk(v.t, dir, v.readEntry)
}

// walk visits dir and all below it.
func walk(t *testing.T, dir string, visit func(name string, kind fs.FileMode)) {
	t.Helper()
	check(t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil {
			visit(name, e.Type())
		} else if name != dir {
			return unlessRemoved(err)
		}
		return err
	}))
}
