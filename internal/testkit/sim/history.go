package sim

import (
	"fmt"
	"slices"
	"sync"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// history is what the coordinators have applied together since the farm was founded, and what
// clients were told. It holds each coordinator, in each of its lives, to the others.
type history struct {
	mu       sync.Mutex
	chains   map[uint64]raftfsm.ID // after each entry
	roots    map[uint64]raftfsm.ID // hash of the state after an entry, where it was looked at
	requests map[[16]byte]uint64   // the first entry that has a command
	settled  map[raftfsm.ID]uint64 // the entry in which a build settled
	newest   uint64
	last     uint64 // entry that was acknowledged to anybody
	books    *books // set before the first entry
	findings []string
	// counts, unless nil, takes the entries in place of the maps and books above, whose memory grows with each.
	counts *Counts
}

func newHistory() *history {
	return &history{chains: map[uint64]raftfsm.ID{}, roots: map[uint64]raftfsm.ID{}, requests: map[[16]byte]uint64{}, settled: map[raftfsm.ID]uint64{}}
}

// maxFindings is enough to see what is wrong.
const maxFindings = 20

// find notes what must not be.
func (h *history) find(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.found(fmt.Sprintf(format, args...))
}

// found is find under the lock.
func (h *history) found(what string) {
	if len(h.findings) < maxFindings && !slices.Contains(h.findings, what) {
		h.findings = append(h.findings, what)
	}
}

func (h *history) wrong() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.findings)
}

// applied takes what one coordinator has applied.
func (h *history) applied(node string, a raftfsm.Applied) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if chain, known := h.chains[a.Index]; known {
		if chain != a.Chain {
			h.found(fmt.Sprintf("%s applied another entry %d, or another way, than a coordinator before it", node, a.Index))
		}
		return
	}
	if h.counts != nil {
		if a.Index > h.newest {
			h.newest = a.Index
			h.counts.add(a)
		}
		return
	}
	h.chains[a.Index], h.newest = a.Chain, max(h.newest, a.Index)
	for _, t := range a.Transcripts {
		if at, again := h.settled[t.Build]; again {
			h.found(fmt.Sprintf("build %x settled in entry %d and again in entry %d", t.Build[:4], at, a.Index))
		}
		h.settled[t.Build] = a.Index
	}
	h.books.settled = append(h.books.settled, a.Transcripts...)
	var e raftfsm.Entry
	var b build.Batch
	if err := wire.Decode(a.Record, &e); err != nil {
		h.found(fmt.Sprintf("the record of entry %d: %v", a.Index, err))
		return
	}
	if err := wire.Decode(e.Data, &b); err != nil {
		h.found(fmt.Sprintf("entry %d: %v", a.Index, err))
		return
	}
	again := make([]bool, len(b.Commands))
	for i := range b.Commands {
		if _, again[i] = h.requests[b.Commands[i].Request]; !again[i] {
			h.requests[b.Commands[i].Request] = a.Index
		}
	}
	for _, what := range h.books.enter(a.Index, b.Commands, e.Codes, again) {
		h.found(what)
	}
}

// acknowledged takes a receipt that a client got for a command.
func (h *history) acknowledged(request [16]byte, index uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = max(h.last, index)
	if at, known := h.requests[request]; h.counts == nil && (!known || at > index) {
		h.found(fmt.Sprintf("command %x was acknowledged at entry %d, and no coordinator had applied it by then", request[:4], index))
	}
}

// same compares the states of coordinators that have applied equally much, checks the money, and
// has the builds judged that have settled.
func (h *history) same(nodes []*node) {
	h.mu.Lock()
	for _, what := range h.books.judge() {
		h.found(what)
	}
	h.mu.Unlock()
	for _, n := range nodes {
		fsm := n.machine()
		if fsm == nil || !n.up() {
			continue
		}
		index, root := fsm.Applied()
		h.mu.Lock()
		if known, seen := h.roots[index]; seen && known != root {
			h.found(fmt.Sprintf("the state of %s after entry %d is not that of the others", n.name, index))
		}
		h.roots[index] = root
		supply, counted := h.books.supply[index]
		h.mu.Unlock()
		fsm.Read(func(s *raftfsm.State) {
			l := s.Ledger()
			if err := l.Check(); err != nil {
				h.find("the ledger of %s after entry %d: %v", n.name, index, err)
			}
			if counted && (l.Minted() != supply[0] || l.Burned() != supply[1]) {
				h.find("after entry %d %v credits are minted and %v burned, and the commands so far say %v and %v", index, l.Minted(), l.Burned(), supply[0], supply[1])
			}
		})
	}
}

// kept checks that no coordinator is behind what was acknowledged.
func (h *history) kept(nodes []*node) {
	for _, n := range nodes {
		fsm := n.machine()
		if fsm == nil {
			h.find("%s applies nothing", n.name)
			continue
		}
		index, _ := fsm.Applied()
		h.mu.Lock()
		if index < h.last {
			h.found(fmt.Sprintf("%s has applied %d entries, and a command was acknowledged at %d", n.name, index, h.last))
		}
		h.mu.Unlock()
	}
}

// builds returns how many builds have settled.
func (h *history) builds() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counts != nil {
		return h.counts.Builds
	}
	return len(h.settled)
}

// know takes the coordinators' common key.
func (h *history) know(group [96]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.books.group = group
}

// fair checks the draws.
func (h *history) fair(workers []*worker) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, what := range h.books.fair(workers) {
		h.found(what)
	}
}
