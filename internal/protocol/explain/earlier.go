package explain

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/stored"
	"gavel/cas"
)

// Store has the blobs of one account.
type Store interface {
	stored.Reader
	// Rename returns the SHA-256 of an action that a client has named by BLAKE3.
	Rename(ctx context.Context, blake3 cas.Digest) (cas.Digest, error)
}

// Run is an invocation, or a build as an invocation of one action.
type Run struct {
	ID      string
	Actions []*gavelv1.InvocationNote // in the order of their answers
	Store   Store
}

// read reads the action of a note. A proxy of an earlier release names none.
func (r *Run) read(ctx context.Context, n *gavelv1.InvocationNote) (_ *Action, err error) {
	if len(n.Action) != 32 {
		return nil, cas.ErrNotFound
	}
	d := cas.OfSum([32]byte(n.Action), n.ActionBytes)
	if n.Blake3 {
		if d, err = r.Store.Rename(ctx, d); err != nil {
			return nil, err
		}
	}
	return Read(ctx, r.Store, d)
}

// identity is what an action has in common with its earlier runs.
type identity struct {
	target, mnemonic, output string
	loose                    bool // the output lacks its extension
}

// identitiesOf returns the exact identity of a note, and a loose one. A note has the first output that was made, so
// a run that failed may name another one than a run that passed.
func identitiesOf(n *gavelv1.InvocationNote) [2]identity {
	return [2]identity{{n.Target, n.Mnemonic, n.Output, false}, {n.Target, n.Mnemonic, strings.TrimSuffix(n.Output, path.Ext(n.Output)), true}}
}

// history finds earlier runs of actions. It loads an invocation only when those before it lack an action.
type history struct {
	next   func(context.Context) (*Run, error)
	loaded []indexedRun
}

type indexedRun struct {
	*Run
	notes map[identity]*gavelv1.InvocationNote // the last one of each
}

// at returns the invocation with a number, or nil if there are fewer. Numbers are asked for in order.
func (h *history) at(ctx context.Context, i int) (*indexedRun, error) {
	if i == len(h.loaded) {
		r, err := h.next(ctx)
		if r == nil || err != nil {
			return nil, err
		}
		notes := map[identity]*gavelv1.InvocationNote{}
		for _, n := range r.Actions {
			for _, id := range identitiesOf(n) {
				notes[id] = n
			}
		}
		h.loaded = append(h.loaded, indexedRun{r, notes})
	}
	return &h.loaded[i], nil
}

// predecessor is an earlier run of an action.
type predecessor struct {
	run    string
	note   *gavelv1.InvocationNote
	action *Action // nil if the store lacks it
}

// find returns the predecessor of an action, or nil. a is nil if the store lacks it. An account that got a result
// from the cache may not have the action, so find then looks for an invocation that has executed it.
func (h *history) find(ctx context.Context, n *gavelv1.InvocationNote, a *Action) (found *predecessor, _ error) {
	for i := 0; ; i++ {
		r, err := h.at(ctx, i)
		if r == nil {
			return found, err
		}
		for _, id := range identitiesOf(n) {
			earlier := r.notes[id]
			if earlier == nil || found != nil && !slices.Equal(earlier.Action, found.note.Action) {
				continue
			}
			before, err := r.read(ctx, earlier)
			if err != nil && !errors.Is(err, cas.ErrNotFound) {
				return nil, err
			}
			if id.loose && (a == nil || before == nil || !slices.Equal(a.outputs, before.outputs)) {
				continue
			}
			if found == nil {
				found = &predecessor{run: r.ID, note: earlier}
			}
			found.action = before
			if before != nil || earlier.Kind != gavelv1.InvocationNote_KIND_CACHED {
				return found, nil
			}
		}
	}
}
