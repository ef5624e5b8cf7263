//go:build linux

package scope

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"math"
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

	mu    sync.Mutex
	open  map[[32]byte]*heldList // of the accounts that were asked about lately; guarded by mu
	clock uint64                 // counts uses; guarded by mu
}

type heldList struct {
	*catalog.Catalog
	used uint64 // the clock at its last use
}

func (l *lists) path(account [32]byte) string { return l.dir + "/" + hex.EncodeToString(account[:]) }

// of returns an account's catalog, which may not be current.
func (l *lists) of(account [32]byte) *catalog.Catalog {
	l.mu.Lock()
	defer l.mu.Unlock()
	held, ok := l.open[account]
	if !ok {
		held = &heldList{Catalog: catalog.New(l.path(account))}
		l.open[account] = held
	}
	l.clock++
	held.used = l.clock
	if !ok || l.clock%trimEvery == 0 {
		l.trim(account)
	}
	return held.Catalog
}

// trim brings the lists of all accounts but one within their limits. Empty ones go first, and then those that
// were not used for the longest time. They may be in use, so the garbage collector closes their files. mu is held.
func (l *lists) trim(stays [32]byte) {
	for {
		var first [32]byte
		grants, least := 0, uint64(math.MaxUint64)
		for account, held := range l.open {
			if account == stays {
				continue
			}
			grants += held.Len()
			worth := held.used
			if held.Len() == 0 && len(l.open) > maxOpenLists {
				worth = 0
			}
			if worth < least {
				first, least = account, worth
			}
		}
		if grants <= maxListedGrants && len(l.open) <= maxOpenLists {
			return
		}
		delete(l.open, first)
	}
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
		held, shared := l.open[account]
		l.mu.Unlock()
		c := catalog.New(l.path(account)) // l.of would push out those that are in use
		if shared {
			c = held.Catalog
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
