package tlog

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"

	"gavel/internal/base/machinefault"
)

// Scrub verifies the tiles and entry bundles against the root in memory, from the top level down. It rewrites damaged
// files, and returns their paths.
//
// pace is called with the size of each file, and stops the scrub by returning false. fetch must return a copy of a full
// tile or bundle that passes the given check. If a tile cannot be replaced, the tiles below it are not checked, and the
// error names that tile.
func (l *Log) Scrub(pace func(bytes int64) bool, fetch func(path string, limit int64, check func([]byte) error) ([]byte, error)) (mended []string, err error) {
	s := scrub{log: l, pace: pace, fetch: fetch}
	e, _ := l.sealed()
	for level, hashes := range e.hashes {
		last := lastTile(level, e.size)
		s.checkPartial(last, joinTile(hashes))
		s.checkBelow(last, hashes)
	}
	s.checkPartial(lastTile(entriesLevel, e.size), e.bundle)
	return s.mended, s.err
}

// scrub is one run of Scrub.
type scrub struct {
	log     *Log
	pace    func(int64) bool
	fetch   func(string, int64, func([]byte) error) ([]byte, error)
	mended  []string
	err     error // the first
	stopped bool
}

// checkBelow checks the full tiles whose root hashes are in the verified tile `above`, and recursively all tiles and bundles
// below them.
func (s *scrub) checkBelow(above tile, roots [][32]byte) {
	for i := 0; i < len(roots) && above.level > 0 && !s.stopped; i++ {
		t := tile{above.level - 1, above.n*tileWidth + uint64(i), tileWidth}
		var hashes [][32]byte
		if s.checkFull(t, func(content []byte) (err error) {
			if hashes, err = splitTile(content, tileWidth); err == nil && perfectRoot(hashes) != roots[i] {
				err = ErrProof
			}
			return err
		}) {
			s.checkBelow(t, hashes)
		}
		if t.level == 0 {
			s.checkFull(tile{entriesLevel, t.n, tileWidth}, func(content []byte) error { return checkFullBundle(content, roots[i]) })
		}
	}
}

func checkFullBundle(content []byte, root [32]byte) error {
	entries, err := splitBundle(content, tileWidth)
	if err != nil {
		return err
	}
	hashes := make([][32]byte, len(entries))
	for i, entry := range entries {
		hashes[i] = LeafHash(entry)
	}
	if perfectRoot(hashes) != root {
		return ErrProof
	}
	return nil
}

// checkFull checks a full tile or entry bundle, and replaces it if it is damaged. It reports whether the file is correct
// afterwards.
func (s *scrub) checkFull(t tile, check func([]byte) error) bool {
	content, err := s.read(t)
	if err == nil && check(content) == nil {
		return true
	}
	if machinefault.Is(err) {
		s.fail(t, err)
		return false
	}
	if content, err = s.fetch(t.path(), t.limit(), check); err != nil {
		s.fail(t, err)
		return false
	}
	return s.replace(t, content)
}

// checkPartial checks the last, partial tile of a level and its narrower versions against the content in memory. It rewrites
// damaged files.
func (s *scrub) checkPartial(last tile, content []byte) {
	widths, _ := s.log.list(tile{last.level, last.n, tileWidth}.path() + ".p") // without them the last one is still checked
	for width := last.width; width > 0 && !s.stopped; width-- {
		t := tile{last.level, last.n, width}
		if width < last.width && !slices.Contains(widths, strconv.Itoa(width)) {
			continue
		}
		want, err := t.cut(content, last.width)
		if err != nil {
			s.fail(t, err)
			continue
		}
		if have, err := s.read(t); machinefault.Is(err) {
			s.fail(t, err)
		} else if !bytes.Equal(have, want) {
			s.replace(t, want)
		}
	}
}

func (s *scrub) read(t tile) ([]byte, error) {
	content, err := os.ReadFile(s.log.dir.at(t.path()))
	s.stopped = s.stopped || !s.pace(int64(len(content)))
	return content, err
}

func (s *scrub) replace(t tile, content []byte) bool {
	s.log.writing.Lock()
	defer s.log.writing.Unlock()
	if s.log.dir.wasThinned(t, s.log.published.Size) {
		return true // Publish or Thin has removed it meanwhile
	}
	if err := s.log.dir.write([]stored{{t.path(), content}}); err != nil {
		s.fail(t, err)
		return false
	}
	s.mended = append(s.mended, t.path())
	return true
}

func (s *scrub) fail(t tile, err error) {
	s.err = cmp.Or(s.err, fmt.Errorf("%s: %w", t.path(), err))
}
