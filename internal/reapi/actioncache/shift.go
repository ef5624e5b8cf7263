package actioncache

import (
	"context"
	"errors"
	"io"
	"sync"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// shift is what the cache must know of a shift, to check the results of its rows one by one.
type shift struct {
	actions []build.ID
	results []*build.Manifest
}

// shifts remembers the last shifts, because the results of a shift's rows come together.
type shifts struct {
	mu    sync.Mutex
	known map[build.ID]*shift
}

// maxShifts bounds the shifts that are remembered.
const maxShifts = 32

func (s *shifts) get(id build.ID) *shift {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known[id]
}

func (s *shifts) put(id build.ID, of *shift) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known == nil || len(s.known) >= maxShifts {
		s.known = make(map[build.ID]*shift)
	}
	s.known[id] = of
}

// result returns the manifest of an action that an account's build delivered. row is its number if
// the build is a shift, or -1.
func (s *Server) result(ctx context.Context, caller build.ID, b *build.Build, a *action.Action, row int) (*build.Manifest, error) {
	i := int(b.Uploader)
	if i >= len(b.Attempts) || !b.Attempts[i].Stored {
		return nil, errors.New("the build that it names delivered nothing")
	}
	if row < 0 && a.Digest.Sum() != b.Terms.ActionDigest {
		return nil, errOtherAction
	}
	delivered := cas.OfSum(b.Attempts[i].Opening.Summary.Content, int64(b.Attempts[i].Opening.Summary.ManifestBytes))
	if row < 0 {
		return s.config.Blobs.Manifest(ctx, caller, delivered)
	}
	of := s.shifts.get(b.ID)
	if of == nil {
		var err error
		if of, err = s.readShift(ctx, caller, b, delivered); err != nil {
			return nil, err
		}
		s.shifts.put(b.ID, of)
	}
	if row >= len(of.actions) || of.actions[row] != a.Digest.Sum() {
		return nil, errOtherAction
	}
	return of.results[row], nil
}

func (s *Server) readShift(ctx context.Context, caller build.ID, b *build.Build, delivered cas.Digest) (*shift, error) {
	raw, command, err := s.config.Blobs.Encoded(ctx, caller, cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes)))
	if err != nil {
		return nil, err
	}
	a, err := action.Decode(raw, command)
	if err != nil {
		return nil, err
	}
	view := s.config.Blobs.View(caller)
	read := func(d cas.Digest) ([]byte, error) {
		r, err := view.Open(ctx, d)
		if err != nil {
			return nil, err
		}
		raw, err := io.ReadAll(r)
		return raw, errors.Join(err, r.Close())
	}
	rows, err := a.ReadRows(read)
	if err != nil {
		return nil, err
	}
	m, err := s.config.Blobs.Manifest(ctx, caller, delivered)
	if err != nil {
		return nil, err
	}
	of := &shift{}
	for _, r := range rows {
		of.actions = append(of.actions, r.Digest.Sum())
	}
	of.results, err = action.Split(m, len(rows), read)
	return of, err
}
