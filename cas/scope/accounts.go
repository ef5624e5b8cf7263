//go:build linux

package scope

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/small"
)

// Accounts is the durable record of the blobs that each account uploaded or was granted. Several
// processes can share its directory. Each account has a directory, named in hex, with empty files
// named "hash-size". Grants that are made many at a time may be in lists instead. Any account may upload.
type Accounts struct {
	dir     string
	known   *known
	markers markers
	lists   *lists                 // may be nil
	journal *disk.Journal          // may be nil
	expiry  atomic.Pointer[Expiry] // of the last sweep
}

var _ Access = (*Accounts)(nil)

// OpenAccounts opens the record in dir, and creates the directory if necessary.
func OpenAccounts(dir string) (*Accounts, error) { return OpenJournaled(dir, nil) }

// OpenJournaled is OpenAccounts for a directory below the root of a journal, which saves syncs.
func OpenJournaled(dir string, j *disk.Journal) (*Accounts, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		err = errors.Join(disk.SyncDir(dir), disk.SyncDir(filepath.Dir(dir)))
	}
	if err != nil {
		return nil, fmt.Errorf("opening accounts of the blob store: %w", err)
	}
	return &Accounts{dir: dir, known: newKnown(), journal: j.Of(dir)}, nil
}

// OpenListed is OpenJournaled with a second directory, for lists of grants. Lists are written only while
// that directory exists.
func OpenListed(dir, listed string, j *disk.Journal) (*Accounts, error) {
	a, err := OpenJournaled(dir, j)
	if err == nil {
		a.lists = &lists{dir: listed, open: map[[32]byte]*heldList{}}
	}
	return a, err
}

func (a *Accounts) account(account [32]byte) string {
	return a.dir + "/" + hex.EncodeToString(account[:])
}

func marker(d cas.Digest) string { return d.Hash + "-" + strconv.FormatInt(d.Size, 10) }

// MayRead implements Access.
func (a *Accounts) MayRead(_ context.Context, account [32]byte, d cas.Digest) (bool, error) {
	if err := d.Validate(); err != nil {
		return false, err
	}
	if a.lists.has(account, d) {
		return true, nil
	}
	if ok, err := a.marked(account, d); ok || err != nil {
		return ok, err
	}
	rest, err := a.lists.unlisted(account, []cas.Digest{d})
	return len(rest) == 0, err
}

// marked reports whether a grant has a file.
func (a *Accounts) marked(account [32]byte, d cas.Digest) (bool, error) {
	if a.known.has(account, d) {
		return true, nil
	}
	_, err := small.Stat(a.account(account) + "/" + marker(d))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		a.known.add(account, d)
	}
	return err == nil, err
}

// Unreadable implements ManyAccess.
func (a *Accounts) Unreadable(ctx context.Context, account [32]byte, ds []cas.Digest) ([]cas.Digest, error) {
	if err := validate(ds); err != nil {
		return nil, err
	}
	ds, err := a.lists.unlisted(account, ds)
	if err != nil {
		return nil, err
	}
	return cas.Filter(ctx, ds, func(d cas.Digest) (bool, error) {
		ok, err := a.marked(account, d)
		return !ok, err
	})
}

// MayWrite implements Access.
func (a *Accounts) MayWrite(context.Context, [32]byte, cas.Digest) error { return nil }

// Grant implements Access. When it returns nil, the grants are durable. A crash before may leave
// some of them, and the caller's retry adds the rest.
func (a *Accounts) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	listed, err := false, errors.Join(ctx.Err(), validate(ds))
	if err == nil {
		listed, err = a.lists.add(account, ds)
	}
	if err == nil && !listed {
		err = a.mark(account, ds)
	}
	if err != nil {
		return fmt.Errorf("granting blobs: %w", err)
	}
	return nil
}

// mark gives grants their files.
func (a *Accounts) mark(account [32]byte, ds []cas.Digest) error {
	dir := a.account(account)
	err := os.Mkdir(dir, 0o755)
	if err == nil {
		err = disk.SyncDir(a.dir)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	files := make([]disk.File, len(ds))
	for i, d := range ds {
		files[i].Path = dir + "/" + marker(d)
	}
	if err := a.create(dir, files); err != nil {
		return err
	}
	a.known.add(account, ds...)
	return nil
}

// create makes the empty files of grants in an account's directory, durably.
func (a *Accounts) create(dir string, files []disk.File) error {
	place := func() error {
		for _, f := range files {
			if err := a.markers.create(f.Path); err != nil && !errors.Is(err, fs.ErrExist) {
				return err
			}
		}
		return nil
	}
	if a.journal != nil && len(files) < maxJournaledGrants {
		return a.journal.Write(files, place)
	}
	if err := place(); err != nil {
		return err
	}
	// Sync even if all files existed: another process may have created them and crashed before its
	// own sync.
	return disk.SyncDir(dir)
}
