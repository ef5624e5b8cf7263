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

// MaxKindWorkers bounds the workers of one SetKind, which must fit into a command.
const MaxKindWorkers = 1024

// maxLeftOut bounds the names in Kinds.LeftOut, which only people read.
const maxLeftOut = 8

// SetKind says what kind of machine workers are. Sender is the admin.
type SetKind struct {
	Workers []ID
	Kind    string // empty takes their kind away
}

// Code is the canonical encoding.
func (m *SetKind) Code(c *wire.Coder) {
	wire.List(c, &m.Workers, MaxKindWorkers, (*wire.Coder).Bytes32)
	c.String(&m.Kind, MaxNameBytes)
}

// codeKind codes the kind that terms name.
func codeKind(c *wire.Coder, kind *string) {
	c.String(kind, MaxNameBytes)
	if c.Err() == nil && *kind == "" {
		c.Refuse("an empty machine kind must be omitted")
	}
}

// ofKind reports whether a worker is of the kind that terms ask for. Every worker is if they name none.
func (e *Env) ofKind(w *Worker, kind string) bool {
	return kind == "" || e.Kind != nil && e.Kind(w.ID) == kind
}

// Kinds is what a build knows of kinds of machines. It is fixed with the eligible workers, and
// its lists never change.
type Kinds struct {
	// Of is the kind of each eligible worker, in their order. It is empty if none has a kind.
	Of []string
	// Colluders is how many of all the pool's domains are assumed to collude; 0 if Of is empty.
	Colluders uint32
	// LeftOut are kinds that could have served the build but have too few domains, sorted.
	LeftOut []string
}

// Code is the canonical encoding.
func (k *Kinds) Code(c *wire.Coder) {
	c.Strings(&k.Of, MaxWorkers, MaxNameBytes)
	c.U32(&k.Colluders)
	c.Strings(&k.LeftOut, maxLeftOut, MaxNameBytes)
}

// Census counts the domains of each kind in a pool. Workers that are away or draining count too,
// because a colluder could otherwise put its whole kind out of work by leaving.
type Census struct {
	Domains   map[string]int // by kind
	Colluders int            // assumed among all domains of the pool
}

// TakeCensus counts the registered workers of a pool. A removed one counts while it has a kind.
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

// Needed is how many domains a kind needs for staked work: its honest ones must outnumber all
// colluders.
func (c *Census) Needed() int { return 2*c.Colluders + 1 }

// tooSmall says that a worker's kind has too few domains for staked work.
func (e *Env) tooSmall(w *Worker) bool {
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

// withoutSmallKinds removes the workers whose kinds have too few domains, and names these kinds.
func (e *Env) withoutSmallKinds(members []*Worker) (rest []*Worker, leftOut []string) {
	small := map[string]bool{}
	for _, w := range members {
		if e.tooSmall(w) {
			small[e.Kind(w.ID)] = true
		} else {
			rest = append(rest, w)
		}
	}
	return rest, wire.SortedKeys(small, cmp.Compare[string])[:min(len(small), maxLeftOut)]
}

// smallKindsRefusal refuses a build for which too few domains are left without some kinds.
func (e *Env) smallKindsRefusal(leftOut []string, left, able int) Outcome {
	var sizes []string
	for _, kind := range leftOut {
		sizes = append(sizes, fmt.Sprintf("%s has %d", kind, e.counted().Domains[kind]))
	}
	return Refuse(CodeTooFew, "too few independent validators: %d of %d %ss can serve this build. A kind of machine needs %d %[3]ss before it may run builds that require stake, but %[5]s; the admin can assign kinds with gavel worker kind",
		left, able, e.Pool.Domain, e.counted().Needed(), strings.Join(sizes, ", "))
}

// kindsOf looks up the kinds of eligible workers.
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

// stake is what S grows by, so that a guilty worker can pay for the panel of its kind.
func (k *Kinds) stake(p *Params, t *Terms) escrow.Credits {
	if len(k.Of) == 0 {
		return 0
	}
	return t.panelFees(p)
}

// KindOf is the kind that an attempt's worker has in this build, or "".
func (b *Build) KindOf(a *Attempt) string {
	i, ok := slices.BinarySearchFunc(b.Eligible, Candidate{Domain: a.Domain, Worker: a.Worker}, draw.Compare)
	if !ok || i >= len(b.Kinds.Of) {
		return ""
	}
	return b.Kinds.Of[i]
}

// eligibleWithKinds codes the eligible workers, their kinds and their classes as one part.
type eligibleWithKinds struct{ b *Build }

// Code is the canonical encoding.
func (p eligibleWithKinds) Code(c *wire.Coder) {
	candidates(p.b.Eligible).Code(c)
	p.b.Kinds.Code(c)
	if len(p.b.Classes.Of) > 0 {
		p.b.Classes.Code(c)
	}
}
