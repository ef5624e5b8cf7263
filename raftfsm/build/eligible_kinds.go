package build

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file says which kinds of machines take staked work, and fixes them in a build's record
// before anybody is drawn. docs/spec/PROTOCOL.md, 8.3, has the reasons.

// MaxKindWorkers is the maximum number of workers in one SetKind, so that it fits into a command.
const MaxKindWorkers = 1024

// maxLeftOut is the maximum number of names in Kinds.LeftOut. The list is only information for people, so it may be cut
// short.
const maxLeftOut = 8

// SetKind is the admin's command that assigns a machine kind to workers.
type SetKind struct {
	Workers []ID
	Kind    string // empty takes their kind away
}

// Code encodes or decodes the value in its canonical form.
func (m *SetKind) Code(c *wire.Coder) {
	wire.List(c, &m.Workers, MaxKindWorkers, (*wire.Coder).Bytes32)
	c.String(&m.Kind, MaxNameBytes)
}

// codeKind encodes or decodes the machine kind that a build's terms ask for. The kind must not be empty.
func codeKind(c *wire.Coder, kind *string) {
	c.String(kind, MaxNameBytes)
	if c.Err() == nil && *kind == "" {
		c.Refuse("an empty machine kind must be omitted")
	}
}

// ofKind reports whether a worker has the machine kind and the architecture that a build's Terms.Kind names. An empty
// kind matches every worker.
func (e *Env) ofKind(w *Worker, kind string) bool {
	_, assigned := SplitKind(kind)
	return w.hasArchitecture(kind) && (assigned == "" || e.Kind != nil && e.Kind(w.ID) == assigned)
}

// Kinds records the machine kinds of a build's eligible workers. It is set together with the eligible workers, and its
// lists are never modified.
type Kinds struct {
	// Of lists the machine kind of each eligible worker, in the order of Eligible. It is empty if no eligible worker has a
	// kind.
	Of []string
	// Colluders is how many of the whole pool's independent parties (domains) are assumed to collude. It is 0 if Of is
	// empty.
	Colluders uint32
	// LeftOut lists the machine kinds that could have served the build, but have too few independent parties. It is sorted.
	LeftOut []string
}

// Code encodes or decodes the value in its canonical form.
func (k *Kinds) Code(c *wire.Coder) {
	c.Strings(&k.Of, MaxWorkers, MaxNameBytes)
	c.U32(&k.Colluders)
	c.Strings(&k.LeftOut, maxLeftOut, MaxNameBytes)
}

// Census counts the independent parties (domains) of each machine kind in a pool. Workers that are away or draining
// count too. Otherwise a colluder could make its whole kind too small to get work, just by leaving.
type Census struct {
	Domains   map[string]int // by kind
	Colluders int            // assumed among all domains of the pool
}

// TakeCensus counts the independent parties of each machine kind among a pool's registered workers. A removed worker
// counts as long as it still has a kind.
func TakeCensus(p *Params, pool *Pool, workers []*Worker, kindOf func(worker ID) string) *Census {
	c := &Census{Domains: map[string]int{}}
	all, counted := map[string]bool{}, map[[2]string]bool{}
	for _, w := range workers {
		domain, kind := w.DomainIn(pool), kindOf(w.ID)
		if kind == "" && w.Draining && len(w.Platforms) == 0 {
			continue
		}
		all[domain] = true
		if pair := [2]string{domain, kind}; kind != "" && !counted[pair] {
			counted[pair] = true
			c.Domains[kind]++
		}
	}
	c.Colluders = auction.Colluders(uint64(p.GammaPPM), len(all))
	return c
}

// Needed returns how many independent parties a machine kind needs before it may run builds that require stake. The
// kind's honest parties must outnumber all colluders of the pool.
func (c *Census) Needed() int { return 2*c.Colluders + 1 }

// kindTooSmall reports whether a worker gets no builds that require stake, because its kind of hardware is too rare. A
// kind needs machines from at least Census.Needed independent parties. The result is false for a worker without a kind,
// and in a private pool.
func (e *Env) kindTooSmall(w *Worker) bool {
	if e.Kind == nil || e.house() {
		return false
	}
	kind := e.Kind(w.ID)
	return kind != "" && e.counted().Domains[kind] < e.counted().Needed()
}

func (e *Env) counted() *Census {
	if e.census == nil {
		e.census = TakeCensus(e.Params, e.Pool, e.Workers(), e.Kind)
	}
	return e.census
}

// withoutSmallKinds removes the workers whose machine kinds have too few independent parties. leftOut names these
// kinds.
func (e *Env) withoutSmallKinds(members []*Worker) (rest []*Worker, leftOut []string) {
	small := map[string]bool{}
	for _, w := range members {
		if e.kindTooSmall(w) {
			small[e.Kind(w.ID)] = true
		} else {
			rest = append(rest, w)
		}
	}
	return rest, wire.SortedKeys(small, cmp.Compare[string])[:min(len(small), maxLeftOut)]
}

// smallKindsRefusal returns the refusal for a build that has too few independent parties, because workers with rare
// kinds of hardware were excluded. The argument leftOut names these kinds. The message says that only `left` of `able`
// parties can serve the build.
func (e *Env) smallKindsRefusal(leftOut []string, left, able int) Outcome {
	var sizes []string
	for _, kind := range leftOut {
		sizes = append(sizes, fmt.Sprintf("%s has %d", kind, e.counted().Domains[kind]))
	}
	return Refuse(CodeTooFew, "too few independent validators: %d of %d %ss can serve this build. A kind of machine needs %d %[3]ss before it may run builds that require stake, but %[5]s; the admin can assign kinds with gavel worker kind",
		left, able, e.Pool.Domain, e.counted().Needed(), strings.Join(sizes, ", "))
}

// kindsOf returns the kind of hardware that the admin has assigned to each eligible worker. The result is zero if none
// of them has a kind.
func (e *Env) kindsOf(eligible []Candidate) (k Kinds) {
	if e.Kind == nil || !slices.ContainsFunc(eligible, func(c Candidate) bool { return e.Kind(c.Worker) != "" }) {
		return k
	}
	for _, c := range eligible {
		k.Of = append(k.Of, e.Kind(c.Worker))
	}
	k.Colluders = uint32(e.counted().Colluders)
	return k
}

// extraStake returns how much more stake a build requires if the admin has assigned kinds of hardware to its workers. A
// wrong result then makes further machines of the same kind run the build. The extra stake lets a guilty worker pay for
// these runs.
func (k *Kinds) extraStake(p *Params, t *Terms) escrow.Credits {
	if len(k.Of) == 0 {
		return 0
	}
	return t.panelFees(p)
}

// KindOf returns the machine kind that this build has recorded for an attempt's worker, or "".
func (b *Build) KindOf(a *Attempt) string {
	i, ok := slices.BinarySearchFunc(b.Eligible, Candidate{Domain: a.Domain, Worker: a.Worker}, draw.Compare)
	if !ok || i >= len(b.Kinds.Of) {
		return ""
	}
	return b.Kinds.Of[i]
}

// eligibleWithKinds is a wire.Record that encodes a build's eligible workers together with their machine kinds and tool
// classes.
type eligibleWithKinds struct{ b *Build }

// Code encodes or decodes the value in its canonical form.
func (p eligibleWithKinds) Code(c *wire.Coder) {
	candidates(p.b.Eligible).Code(c)
	p.b.Kinds.Code(c)
	if len(p.b.Classes.Of) > 0 {
		p.b.Classes.Code(c)
	}
}
