package service

import (
	"cmp"
	"slices"
	"sync"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/frontend"
	"gavel/raftfsm/build"
)

const (
	// maxInvocations bounds the invocations of one account; the one with the oldest news leaves.
	maxInvocations = 50
	// maxInvocationActions bounds the actions that an invocation lists. Later ones are counted, and still
	// get among its slowest, failed and differing ones, of which it keeps maxSingledOut each.
	maxInvocationActions = 10_000
	maxSingledOut        = 10
	// maxKeptNotes bounds the notes of all accounts. A note takes at most a kilobyte, most a third of that.
	maxKeptNotes = 50_000
)

// Invocation is one run of Bazel, as its account told it. Its notes must not be changed.
type Invocation struct {
	ID          string
	State       string    // empty unless Bazel sent its build events
	First, Last time.Time // of its notes
	// How many actions there were of each kind. One that differs is also counted as built or failed.
	Cached, Built, Failed, Differing int

	Actions                        []*gavelv1.InvocationNote // in the order of their answers
	Slowest, Failures, Differences []*gavelv1.InvocationNote

	batch uint64 // that was taken last
}

// weight is how many notes an invocation may hold.
func (v *Invocation) weight() int { return len(v.Actions) + 3*maxSingledOut }

// take counts a note. Lists only grow at their ends or are replaced, so copies of v stay valid.
func (v *Invocation) take(n *gavelv1.InvocationNote) {
	keep := func(list *[]*gavelv1.InvocationNote, most int) {
		if len(*list) < most {
			*list = append(*list, n)
		}
	}
	switch n.Kind {
	case gavelv1.InvocationNote_KIND_CACHED:
		v.Cached++
	case gavelv1.InvocationNote_KIND_BUILT:
		v.Built++
	case gavelv1.InvocationNote_KIND_FAILED:
		v.Failed++
		keep(&v.Failures, maxSingledOut)
	case gavelv1.InvocationNote_KIND_DIFFERS:
		v.Differing++
		keep(&v.Differences, maxSingledOut)
		return
	case gavelv1.InvocationNote_KIND_STATE:
		v.State = n.Detail
		return
	default:
		return // of a later release
	}
	keep(&v.Actions, maxInvocationActions)
	if n.RunMillis > 0 && (len(v.Slowest) < maxSingledOut || n.RunMillis > v.Slowest[maxSingledOut-1].RunMillis) {
		list := append(slices.Clone(v.Slowest[:min(len(v.Slowest), maxSingledOut-1)]), n)
		slices.SortStableFunc(list, func(a, b *gavelv1.InvocationNote) int { return cmp.Compare(b.RunMillis, a.RunMillis) })
		v.Slowest = list
	}
}

// invocationStore keeps the newest invocations of each account. When it is full, the account that holds
// most loses its oldest one, so no account displaces a smaller one.
type invocationStore struct {
	mu       sync.Mutex                 // guards what follows
	accounts map[build.ID][]*Invocation // the newest news last
	weights  map[build.ID]int
	weight   int
}

func (b *invocationStore) take(account build.ID, in *gavelv1.InvocationNotes, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.accounts == nil {
		b.accounts, b.weights = map[build.ID][]*Invocation{}, map[build.ID]int{}
	}
	list := b.accounts[account]
	if slices.ContainsFunc(list, func(v *Invocation) bool { return v.batch == in.Batch }) {
		return
	}
	for _, n := range in.Notes {
		if n = frontend.Bounded(n); n.Invocation == "" {
			continue
		}
		v := &Invocation{ID: n.Invocation, First: now}
		if i := slices.IndexFunc(list, func(v *Invocation) bool { return v.ID == n.Invocation }); i >= 0 {
			v = list[i]
			list = slices.Delete(list, i, i+1)
		} else if len(list) == maxInvocations {
			list = slices.Delete(list, 0, 1)
		}
		list = append(list, v)
		n.Invocation, v.Last, v.batch = "", now, in.Batch
		v.take(n)
	}
	b.set(account, list)
	for b.weight > maxKeptNotes {
		var largest build.ID
		most := 0
		for id, weight := range b.weights {
			if weight > most || weight == most && largest == account {
				largest, most = id, weight
			}
		}
		b.set(largest, slices.Delete(b.accounts[largest], 0, 1))
	}
}

func (b *invocationStore) set(account build.ID, list []*Invocation) {
	weight := 0
	for _, v := range list {
		weight += v.weight()
	}
	b.weight += weight - b.weights[account]
	b.accounts[account], b.weights[account] = list, weight
	if len(list) == 0 {
		delete(b.accounts, account)
		delete(b.weights, account)
	}
}

// of returns an account's invocations, the one with the newest news first.
func (b *invocationStore) of(account build.ID) (out []Invocation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, v := range slices.Backward(b.accounts[account]) {
		out = append(out, *v)
	}
	return out
}
