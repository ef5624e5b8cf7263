package ciruns

import (
	"context"
	"encoding/hex"
	"errors"
	"time"

	"gavel/api"
	"gavel/coordinator/mirror"
	"gavel/coordinator/mirroredrows"
	"gavel/internal/store/kv"
	"gavel/internal/store/rows"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Purchase says which account pays for a build, and for what. The payer of a CI job's build is not its requester, and the
// farm state forgets the payer when the job ends.
type Purchase struct {
	Payer build.ID
	api.Purpose
}

// Code implements wire.Record.
func (p *Purchase) Code(c *wire.Coder) {
	c.Bytes32(&p.Payer)
	for _, name := range []*string{&p.Project, &p.Job, &p.Commit} {
		c.String(name, api.MaxPurposeBytes)
	}
}

var purposes = mirroredrows.Kind{
	Name: "purposes", Keys: rows.BuildKeys, MaxBytes: 4 * api.MaxPurposeBytes,
	Version: func(_ string, content []byte) uint64 {
		if wire.Decode(content, new(Purchase)) != nil {
			return 0
		}
		return 1
	},
}

// Purposes stores a Purchase under the id of its build. A row never changes. It is never swept, because a statement can
// be written for any month of the log. A nil *Purposes has no rows.
type Purposes struct{ set *mirroredrows.Set }

// OpenPurposes returns the purposes that are kept in a store's database. m is nil if they are not mirrored.
func OpenPurposes(db *kv.DB, m *mirror.Mirror) *Purposes {
	return &Purposes{mirroredrows.Open(purposes, rows.New(db, kv.Purposes), m)}
}

// Put stores a build's purchase, unless this machine has one already. A majority of the coordinators then has the row.
func (s *Purposes) Put(ctx context.Context, id build.ID, p Purchase) error {
	key := hex.EncodeToString(id[:])
	err := s.set.Change([]string{key}, func(_ int, old []byte) []byte {
		if purposes.Version(key, old) > 0 {
			return old
		}
		return wire.Encode(&p)
	})
	if err != nil {
		return err
	}
	return s.set.Spread(ctx, key)
}

// Get returns the purchases of those builds that have one. It asks the other coordinators for the rows that this machine
// lacks. With an error, it still returns the rows that it could read.
func (s *Purposes) Get(ctx context.Context, ids ...build.ID) (map[build.ID]Purchase, error) {
	found := map[build.ID]Purchase{}
	if s == nil {
		return found, nil
	}
	lacking, err := s.readHere(ids, found)
	if err != nil || len(lacking) == 0 {
		return found, err
	}
	unfetched := s.set.Fetch(ctx, lacking...)
	_, err = s.readHere(ids, found)
	return found, errors.Join(unfetched, err)
}

// Here returns a build's purchase, if this machine has its row and can read it. It asks no other coordinator.
func (s *Purposes) Here(id build.ID) (p Purchase, ok bool) {
	found := map[build.ID]Purchase{}
	if s != nil {
		_, _ = s.readHere([]build.ID{id}, found) // an unreadable row counts as absent
	}
	p, ok = found[id]
	return p, ok
}

// readHere adds this machine's rows to found, and returns the keys of the absent or damaged ones.
func (s *Purposes) readHere(ids []build.ID, found map[build.ID]Purchase) (lacking []string, _ error) {
	for _, id := range ids {
		if _, ok := found[id]; ok {
			continue
		}
		key := hex.EncodeToString(id[:])
		raw, err := s.set.Read(key, time.Time{})
		if err != nil {
			return nil, err
		}
		if p := (Purchase{}); wire.Decode(raw, &p) == nil {
			found[id] = p
		} else {
			lacking = append(lacking, key)
		}
	}
	return lacking, nil
}
