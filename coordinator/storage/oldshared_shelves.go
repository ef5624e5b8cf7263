package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/oldstore/oldrows"
)

// Stores opens the old shared store in dir for the mirror. It returns one entry for each type of item: "blobs", "kept"
// (blobs that are kept forever) and "grants" (rights to read blobs). Those are the names that the mirror uses.
func Stores(dir string, packs *oldblobs.Packs) map[string]mirror.Earlier {
	return map[string]mirror.Earlier{
		"blobs":  blobs{filepath.Join(dir, "blobs"), packs},
		"kept":   blobs{filepath.Join(dir, "kept"), nil},
		"grants": &grants{dir: dir, lists: map[string]list{}},
	}
}

func versionIf(present bool, err error) (uint64, error) {
	if present {
		return 1, nil
	}
	return 0, unlessAbsent(err)
}

// blobs gives access to the old store's blobs. Each is in the file blobs/ab/HASH, or in a pack file.
type blobs struct {
	dir   string
	packs *oldblobs.Packs
}

func (b blobs) path(d cas.Digest) string { return filepath.Join(b.dir, "blobs", d.Hash[:2], d.Hash) }

func (b blobs) hasFile(d cas.Digest) bool {
	info, err := os.Lstat(b.path(d))
	return err == nil && info.Size() == d.Size
}

func (b blobs) packed(d cas.Digest) ([]byte, error) {
	if b.packs == nil {
		return nil, nil
	}
	return b.packs.Get(d)
}

func (b blobs) Version(key string, used time.Time) (uint64, error) {
	d, err := cas.ParseDigest(key)
	if err != nil {
		return 0, err
	}
	if b.hasFile(d) {
		err = os.Chtimes(b.path(d), used, used) // earlier releases sweep by this time
		return versionIf(err == nil, err)
	}
	content, err := b.packed(d)
	return versionIf(content != nil, err)
}

func (b blobs) Open(_ context.Context, key string, _ uint64) (io.ReadCloser, int64, error) {
	d, err := cas.ParseDigest(key)
	if err != nil {
		return nil, 0, err
	}
	if content, err := b.packed(d); err != nil {
		return nil, 0, err
	} else if content != nil {
		return mirror.Bytes(content)
	}
	f, err := os.Open(b.path(d))
	if errors.Is(err, fs.ErrNotExist) {
		err = cas.NotFound(d)
	}
	if err != nil {
		return nil, 0, err
	}
	return f, d.Size, nil
}

func (b blobs) Put(_ context.Context, items []mirror.Item) error {
	for _, item := range items {
		d, err := cas.ParseDigest(item.Key)
		if err == nil {
			err = b.put(d, item.Content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (b blobs) put(d cas.Digest, r io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(b.path(d)), 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(b.dir, ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.Copy(f, cas.Verify(d, r))
	if err = errors.Join(err, f.Chmod(0o444), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), b.path(d))
}

// grants gives access to the old store's read permissions. Each is an empty file accounts/ACCOUNT/HASH-SIZE, or an
// entry in the list packs/grants/ACCOUNT.
type grants struct {
	dir string

	mu    sync.Mutex
	lists map[string]list // by account; guarded by mu
}

// list is a cached copy of an account's list of grants.
type list struct {
	file    fs.FileInfo
	granted map[cas.Digest]time.Time
}

// parse reads a key, ACCOUNT/HASH/SIZE, and returns the grant's file too.
func (g *grants) parse(key string) (account string, d cas.Digest, path string, err error) {
	account, rest, _ := strings.Cut(key, "/")
	if d, err = cas.ParseDigest(rest); err != nil || len(account) != 64 || strings.Trim(account, "0123456789abcdef") != "" {
		return "", d, "", fmt.Errorf("%.80q is not a grant key", key)
	}
	return account, d, filepath.Join(g.dir, "accounts", account, fmt.Sprint(d.Hash, "-", d.Size)), nil
}

func (g *grants) Version(key string, _ time.Time) (uint64, error) {
	account, d, path, err := g.parse(key)
	if err != nil {
		return 0, err
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return versionIf(err == nil, err)
	}
	return versionIf(g.listed(account, d))
}

func (g *grants) listed(account string, d cas.Digest) (bool, error) {
	path := filepath.Join(g.dir, "packs", "grants", account)
	info, err := os.Stat(path)
	if err != nil {
		return false, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.lists[account]
	if l.file == nil || !os.SameFile(l.file, info) || l.file.Size() != info.Size() { // a list grows or is replaced
		raw, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		l = list{info, oldrows.ParseGrantList(raw)}
		g.lists[account] = l
	}
	_, ok := l.granted[d]
	return ok, nil
}

func (g *grants) Open(context.Context, string, uint64) (io.ReadCloser, int64, error) {
	return mirror.Bytes(nil)
}

func (g *grants) Put(_ context.Context, items []mirror.Item) error {
	for _, item := range items {
		_, _, path, err := g.parse(item.Key)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(path), 0o755)
		}
		if err == nil {
			err = os.WriteFile(path, nil, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
