package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/members"
	"gavel/coordinator/quorumcall"
)

// Spread sends items from this machine to all coordinators, including those that are still joining. It returns nil when
// a majority of the members has the items.
func (s *Store) Spread(ctx context.Context, keys ...string) error { return s.spread(ctx, keys, 0) }

// spread sends items from this machine to all coordinators, as Spread does. If the argument `enough` is not 0, it is a
// version number: a peer does not fetch a large item of which it already has that version or a later one.
func (s *Store) spread(ctx context.Context, keys []string, enough uint64) error {
	for len(keys) > 0 && !s.mirror.roster().Alone() {
		batch, err := s.pack(ctx, keys)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(batch.Items, (*gavelv1.MirrorItem).GetAbsent); i >= 0 {
			return fmt.Errorf("mirroring %s: %s: %w", s.name, keys[i], cas.ErrNotFound)
		}
		keys, batch.Enough = keys[len(batch.Items):], enough
		if err := s.send(ctx, batch, func() error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// send sends a batch to all peers. Meanwhile it calls `here`, which must store the batch on this machine. send returns
// nil when `here` has succeeded and a majority has the batch.
func (s *Store) send(ctx context.Context, batch *gavelv1.MirrorItems, here func() error) error {
	if s.mirror.roster().Alone() {
		return s.wrapLocalError(here())
	}
	var wait func(context.Context) (quorumcall.Roster, error)
	if s.Apart || slices.ContainsFunc(batch.Items, (*gavelv1.MirrorItem).GetLarge) { // a large item may take minutes
		wait = func(ctx context.Context) (quorumcall.Roster, error) { return s.offer(ctx, batch) }
	} else {
		wait = s.enqueue(batch.Items).Wait
	}
	s.takes.Start()
	if err := here(); err != nil {
		return s.wrapLocalError(err)
	}
	of, err := wait(ctx)
	if err == nil {
		s.confirmed.add(of.Changed, itemKeys(batch.Items)...)
	}
	return err
}

// enqueue adds small items to the store's next call to the peers, and returns that call without starting it.
func (s *Store) enqueue(items []*gavelv1.MirrorItem) *cas.Merged[*gavelv1.MirrorItem, quorumcall.Roster] {
	bytes := 0
	for _, item := range items {
		bytes += len(item.Content)
	}
	call, _ := s.takes.Join(items, bytes)
	return call
}

// offerItems performs a call of s.takes.
func (s *Store) offerItems(items []*gavelv1.MirrorItem) (quorumcall.Roster, error) {
	return s.offer(s.mirror.life, &gavelv1.MirrorItems{Shelf: s.name, Items: items})
}

func itemKeys(items []*gavelv1.MirrorItem) []string {
	keys := make([]string, len(items))
	for i, item := range items {
		keys[i] = item.Key
	}
	return keys
}

// offer sends a batch to all peers, and waits until a majority has accepted it. This node counts as having accepted it.
func (s *Store) offer(ctx context.Context, batch *gavelv1.MirrorItems) (quorumcall.Roster, error) {
	m := s.mirror
	r := quorumcall.Ask(m.life, m.roster(), func(ctx context.Context, p members.Peer) (any, error) {
		_, err := client(p).Take(ctx, batch)
		if err != nil {
			m.peer(p.ID, func(p *peerState) { p.missed = true })
		}
		return nil, err
	})
	defer continueInBackground(m, r)
	return r.Roster, await(ctx, r)
}

// survey is the result of asking the coordinators which version they have of each item in keys. The field `here` has
// this node's versions. The embedded Round has the versions of each peer that answered.
type survey struct {
	*quorumcall.Round[[]uint64]
	keys []string
	here []uint64
}

// survey asks a majority for the versions of items. If thorough is set and an item seems absent, it waits briefly for the other peers too.
func (s *Store) survey(ctx context.Context, keys []string, thorough bool) (*survey, error) {
	here, err := s.versions(keys) // check locally first, so that a malformed key cannot fail a call that other callers share
	if err != nil {
		return nil, err
	}
	if !thorough && s.mirror.Compared() {
		r, err := s.haveMerged(ctx, keys)
		return &survey{r, keys, here}, err
	}
	v := &survey{s.have(ctx, keys), keys, here}
	defer v.Stop()
	if err := await(ctx, v.Round); err != nil {
		return nil, err
	}
	for i := range keys {
		if v.holders(i) == 0 {
			linger(ctx, s.mirror, v.Round)
			break
		}
	}
	return v, nil
}

// have asks all peers for their versions of items.
func (s *Store) have(ctx context.Context, keys []string) *quorumcall.Round[[]uint64] {
	ctx, of := s.mirror.lookupRoster(ctx)
	return quorumcall.Ask(ctx, of, func(ctx context.Context, p members.Peer) ([]uint64, error) {
		a, err := client(p).Have(ctx, &gavelv1.MirrorKeys{Shelf: s.name, Keys: keys})
		if err == nil && len(a.Versions) != len(keys) {
			err = fmt.Errorf("the peer returned %d versions for %d keys", len(a.Versions), len(keys))
		}
		return a.GetVersions(), err
	})
}

// haveByMajority performs a call of s.haves.
func (s *Store) haveByMajority(keys []string) (*quorumcall.Round[[]uint64], error) {
	r := s.have(s.mirror.life, keys)
	defer r.Stop()
	return r, await(s.mirror.life, r)
}

// haveMerged is like have, but shares the call with other callers. It returns the round when a majority has answered.
// The caller must not change the round.
func (s *Store) haveMerged(ctx context.Context, keys []string) (*quorumcall.Round[[]uint64], error) {
	call, at := s.haves.Join(keys, 0)
	all, err := call.Wait(ctx)
	if err != nil {
		return nil, err
	}
	own := &quorumcall.Round[[]uint64]{Roster: all.Roster, Open: all.Open}
	for _, a := range all.Good {
		own.Good = append(own.Good, quorumcall.Answer[[]uint64]{From: a.From, Value: a.Value[at : at+len(keys)]})
	}
	return own, nil
}

// holders returns how many voting members have the item v.keys[i].
func (v *survey) holders(i int) (n int) {
	if v.here[i] > 0 {
		n = v.Own
	}
	for _, a := range v.Good {
		if a.Value[i] > 0 {
			n += quorumcall.Vote(a.From.Member)
		}
	}
	return n
}

// behind returns the keys whose version in `there` is higher than in `here`.
func (v *survey) behind(here, there []uint64) (keys []string) {
	for i, key := range v.keys {
		if there[i] > here[i] {
			keys = append(keys, key)
		}
	}
	return keys
}

// catchUp copies the items of which peers have a higher version, and returns this machine's new versions. If a copy
// from one peer fails, catchUp tries all other peers.
func (s *Store) catchUp(ctx context.Context, v *survey) (here []uint64, err error) {
	here, newest := v.here, slices.Clone(v.here)
	var reasons []string
	from := func(p members.Peer, there []uint64) {
		keys := v.behind(here, there)
		if len(keys) == 0 {
			return
		}
		if failed := s.pull(ctx, p, keys, slices.Max(there)); failed != nil {
			reasons = append(reasons, reason(p, failed))
		}
		here, err = s.versions(v.keys)
	}
	for _, a := range v.Good {
		for i := range newest {
			newest[i] = max(newest[i], a.Value[i])
		}
		from(a.From, a.Value)
		if err != nil {
			return nil, err
		}
	}
	for _, p := range v.Others {
		if v.Open[p.ID] == nil {
			continue
		}
		from(p, newest)
		if err != nil {
			return nil, err
		}
	}
	if lacking := v.behind(here, newest); len(lacking) > 0 && len(reasons) > 0 {
		return nil, errors.Join(ctx.Err(), unavailable(lacking[0]+" cannot be copied", reasons))
	}
	return here, nil
}

// Fetch updates this machine's copies of items, so that they include every completed write. Items that no coordinator
// has stay absent.
func (s *Store) Fetch(ctx context.Context, keys ...string) error { return s.fetch(ctx, keys, false) }

func (s *Store) fetch(ctx context.Context, keys []string, thorough bool) error {
	for part := range slices.Chunk(keys, maxKeys) {
		v, err := s.survey(ctx, part, thorough)
		if err == nil {
			_, err = s.catchUp(ctx, v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// missing returns those digests in ds whose items the coordinators do not have. It makes sure that each of the other
// items is on a majority of them, by copying it if necessary. Use it only for items that never change.
//
// The callback `lacking` looks up many items on this machine at once, records their use, and returns the absent ones.
func (s *Store) missing(ctx context.Context, ds []cas.Digest, key func(cas.Digest) string, lacking lookup) (missing []cas.Digest, err error) {
	if len(ds) == 1 && slices.Equal(ds, cas.ArrivedIn(ctx)) {
		if missing, err = lacking(ctx, ds); err != nil || len(missing) > 0 {
			return missing, s.wrapLocalError(err)
		}
	}
	if ds, err = s.unconfirmed(ctx, ds, key, lacking); err != nil {
		return nil, err
	}
	return s.confirm(ctx, ds, key)
}

// confirm asks the peers about the given blobs, and returns those that this node neither has nor can copy. A blob that
// fewer than a majority of the coordinators have is sent to the others. Unlike Store.missing, confirm never answers
// from the cache s.confirmed.
func (s *Store) confirm(ctx context.Context, ds []cas.Digest, key func(cas.Digest) string) (missing []cas.Digest, err error) {
	for part := range slices.Chunk(ds, maxKeys) {
		v, err := s.survey(ctx, keysOf(part, key), false)
		if err != nil {
			return nil, err
		}
		here, err := s.catchUp(ctx, v)
		if err != nil {
			return nil, err
		}
		v.here = here
		var rare []string
		for i, d := range part {
			if here[i] == 0 {
				missing = append(missing, d)
			} else if v.holders(i) < v.Majority {
				rare = append(rare, v.keys[i])
			} else {
				s.confirmed.add(v.Changed, v.keys[i])
			}
		}
		if err := s.spread(ctx, rare, 1); err != nil {
			return nil, err
		}
	}
	return missing, nil
}

type lookup func(context.Context, []cas.Digest) ([]cas.Digest, error)

// unconfirmed returns the digests that the peers must be asked about. It omits items that are on this machine and in
// s.confirmed. Under cas.OwnCopy it also omits those in s.taken.
func (s *Store) unconfirmed(ctx context.Context, ds []cas.Digest, key func(cas.Digest) string, lacking lookup) ([]cas.Digest, error) {
	roster, own := s.mirror.config.Members.Changed(), cas.IsOwnCopy(ctx)
	known := slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool {
		return !s.confirmed.has(roster, key(d)) && !(own && s.taken.has(roster, key(d)))
	})
	if len(known) == 0 {
		return ds, nil
	}
	lost, err := lacking(ctx, known)
	if err != nil {
		return nil, s.wrapLocalError(err)
	}
	known = visibility.Without(known, lost)
	if s.uses != nil && s.uses.every() < confirmedFor { // report the use, or the peers might evict the items meanwhile
		s.used(known...)
	}
	if len(known) == len(ds) {
		return nil, nil
	}
	return visibility.Without(ds, known), nil
}

func keysOf(ds []cas.Digest, key func(cas.Digest) string) []string {
	keys := make([]string, len(ds))
	for i, d := range ds {
		keys[i] = key(d)
	}
	return keys
}

// FetchAll is like Fetch, but fetches every item. Use it only for a small store.
func (s *Store) FetchAll(ctx context.Context) error {
	r := quorumcall.Ask(ctx, s.mirror.roster(), func(ctx context.Context, p members.Peer) (any, error) {
		return nil, s.compare(ctx, p, everything)
	})
	defer r.Stop()
	err := await(ctx, r)
	if !s.mirror.Compared() {
		linger(ctx, s.mirror, r)
	}
	return err
}
