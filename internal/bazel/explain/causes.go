package explain

import (
	"cmp"
	"fmt"
	"math/big"
	"math/bits"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
)

// summarise groups the findings by cause. Changes that made the same actions run are one cause.
func (t *tracer) summarise(e *gavelv1.Explanation, executed []*gavelv1.InvocationNote) {
	e.Executed = uint32(len(executed))
	ofChange, ofReason := make([]big.Int, len(t.causes)), map[string]*big.Int{} // a bit for each of executed
	for i, n := range slices.Backward(executed) {                               // the highest bit sizes each set once
		f := t.findings[n]
		eachBit(&f.causes, func(c int) { ofChange[c].SetBit(&ofChange[c], i, 1) })
		if f.reason != "" {
			ofReason[f.reason] = cmp.Or(ofReason[f.reason], new(big.Int))
			ofReason[f.reason].SetBit(ofReason[f.reason], i, 1)
		}
	}
	changes, sets := map[string][]int{}, []*big.Int{}
	for c := range ofChange {
		if key := string(ofChange[c].Bytes()); key != "" {
			if changes[key] = append(changes[key], c); len(changes[key]) == 1 {
				sets = append(sets, &ofChange[c])
			}
		}
	}
	for _, set := range sets {
		e.Causes = append(e.Causes, t.causeOf(Changed, changes[string(set.Bytes())], set, executed))
	}
	for _, reason := range []string{Failed, Uncacheable, Forgotten, OtherAccount, Same, Gone, New, NotCompared} {
		if set := ofReason[reason]; set != nil {
			e.Causes = append(e.Causes, t.causeOf(reason, nil, set, executed))
		}
	}
	slices.SortStableFunc(e.Causes, func(a, b *gavelv1.Cause) int {
		return cmp.Or(onlySideEffects(a)-onlySideEffects(b), cmp.Compare(b.Actions, a.Actions))
	})
	if over := len(e.Causes) - maxListedCauses; over > 0 {
		e.Causes, e.MoreCauses = e.Causes[:maxListedCauses], uint32(over)
	}
	if len(executed) == 1 {
		t.findings[executed[0]].describe(e)
	}
}

// onlySideEffects returns 1 if all changes in c merely follow from a new commit or an edited file, and 0 otherwise. An
// example of such a change is a different git index.
func onlySideEffects(c *gavelv1.Cause) int {
	if len(c.Changes) == 0 {
		return 0
	}
	return sideEffect(c.Changes[0].Kind, c.Changes[0].Name, c.Changes[0].Before) // such changes are listed last
}

// causeOf builds the Cause message for a set of actions that ran for the same reason. set has a bit for each action in
// executed. changes are indexes into t.causes.
func (t *tracer) causeOf(reason string, changes []int, set *big.Int, executed []*gavelv1.InvocationNote) *gavelv1.Cause {
	c := &gavelv1.Cause{Reason: reason}
	if reason == Forgotten || reason == OtherAccount {
		c.Reason, c.CacheMiss = Same, reason
	}
	slices.SortStableFunc(changes, func(a, b int) int { return sideEffectsLast(t.causes[a], t.causes[b]) })
	var mask, shared big.Int
	for _, number := range changes {
		mask.SetBit(&mask, number, 1)
		if len(c.Changes) < maxListedChanges {
			c.Changes = append(c.Changes, t.causes[number].Proto())
		}
	}
	c.MoreChanges = uint32(len(changes) - len(c.Changes))
	eachBit(set, func(i int) {
		n := executed[i]
		c.Actions++
		if reason == Changed && shared.And(&mask, &t.findings[n].direct).Sign() == 0 {
			c.Indirect++
		}
		if len(c.Examples) < maxExamples {
			c.Examples = append(c.Examples, &gavelv1.ExplainedAction{Target: n.Target, Mnemonic: n.Mnemonic, Output: n.Output, Page: t.Page(n)})
		}
	})
	_, step := display.Nouns(t.Run.ID)
	c.Sentence = sentence(cmp.Or(t.Subject, words.Count(c.Actions, step)), c)
	return c
}

// describe adds to e the action's own changes, and the earlier run with which it was compared.
func (f *finding) describe(e *gavelv1.Explanation) {
	for _, c := range f.own {
		e.Changes = append(e.Changes, c.Proto())
	}
	e.MoreChanges = uint32(f.changes - len(f.own))
	if f.earlier != nil {
		e.EarlierInvocation, e.EarlierBuild = f.earlier.run, fmt.Sprintf("%x", f.earlier.note.Build)
	}
}

func eachBit(set *big.Int, visit func(int)) {
	for i, word := range set.Bits() {
		for ; word != 0; word &= word - 1 {
			visit(i*bits.UintSize + bits.TrailingZeros(uint(word)))
		}
	}
}
