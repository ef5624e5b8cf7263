package audit

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"gavel/raftfsm"
)

// An aligner compares the leaves in a segment of the log with the leaves that the replay expects. Each expected leaf is called
// a slot. A leaf is "in place" if it belongs to the longest common subsequence of leaves and slots. Every other leaf or slot shows
// that a leaf is missing, added, repeated, out of order or changed.
type aligner struct {
	a      *auditor
	slots  []slot
	leaves []leaf
	slotOf []int // slotOf[j] is the index of the slot that leaf j matches, or -1
	leafOf []int // leafOf[i] is the index of the leaf that matches slot i, or -1
}

// slotsOf returns a slot for each leaf that the log must have for the given items. An item is an event that
// the state machine produced for the log, such as a certified build or the end of an epoch.
func (a *auditor) slotsOf(ctx context.Context, items []raftfsm.Item) ([]slot, error) {
	builds := make([]*certifiedBuild, len(items)) // builds[i] is nil if items[i] is not a certified build
	for i := range items {
		if c := items[i].Certified; c != nil {
			builds[i] = a.newCertified(c)
		}
		if k := items[i].Key; k != nil && k.Role == raftfsm.RoleCluster && len(k.NewKey) > 0 {
			a.clusterKeys = append(a.clusterKeys, k.NewKey)
		}
	}
	if err := a.load(ctx, slices.DeleteFunc(slices.Clone(builds), func(c *certifiedBuild) bool { return c == nil })); err != nil {
		return nil, err
	}
	for _, c := range builds {
		if c != nil && c.replayed {
			a.report.reveals.add(&c.transcript.Build)
		}
	}
	slots, errs := make([][]slot, len(items)), make([]error, len(items))
	inParallel(len(items), func(i int) {
		if builds[i] != nil {
			slots[i], errs[i] = builds[i].expectedSlots()
		} else {
			slots[i], errs[i] = a.slots(&items[i])
		}
	})
	return slices.Concat(slots...), cmp.Or(errs...)
}

// align compares a segment's leaves with the items that the replay produced for that segment.
func (a *auditor) align(ctx context.Context, items []raftfsm.Item, leaves []leaf) error {
	slots, err := a.slotsOf(ctx, items)
	if err != nil {
		return err
	}
	l := &aligner{a: a, slots: slots, leaves: leaves}
	if !l.inPlace() {
		l.match()
		l.compare()
	}
	a.recent = map[[32]byte]bool{}
	for i := range slots {
		a.recent[slots[i].key] = true
	}
	return nil
}

// alignPrefix compares the first leaves of a segment with items, for a replay that stopped inside the
// segment. It stops at the first leaf that does not fit, and returns the number of leaves that fit.
func (a *auditor) alignPrefix(ctx context.Context, items []raftfsm.Item, leaves []leaf) (int, error) {
	slots, err := a.slotsOf(ctx, items)
	if err != nil {
		return 0, err
	}
	l := &aligner{a: a, slots: slots, leaves: leaves}
	n := 0
	for n < min(len(slots), len(leaves)) && l.leafFitsSlot(n, n) {
		l.take(n, n)
		n++
	}
	return n, nil
}

// key returns the lookup key of leaf j (see keyOf), or zero if the leaf is not valid in a farm's log.
func (l *aligner) key(j int) [32]byte {
	if l.leaves[j].of == nil {
		return [32]byte{}
	}
	return keyOf(l.leaves[j].of)
}

// leafFitsSlot reports whether leaf j belongs in slot i. Normally their lookup keys must be equal. If a build's summary file is
// missing or invalid, the summary's slot has a zero key and accepts any leaf that names the cluster's public key. An unreadable
// leaf fits any slot, so that the leaf is not reported twice.
func (l *aligner) leafFitsSlot(i, j int) bool {
	x := &l.leaves[j]
	if x.raw == nil {
		return true
	}
	if l.slots[i].key == [32]byte{} {
		return x.of != nil && x.of.Record != nil && l.a.isClusterKey(x.of.Record.PKIX)
	}
	return l.slots[i].key == l.key(j)
}

// inPlace reports whether every leaf fits the slot at the same position. If so, it also checks each leaf's content.
func (l *aligner) inPlace() bool {
	if len(l.slots) != len(l.leaves) {
		return false
	}
	for i := range l.slots {
		if !l.leafFitsSlot(i, i) {
			return false
		}
	}
	for i := range l.slots {
		l.take(i, i)
	}
	return true
}

// match fills slotOf and leafOf by pairing each slot with a leaf that has the same lookup key. If several leaves have that key,
// match takes the one nearest to the slot's position, which is most likely the original.
func (l *aligner) match() {
	l.slotOf, l.leafOf = make([]int, len(l.leaves)), make([]int, len(l.slots))
	free := map[[32]byte][]int{}
	for j := range l.leaves {
		l.slotOf[j] = -1
		if k := l.key(j); k != [32]byte{} {
			free[k] = append(free[k], j)
		}
	}
	for i := range l.slots {
		l.leafOf[i] = -1
		k := l.slots[i].key
		if len(free[k]) == 0 {
			continue
		}
		best := 0
		for n, j := range free[k] {
			if distance(i, j) < distance(i, free[k][best]) {
				best = n
			}
		}
		j := free[k][best]
		l.slotOf[j], l.leafOf[i] = i, j
		free[k] = slices.Delete(free[k], best, best+1)
	}
}

func distance(a, b int) int { return max(a-b, b-a) }

// leavesInOrder returns the indexes of the leaves that are in the right order. These leaves form a longest
// subsequence whose slot indexes increase (Fredman, "On computing the length of longest increasing
// subsequences", Discrete Mathematics 1975).
func (l *aligner) leavesInOrder() (leaves []int) {
	var tails []int // tails[n] is the leaf with the lowest slot index that ends an increasing subsequence of length n+1
	before := make([]int, len(l.leaves))
	for j, i := range l.slotOf {
		if i < 0 {
			continue
		}
		n := sort.Search(len(tails), func(n int) bool { return l.slotOf[tails[n]] >= i })
		before[j] = -1
		if n > 0 {
			before[j] = tails[n-1]
		}
		if n == len(tails) {
			tails = append(tails, j)
		} else {
			tails[n] = j
		}
	}
	if len(tails) == 0 {
		return nil
	}
	for j := tails[len(tails)-1]; j >= 0; j = before[j] {
		leaves = append(leaves, j)
	}
	slices.Reverse(leaves)
	return leaves
}

// compare checks the log's leaves against the expected ones. It checks each leaf that is in the expected order, and
// passes the stretches between those leaves to l.gap.
func (l *aligner) compare() {
	i, j := 0, 0
	for _, at := range l.leavesInOrder() {
		l.gap(i, l.slotOf[at], j, at)
		l.take(l.slotOf[at], at)
		i, j = l.slotOf[at]+1, at+1
	}
	l.gap(i, len(l.slots), j, len(l.leaves))
}

// gap checks a stretch in which the log does not have the expected leaves. It compares the expected leaves l.slots[i:n]
// with the actual leaves l.leaves[j:m]. It reports each leaf that is out of order, changed, missing or extra.
func (l *aligner) gap(i, n, j, m int) {
	what := "no further leaf"
	if i < len(l.slots) {
		what = l.slots[i].what
	}
	var slots, leaves []int
	for ; i < n; i++ {
		if l.leafOf[i] < 0 { // a slot whose leaf is elsewhere in the log is not missing
			slots = append(slots, i)
		}
	}
	for ; j < m; j++ {
		if l.slotOf[j] >= 0 {
			l.a.report.deviate(l.leaves[j].index, "order", what, l.a.describe(&l.leaves[j]))
			l.take(l.slotOf[j], j)
			continue
		}
		leaves = append(leaves, j)
	}
	for len(slots) > 0 && len(leaves) > 0 && !l.repeats(leaves[0]) {
		l.compareUnmatched(slots[0], leaves[0])
		slots, leaves = slots[1:], leaves[1:]
	}
	for _, i := range slots {
		at := l.leaves[len(l.leaves)-1].index + 1
		if m < len(l.leaves) {
			at = l.leaves[m].index
		}
		l.a.report.deviate(at, "leaf", l.slots[i].what, "it is missing")
		l.beside(i, at)
	}
	for _, j := range leaves {
		l.extra(j)
	}
}

func (l *aligner) take(i, j int) {
	if l.leaves[j].raw != nil {
		l.slots[i].check(&l.leaves[j])
	}
	l.beside(i, l.leaves[j].index)
}

func (l *aligner) beside(i int, at uint64) {
	if l.slots[i].beside != nil {
		l.slots[i].beside(at)
	}
}

func (l *aligner) repeats(j int) bool {
	x := &l.leaves[j]
	if x.of == nil {
		return false
	}
	k := l.key(j)
	here := slices.ContainsFunc(l.slots, func(s slot) bool { return s.key == k })
	return here || l.a.recent[k] || x.of.Epoch != nil && x.of.Epoch.Number <= l.a.lastEpoch
}

func (l *aligner) extra(j int) {
	x := &l.leaves[j]
	switch {
	case x.raw == nil: // tlog.Walk reports unreadable leaves
	case l.repeats(j):
		l.a.report.deviate(x.index, "leaf", "no leaf here (this leaf repeats another)", l.a.describe(x))
	default:
		l.a.report.deviate(x.index, "leaf", "no leaf here (the replay does not produce this leaf)", l.a.describe(x))
	}
}

// compareUnmatched compares the log's leaf j with the expected leaf i. The two are at the same position, but their
// identifying fields, such as the build id, differ. If both are the same type of leaf, the differences are reported
// field by field.
func (l *aligner) compareUnmatched(i, j int) {
	x := &l.leaves[j]
	if l.leafFitsSlot(i, j) {
		l.take(i, j)
		return
	}
	before := len(l.a.report.Deviations)
	if x.of != nil && l.slots[i].key != [32]byte{} {
		l.slots[i].check(x)
	}
	if len(l.a.report.Deviations) == before {
		l.a.report.deviate(x.index, "leaf", l.slots[i].what, l.a.describe(x))
	}
	l.beside(i, x.index)
}
