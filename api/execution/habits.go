package execution

import (
	"context"
	"path"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
)

// habits remember how long actions of each kind took, because only short ones go into shifts. A
// kind is what the client calls an action, such as CppCompile, and its program.
type habits struct {
	mu    sync.Mutex
	kinds map[string]habit
	first map[string]*scout    // of kinds that are not known yet
	apart map[string]time.Time // until when an action is built alone, by its name
}

// habit is how long the recent actions of a kind took: what each added to its build on average, and the slowest.
type habit struct{ usual, worst time.Duration }

// scout is the first action of its kind.
type scout struct {
	left time.Time
	back chan struct{} // closed when the kind is known
}

// scoutFor is how long others wait for the first action of their kind. If it takes longer, they are
// not short.
const scoutFor = shiftLength / 2

// apartFor is how long an action is built alone after a result that differed. It would take its whole
// shift with it.
const apartFor = time.Hour

// maxKinds bounds the kinds that are remembered. There are some dozens in a large project. maxApart
// bounds the actions that are built alone.
const (
	maxKinds = 10_000
	maxApart = 100_000
)

// kindOf returns the kind of an action.
func kindOf(m *repb.RequestMetadata, a *action.Action) string {
	return m.GetActionMnemonic() + " " + path.Base(a.Argv[0])
}

// nameOf returns what an action has in common with the same one after a change of its inputs: its kind
// and what it makes.
func nameOf(kind string, a *action.Action) string {
	if len(a.Outputs) == 0 {
		return kind
	}
	return kind + " " + path.Join(a.WorkDir, a.Outputs[0])
}

// learn notes how long an action took that ran alone.
func (h *habits) learn(kind string, took time.Duration) { h.learnBeside(kind, took, took) }

// learnBeside notes how long an action took, and how much it added to a shift in which others ran meanwhile.
func (h *habits) learnBeside(kind string, took, added time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.kinds == nil || len(h.kinds) >= maxKinds {
		h.kinds = make(map[string]habit)
	}
	before, known := h.kinds[kind]
	if !known {
		before = habit{added, took}
	}
	h.kinds[kind] = habit{usual: before.usual + (added-before.usual)/8, worst: max(took, before.worst-(before.worst-took)/8)}
	if s := h.first[kind]; s != nil {
		close(s.back)
		delete(h.first, kind)
	}
}

// await lets the first action of a kind pass, and holds the others until the kind is known. Otherwise
// dozens of short ones would be built alone.
func (h *habits) await(ctx context.Context, kind string) {
	h.mu.Lock()
	s := h.first[kind]
	if _, known := h.kinds[kind]; !known && s == nil {
		if h.first == nil || len(h.first) >= maxKinds {
			h.first = make(map[string]*scout)
		}
		h.first[kind] = &scout{time.Now(), make(chan struct{})}
	}
	h.mu.Unlock()
	if s == nil {
		return
	}
	select {
	case <-s.back:
	case <-time.After(scoutFor - time.Since(s.left)):
	case <-ctx.Done():
	}
}

// avoid has an action built alone for some time.
func (h *habits) avoid(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.apart == nil || len(h.apart) >= maxApart {
		h.apart = make(map[string]time.Time)
	}
	h.apart[name] = time.Now().Add(apartFor)
}

// expect returns how long an action may take, and whether that is known and it need not be built alone.
func (h *habits) expect(kind, name string) (habit, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	took, known := h.kinds[kind]
	return took, known && time.Now().After(h.apart[name])
}
