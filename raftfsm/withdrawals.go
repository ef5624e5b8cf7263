package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxWithdrawals is how many withdrawals the state lists, the newest. The log has all
// of them. Each withdrawal settles a challenge, which is a build too, so the list
// always covers the builds that the state still keeps.
const MaxWithdrawals = MaxSettled

// Withdrawal says that an old result was refuted.
type Withdrawal struct {
	Build      ID // whose result was withdrawn
	Transcript ID // of that build
	Result     ID // the withdrawn result
	Challenge  ID // the challenge that refuted it
	Found      ID // the result that the challenge's panel found
	FarmMillis int64
	WallMillis int64
	Index      uint64 // of the Raft entry
}

// Code is the canonical encoding.
func (w *Withdrawal) Code(c *wire.Coder) {
	for _, id := range []*ID{&w.Build, &w.Transcript, &w.Result, &w.Challenge, &w.Found} {
		c.Bytes32(id)
	}
	c.I64(&w.FarmMillis)
	c.I64(&w.WallMillis)
	c.U64(&w.Index)
}

// WithdrawalItem is a withdrawal as the log records it.
type WithdrawalItem struct {
	Withdrawal
	Panel  ID     // transcript of the challenge
	Reason string // explains the refutation in a sentence
	Number uint64 // of this withdrawal, from 1
	Chain  ID     // over all withdrawals so far
}

// Code is the canonical encoding.
func (i *WithdrawalItem) Code(c *wire.Coder) {
	i.Withdrawal.Code(c)
	c.Bytes32(&i.Panel)
	c.String(&i.Reason, 1024)
	c.U64(&i.Number)
	c.Bytes32(&i.Chain)
}

// withdrawals are the results that challenges have refuted.
type withdrawals struct {
	*basis
	Count uint64 // of all there ever were
	Chain ID     // H("withdrawal" ‖ the chain before ‖ the withdrawal)
	List  []Withdrawal

	// Derived from the above; rebuilt at restore.
	byBuild map[ID]int // by build, the place of its withdrawal in List
}

// Code is the canonical encoding.
func (v *withdrawals) Code(c *wire.Coder) {
	c.U64(&v.Count)
	c.Bytes32(&v.Chain)
	wire.Records(c, &v.List, MaxWithdrawals)
}

// list returns the newest withdrawals, oldest first, with their count and chain.
func (v *withdrawals) list() (list []Withdrawal, count uint64, chain ID) {
	return slices.Clone(v.List), v.Count, v.Chain
}

// of returns a build's withdrawal, as far as the state lists it.
func (v *withdrawals) of(id ID) (Withdrawal, bool) {
	i, ok := v.byBuild[id]
	if !ok {
		return Withdrawal{}, false
	}
	return v.List[i], true
}

// completeSince reports whether the list has every withdrawal since a farm time.
func (v *withdrawals) completeSince(farmMillis int64) bool {
	return v.Count == uint64(len(v.List)) || v.List[0].FarmMillis < farmMillis
}

// add withdraws what a challenge has refuted, and returns the item for the log.
func (v *withdrawals) add(b *build.Build, panel ID) *WithdrawalItem {
	x := b.Contest
	w := Withdrawal{
		Build: x.Build, Transcript: x.Transcript, Result: x.Result, Challenge: b.ID, Found: x.Found,
		FarmMillis: v.now, WallMillis: v.wall, Index: v.index,
	}
	if len(v.List) == MaxWithdrawals {
		v.List = slices.Delete(v.List, 0, 1)
	}
	v.List = append(v.List, w)
	v.reindex() // affordable, because there are few and the state hashes the whole list anyway
	v.Count++
	v.Chain = wire.NewHasher("withdrawal").Fixed(v.Chain).Var(wire.Encode(&w)).Sum()
	v.touch(kindWithdrawals, ID{})
	return &WithdrawalItem{Withdrawal: w, Panel: panel, Reason: b.Reason, Number: v.Count, Chain: v.Chain}
}

// reindex updates byBuild. If a build was withdrawn twice, by two challenges that ran
// at the same time, the older withdrawal counts.
func (v *withdrawals) reindex() {
	v.byBuild = make(map[ID]int, len(v.List))
	for i := len(v.List) - 1; i >= 0; i-- {
		v.byBuild[v.List[i].Build] = i
	}
}

func (v *withdrawals) rebuild() {
	v.reindex()
	v.touch(kindWithdrawals, ID{})
}
