package scope

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
)

// lists has the grants that were made many at a time, in a directory with a catalog for each account,
// named in hex. An entry has the time of its grant. If the directory does not exist, nothing is listed.
// A nil *lists is the same.
type lists struct {
	dir string

	mu   sync.Mutex
	open map[[32]byte]*catalog.Catalog // of the accounts that were asked about lately; guarded by mu
}

func (l *lists) path(account [32]byte) string { return l.dir + "/" + hex.EncodeToString(account[:]) }

// of returns an account's catalog, which may not be current.
func (l *lists) of(account [32]byte) *catalog.Catalog {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c, ok := l.open[account]; ok {
		return c
	}
	// Others make room, in any order. They may be in use, so the garbage collector closes their files.
	grants := 0
	for other, c := range l.open {
		if grants += c.Len(); grants > maxListedGrants || len(l.open) >= maxOpenLists {
			grants -= c.Len()
			delete(l.open, other)
		}
	}
	c := catalog.New(l.path(account))
	l.open[account] = c
	return c
}

// has reports whether a grant was listed when this process last looked.
func (l *lists) has(account [32]byte, d cas.Digest) bool {
	if l == nil {
		return false
	}
	_, ok := l.of(account).Get(catalog.KeyOf(d))
	return ok
}

// unlisted returns the valid digests in ds for which no process has listed a grant.
func (l *lists) unlisted(account [32]byte, ds []cas.Digest) (rest []cas.Digest, err error) {
	if l == nil {
		return ds, nil
	}
	c := l.of(account)
	if err := c.Follow(); err != nil || c.Len() == 0 {
		return ds, err
	}
	for _, d := range ds {
		if _, ok := c.Get(catalog.KeyOf(d)); !ok {
			rest = append(rest, d)
		}
	}
	return rest, nil
}

// add lists grants durably. taken is false if they are too few, or there is no room for them.
func (l *lists) add(account [32]byte, ds []cas.Digest) (taken bool, err error) {
	if l == nil || len(ds) < minListedGrants {
		return false, nil
	}
	c := l.of(account)
	err = c.Commit(func() []catalog.Change {
		made := catalog.Entry{Nanos: time.Now().UnixNano()}
		added := make([]catalog.Change, 0, len(ds))
		for _, d := range ds {
			k := catalog.KeyOf(d)
			if _, ok := c.Get(k); !ok {
				added = append(added, catalog.Change{Key: k, Entry: made})
			}
		}
		if taken = c.Len()+len(added) <= maxListedGrants; !taken {
			return nil
		}
		return added
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return taken, err
}

// each calls visit with the current catalog of every account that has one, until visit fails.
func (l *lists) each(ctx context.Context, visit func(account [32]byte, c *catalog.Catalog) error) error {
	if l == nil {
		return nil
	}
	found, err := os.ReadDir(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for i := 0; i < len(found) && err == nil; i++ {
		raw, notHex := hex.DecodeString(found[i].Name())
		if notHex != nil || len(raw) != 32 {
			continue
		}
		account := [32]byte(raw)
		l.mu.Lock()
		c, shared := l.open[account]
		l.mu.Unlock()
		if !shared { // it would push out those that are in use
			c = catalog.New(l.path(account))
		}
		if err = errors.Join(ctx.Err(), c.Follow()); err == nil {
			err = visit(account, c)
		}
		if !shared {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// sweep removes the grants that have expired.
func (l *lists) sweep(ctx context.Context, expired func(account [32]byte, d cas.Digest, made time.Time) bool) error {
	return l.each(ctx, func(account [32]byte, c *catalog.Catalog) error {
		var gone []catalog.Change
		for _, g := range c.All() {
			if expired(account, g.Digest(), g.Time()) {
				gone = append(gone, catalog.Change{Key: g.Key})
			}
		}
		if len(gone) == 0 {
			return nil
		}
		return c.Update(func() []catalog.Change { return gone })
	})
}
