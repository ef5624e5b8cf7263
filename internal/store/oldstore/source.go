package oldstore

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/internal/store/oldstore/migrationprogress"
)

// source is the directory of an old store. Processes of an earlier release may still write to it.
type source struct {
	dir     string
	walks   *migrationprogress.Walks
	journal map[string]oldFile // by their paths below dir
}

// oldFile is a file of an old store.
type oldFile struct {
	path     string
	size     int64
	modified time.Time
	read     func() ([]byte, error) // the error wraps fs.ErrNotExist if the file has gone since
}

// openSource opens an old store and loads its journal. The journal must be read before any other file, because a
// segment is deleted only after its files have been written.
func openSource(dir string, walks *migrationprogress.Walks) (*source, error) {
	s := &source{dir: dir, walks: walks, journal: map[string]oldFile{}}
	segments, err := journalSegments(dir)
	if err != nil {
		return nil, err
	}
	for _, path := range segments {
		info, err := os.Stat(path)
		var raw []byte
		if err == nil {
			raw, err = os.ReadFile(path)
		}
		if ignoreAbsent(err) != nil {
			return nil, err
		}
		for _, r := range parseSegment(raw) {
			s.journal[r.Path] = oldFile{r.Path, int64(len(r.Content)), info.ModTime(), func() ([]byte, error) { return r.Content, nil }}
		}
	}
	return s, nil
}

// files calls visit for each file in the store's subdirectory `below`, with a path relative to that subdirectory. If
// the journal has a file, visit gets the journal's content, because a power cut may have damaged or removed the file
// itself. files skips the files that an earlier run has migrated. flush must store all files that were visited so far.
func (s *source) files(ctx context.Context, below string, flush func() error, visit func(oldFile) error) error {
	walk, err := s.walks.Begin(below)
	if err != nil {
		return err
	}
	journaled := map[string]oldFile{}
	for path, f := range s.journal {
		if inner, ok := strings.CutPrefix(path, below+"/"); ok {
			f.path = inner
			journaled[inner] = f
		}
	}
	root := filepath.Join(s.dir, below) + "/" // the slash follows a link to another disk
	err = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		inner := strings.TrimPrefix(path, root)
		switch passed := inner != "" && walk.Passed(inner); {
		case err != nil || ctx.Err() != nil:
			return errors.Join(ignoreAbsent(err), ctx.Err())
		case passed && e.IsDir():
			return fs.SkipDir
		case passed || e.IsDir():
			return nil
		}
		if err := walk.Reach(inner, flush); err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return ignoreAbsent(err)
		}
		f := oldFile{inner, info.Size(), info.ModTime(), func() ([]byte, error) { return os.ReadFile(path) }}
		if right, ok := journaled[f.path]; ok {
			f.size, f.read = right.size, right.read
			delete(journaled, f.path)
		}
		return visit(f)
	})
	for _, path := range slices.Sorted(maps.Keys(journaled)) {
		if err == nil {
			err = visit(journaled[path])
		}
	}
	return err
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
