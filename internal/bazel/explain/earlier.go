package explain

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
)

// Store has the blobs of one account.
type Store interface {
	storedaction.Reader
	// Rename returns the SHA-256 of an action that a client has named by BLAKE3.
	Rename(ctx context.Context, blake3 cas.Digest) (cas.Digest, error)
}

// Run is the list of actions of one invocation. A single build is treated as an invocation with one action.
type Run struct {
	ID      string
	Actions []*gavelv1.InvocationNote // in the order of their answers
	Store   Store
}

// read loads the action that n refers to. It returns cas.ErrNotFound if n has no action digest, as in notes from a
// proxy of an earlier release.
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

// identity is the key by which an action is matched with its runs in earlier invocations.
type identity struct {
	target, mnemonic, output string
	loose                    bool // the output lacks its extension
}

// identitiesOf returns the exact identity of a note, and a loose one that ignores the output's extension. The loose one
// is needed because a note names the first output that was produced, which may differ between a failed and a passed
// run.
func identitiesOf(n *gavelv1.InvocationNote) [2]identity {
	return [2]identity{{n.Target, n.Mnemonic, n.Output, false}, {n.Target, n.Mnemonic, strings.TrimSuffix(n.Output, path.Ext(n.Output)), true}}
}

// history finds earlier runs of actions. It loads earlier invocations lazily, only when the loaded ones do not contain
// an action.
type history struct {
	next   func(context.Context) (*Run, error)
	loaded []indexedRun
}

type indexedRun struct {
	*Run
	notes map[identity]*gavelv1.InvocationNote // the last one of each
}

// invocationAt returns the i-th earlier invocation, or nil if there are not that many. Callers must ask for the indexes in
// ascending order.
func (h *history) invocationAt(ctx context.Context, i int) (*indexedRun, error) {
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

// find returns the earlier run of the action that n describes, or nil. a is that action, or nil if the store lacks it.
// If the earlier run was a cache hit whose action cannot be read, find looks for an invocation that executed the same
// action.
func (h *history) find(ctx context.Context, n *gavelv1.InvocationNote, a *Action) (found *predecessor, _ error) {
	for i := 0; ; i++ {
		r, err := h.invocationAt(ctx, i)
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
