package actioncache

import (
	"context"
	"errors"
	"io"
	"sync"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// shift holds the actions and results of a shift (one build of many actions), so that the cache can check each action's
// result separately.
type shift struct {
	actions []build.ID
	results []*build.Manifest
	runs    []sideoutputs.Run // nil if it has no annex
}

// shifts caches recently read shifts, because the results of one shift's actions arrive together.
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

// result returns the output manifest that an account's build delivered for an action. row is the action's index if the
// build is a shift, or -1.
func (s *Server) result(ctx context.Context, caller build.ID, b *build.Build, a *action.Action, row int) (*build.Manifest, error) {
	i := int(b.Uploader)
	if i >= len(b.Attempts) || !b.Attempts[i].Stored {
		return nil, errors.New("the build that the result refers to delivered nothing")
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
	read := s.reader(ctx, caller)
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
	if of.results, err = action.Split(m, len(rows), read); err == nil {
		of.runs, err = s.runs(ctx, caller, b, len(rows))
	}
	return of, err
}

// annexRun returns one action's record from a build's annex, which holds side outputs such as standard output.
func (s *Server) annexRun(ctx context.Context, caller build.ID, b *build.Build, row int) (*sideoutputs.Run, error) {
	if of := s.shifts.get(b.ID); of != nil && row >= 0 && row < len(of.runs) {
		return &of.runs[row], nil
	}
	row = max(0, row)
	runs, err := s.runs(ctx, caller, b, row+1)
	if err != nil {
		return nil, err
	}
	return &runs[row], nil
}

// runs reads the per-action records from a build's annex (its side outputs). It fails if there are fewer than `least`.
func (s *Server) runs(ctx context.Context, caller build.ID, b *build.Build, least int) ([]sideoutputs.Run, error) {
	named := b.DeliveredAnnex()
	if named == nil {
		return nil, errors.New("the build that the result refers to delivered no side outputs")
	}
	raw, err := s.reader(ctx, caller)(sideoutputs.Digest(named))
	if err != nil {
		return nil, err
	}
	x, err := sideoutputs.Decode(raw)
	if err == nil && len(x.Runs) < least {
		err = errOtherAction
	}
	if err != nil {
		return nil, err
	}
	return x.Runs, nil
}

// reader returns a function that reads blobs with the rights of an account.
func (s *Server) reader(ctx context.Context, caller build.ID) func(cas.Digest) ([]byte, error) {
	view := s.config.Blobs.View(caller)
	return func(d cas.Digest) ([]byte, error) {
		r, err := view.Open(ctx, d)
		if err != nil {
			return nil, err
		}
		raw, err := io.ReadAll(r)
		return raw, errors.Join(err, r.Close())
	}
}
