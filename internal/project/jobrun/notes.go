package jobrun

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/hostos"
)

const (
	// keptFor is how long an unused note is kept. Its build has ended long before that.
	keptFor = 7 * 24 * time.Hour
	// tailBytes is how much of a note's end is read. It holds several entries.
	tailBytes = 4 << 10
)

var errNoPlace = errors.New("there is neither a git repository nor a cache directory")

// Notes are the notes about one farm's builds in one checkout.
type Notes struct {
	dirs   []string // a new note goes into the first that can be written
	farm   string   // begins the name of each note
	prefix string   // of the project in its checkout
}

// OpenNotes returns the notes of the checkout that contains the directory top. They are stored in the git directory, which
// is never uploaded to a build. If there is no writable git directory, they are stored in the user's cache.
func OpenNotes(ctx context.Context, top string, cluster [32]byte) *Notes {
	n := &Notes{farm: hex.EncodeToString(cluster[:8]) + "-"}
	home := top
	if out, err := gitcheckout.Git(ctx, top, "rev-parse", "--absolute-git-dir", "--show-prefix").Output(); err == nil {
		home, n.prefix, _ = strings.Cut(string(out), "\n")
		n.dirs = append(n.dirs, filepath.Join(home, "gavel-runs"))
	}
	if cache, err := os.UserCacheDir(); err == nil {
		n.dirs = append(n.dirs, filepath.Join(cache, "gavel", "runs", shortSum(realPath(home))))
	}
	return n
}

// realPath returns dir as an absolute path without symbolic links, as far as it can be resolved.
func realPath(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	return dir
}

func shortSum(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// stem returns the prefix of the file names of a job's notes.
func (n *Notes) stem(job string) string { return n.farm + shortSum(n.prefix+"\x00"+job) + "-" }

// Note is a locked file with a line for each build that one run has submitted for one job. Only the last complete line
// is used.
type Note struct {
	Digest, Build [32]byte // of the order, and the id of its build

	file *os.File
}

// entry is a line of a note.
type entry struct {
	Digest string `json:"digest"`
	Build  string `json:"build"`
}

// New makes an empty note for a job.
func (n *Notes) New(job string) (*Note, error) {
	err := errNoPlace
	for _, dir := range n.dirs {
		var note *Note
		if note, err = create(dir, n.stem(job)+rand.Text()); err == nil {
			return note, nil
		}
	}
	return nil, err
}

func create(dir, name string) (*Note, error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o666)
	if err != nil {
		return nil, err
	}
	note := &Note{file: f}
	if err := hostos.TryLock(f); err != nil { // nobody else locks a new, empty note
		note.Remove()
		return nil, fmt.Errorf("locking %s: %w", f.Name(), err)
	}
	return note, nil
}

// Write adds a build to the note.
func (note *Note) Write(digest, build [32]byte) error {
	note.Digest, note.Build = digest, build
	line, err := json.Marshal(entry{hex.EncodeToString(digest[:]), hex.EncodeToString(build[:])})
	if err != nil {
		return err
	}
	_, err = note.file.Write(append(line, '\n'))
	return err
}

// Leave unlocks the note, for a later run.
func (note *Note) Leave() { note.file.Close() }

// Remove deletes the note. It ignores errors, because a leftover note only names a build that has ended.
func (note *Note) Remove() {
	_ = note.file.Truncate(0) // Windows deletes only a closed file, and another run may lock it meanwhile
	note.file.Close()
	_ = os.Remove(note.file.Name())
}

// Take locks and returns the notes that ended runs have left for a job. The caller must call Leave or Remove on each.
func (n *Notes) Take(job string) []*Note { return n.take(n.stem(job)) }

// TakeAll is like Take, but returns the notes of all jobs in the checkout.
func (n *Notes) TakeAll() []*Note { return n.take(n.farm) }

func (n *Notes) take(stem string) (notes []*Note) {
	for _, dir := range n.dirs {
		files, _ := os.ReadDir(dir) // no run has left a note
		for _, file := range files {
			info, err := file.Info()
			if err != nil || !info.Mode().IsRegular() {
				continue
			}
			old := time.Since(info.ModTime()) > keptFor
			if !old && (info.Size() == 0 || !strings.HasPrefix(file.Name(), stem)) {
				continue
			}
			note := lock(filepath.Join(dir, file.Name()))
			switch {
			case note == nil:
			case old || !note.read():
				note.Remove()
			default:
				notes = append(notes, note)
			}
		}
	}
	return notes
}

// lock opens and locks the note at path. It returns nil if a running process holds the lock, or if the note belongs to
// another user.
func lock(path string) *Note {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|hostos.NoFollow, 0)
	if err != nil {
		return nil
	}
	if hostos.TryLock(f) != nil {
		f.Close()
		return nil
	}
	return &Note{file: f}
}

// read loads the note's last complete entry, and reports whether there is one.
func (note *Note) read() bool {
	info, err := note.file.Stat()
	if err != nil {
		return false
	}
	tail, err := io.ReadAll(io.NewSectionReader(note.file, max(0, info.Size()-tailBytes), tailBytes))
	return err == nil && note.parse(tail)
}

func (note *Note) parse(text []byte) bool {
	for _, line := range slices.Backward(bytes.Split(text, []byte("\n"))) {
		var e entry
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		digest, badDigest := hex.DecodeString(e.Digest)
		build, badBuild := hex.DecodeString(e.Build)
		if badDigest == nil && badBuild == nil && len(digest) == len(note.Digest) && len(build) == len(note.Build) {
			note.Digest, note.Build = [32]byte(digest), [32]byte(build)
			return true
		}
	}
	return false
}
