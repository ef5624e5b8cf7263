package rootfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"gavel/internal/base/hostos"
	"gavel/sandbox"
)

// Store is the directory with the unpacked images of one worker. Each image is in a
// directory that is named after the 64 hex digits of its config's digest, as in
// Config.ImageDir of sandbox/native. A Store is safe for concurrent use. Only one process
// at a time can open it.
//
// Beside each directory is a record of the image's size. It is written before the
// directory, and its modification time is the image's last use. If a directory has no
// record, a person put it there. Its image is listed and can be used, but is never counted
// or removed.
type Store struct {
	dir      string
	maxBytes int64
	opts     Options
	lock     *os.File

	mu       sync.Mutex
	images   map[string]*storedImage  // by the names of their directories
	taking   map[string]chan struct{} // by image; closed when the current unpacking ends
	reserved int64                    // how much the current unpackings may need
	uses     int64                    // number of uses so far, which orders them
}

// storedImage is the state of one unpacked image in a Store. The Store's mu guards it.
type storedImage struct {
	bytes   int64
	lastUse int64 // value of Store.uses at the last use
	users   int
	foreign bool // a person put it there
}

// OpenStore opens the store of unpacked images in dir, and creates it if necessary. maxBytes limits the disk space of
// the images; 0 means no limit. Other users cannot enter the directory.
//
// OpenStore removes incomplete images. It also removes images whose files have other owners than opts asks for, and
// images that a release with other rules for reading layers has unpacked.
func OpenStore(dir string, maxBytes int64, opts Options) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the image directory: %w", err)
	}
	if err := os.Chmod(dir, 0o700); err != nil { // images contain set-user programs
		return nil, fmt.Errorf("making the image directory private: %w", err)
	}
	lock, err := hostos.LockFile(filepath.Join(dir, ".lock"), 0o600, 0)
	if errors.Is(err, hostos.ErrLocked) {
		return nil, fmt.Errorf("the image directory %s is in use; give each worker its own directory", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("locking the image directory: %w", err)
	}
	s := &Store{dir: dir, maxBytes: maxBytes, opts: opts, lock: lock, images: map[string]*storedImage{}, taking: map[string]chan struct{}{}}
	if err := s.load(); err != nil {
		lock.Close()
		return nil, fmt.Errorf("opening the image directory %s: %w", dir, err)
	}
	return s, nil
}

// load reads the state of the store from its directory.
func (s *Store) load() error {
	if err := Sweep(s.dir); err != nil {
		return err
	}
	records, err := s.readRecords()
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() && isName(e.Name()) {
			s.images[e.Name()] = &storedImage{foreign: true}
		}
	}
	for _, r := range records { // the least recently used comes first
		held := s.images[r.name]
		if held == nil { // a crash happened after the record was written and before the directory got its name
			if err := os.Remove(s.recordPath(r.name)); err != nil {
				return err
			}
			continue
		}
		if r.Owners != ownersOf(s.opts) || r.Rules != rules {
			st, err := s.evict(r.name)
			if err != nil {
				return err
			}
			if err := st.discard(); err != nil {
				return err
			}
			continue
		}
		s.uses++
		*held = storedImage{bytes: r.Bytes, lastUse: s.uses}
	}
	doomed, err := s.makeRoom(0)
	return errors.Join(err, discardAll(doomed))
}

// isName returns whether name is the name of an image's directory.
func isName(name string) bool {
	return sandbox.ValidRoot("sha256:" + strings.TrimSuffix(name, oneUserSuffix))
}

func nameOf(root string) (string, error) {
	name, ok := strings.CutPrefix(root, "sha256:")
	if !ok || !sandbox.ValidRoot(root) {
		return "", fmt.Errorf("%w: root file system %q is not an image digest (sha256: and 64 hex digits)", sandbox.ErrRefused, root)
	}
	return name, nil
}

// Roots lists the images that are unpacked, sorted.
func (s *Store) Roots() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var roots []string
	for name := range s.images {
		if !strings.HasSuffix(name, oneUserSuffix) {
			roots = append(roots, "sha256:"+name)
		}
	}
	slices.Sort(roots)
	return roots
}

// Acquire returns the directory of an unpacked image, which stays until release is called.
// The error wraps fs.ErrNotExist if the image is not in the store.
func (s *Store) Acquire(root string) (dir string, release func(), err error) {
	name, err := nameOf(root)
	if err != nil {
		return "", nil, err
	}
	dir, release, held := s.hold(name)
	if !held {
		return "", nil, fmt.Errorf("image %s is not unpacked on this worker: %w", root, fs.ErrNotExist)
	}
	return dir, release, nil
}

// hold protects an unpacked image from removal until release is called, and returns its directory. ok is false if the
// Store does not have the image.
func (s *Store) hold(name string) (dir string, release func(), ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.images[name]
	if held == nil {
		return "", nil, false
	}
	s.use(name, held)
	held.users++
	return filepath.Join(s.dir, name), sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		held.users--
	}), true
}

// Take unpacks img, unless it is already unpacked, and returns its name. If several callers need the same image, only
// one unpacks it. The least recently used images are removed to make room. If the images in use leave too little room,
// the error wraps sandbox.ErrUnavailable.
func (s *Store) Take(ctx context.Context, img sandbox.Image) (root string, err error) {
	root = img.Root()
	name, err := nameOf(root)
	if err != nil {
		return "", err
	}
	var expected int64
	for _, l := range img.Layers {
		expected += max(l.Size, 0) // unpackStaged refuses a wrong size
	}
	err = s.createOnce(ctx, name, func() error {
		return s.addImage(name, expected, func(st *staging) error { return unpackStaged(ctx, img, st, s.opts) })
	})
	if err != nil {
		return "", err
	}
	return root, nil
}

// createOnce calls create, unless the named image already exists or a concurrent caller creates it in the meantime.
func (s *Store) createOnce(ctx context.Context, name string, create func() error) error {
	for {
		done, here := s.claim(name)
		if here {
			return nil
		}
		if done == nil {
			defer s.end(name)
			return create()
		}
		select {
		case <-done: // the other caller may have failed for its own reasons, so look again
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// claim decides, without blocking, who unpacks an image. If the result `here` is true, the image is unpacked already.
// If the channel `done` is not nil, another caller is unpacking the image, and closes the channel when it has finished.
// Otherwise this caller must unpack the image and then call Store.end.
func (s *Store) claim(name string) (done <-chan struct{}, here bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if held := s.images[name]; held != nil {
		s.use(name, held)
		return nil, true
	}
	if done := s.taking[name]; done != nil {
		return done, false
	}
	s.taking[name] = make(chan struct{})
	return nil, false
}

func (s *Store) end(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.taking[name])
	delete(s.taking, name)
}

// addImage adds an image directory, whose content fill writes. It reserves the expected size first, so that the Store
// stays within its size limit.
func (s *Store) addImage(name string, expected int64, fill func(*staging) error) (err error) {
	reserved := expected
	if err := s.reserve(expected); err != nil {
		return err
	}
	defer func() { s.giveBack(reserved) }()
	if err := s.freeInodes(expected); err != nil {
		return err
	}
	st, err := stage(s.dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.discard()) }()
	if err := fill(st); err != nil {
		return err
	}
	if err := s.freeInodes(0); err != nil { // the image may have more files than estimated
		return err
	}
	taken, err := diskBytes(st.root())
	if err != nil {
		return fmt.Errorf("measuring image %s: %w", name, err)
	}
	// Small files take more space on the disk than in an archive.
	if over := taken - expected; over > 0 {
		if err := s.reserve(over); err != nil {
			return err
		}
		reserved += over
	}
	if err := s.writeRecord(name, record{Bytes: taken, Owners: ownersOf(s.opts)}); err != nil {
		return err
	}
	if err := st.commit(filepath.Join(s.dir, name)); err != nil {
		return errors.Join(err, os.Remove(s.recordPath(name)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= reserved // from now on, held counts these bytes
	reserved = 0
	held := &storedImage{bytes: taken}
	s.images[name] = held
	s.use(name, held)
	return nil
}

// Close closes the store. Its images stay for the next process that opens it.
func (s *Store) Close() error { return s.lock.Close() }
