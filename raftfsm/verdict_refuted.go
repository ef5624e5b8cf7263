package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// MaxWithdrawals is how many of the newest withdrawals the state lists. The log records every withdrawal.
// The limit equals MaxSettled, so that a withdrawal stays listed as long as the state keeps the withdrawn
// build. This works because each withdrawal comes from a challenge, and a settled challenge counts towards
// MaxSettled too.
const MaxWithdrawals = MaxSettled

// Withdrawal records that a challenge refuted the result of an earlier build, so the result is no longer
// valid.
type Withdrawal struct {
	Build      ID // the build whose result was withdrawn
	Transcript ID // that build's transcript
	Result     ID // the withdrawn result
	Challenge  ID // the challenge that refuted the result
	Found      ID // the result that the challenge's panel found
	FarmMillis int64
	WallMillis int64
	Index      uint64 // index of the Raft entry
}

// Code encodes or decodes the value in its canonical form.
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
	Reason string // one sentence that explains why the result was refuted
	Number uint64 // this withdrawal's number, starting at 1
	Chain  ID     // hash chain over all withdrawals so far
}

// Code encodes or decodes the value in its canonical form.
func (i *WithdrawalItem) Code(c *wire.Coder) {
	i.Withdrawal.Code(c)
	c.Bytes32(&i.Panel)
	c.String(&i.Reason, 1024)
	c.U64(&i.Number)
	c.Bytes32(&i.Chain)
}

// withdrawals holds the list of results that challenges have refuted.
type withdrawals struct {
	*basis
	Count uint64 // total number of withdrawals ever
	Chain ID     // H("withdrawal" ‖ previous chain ‖ withdrawal)
	List  []Withdrawal

	// The fields below are derived from the stored records, and are rebuilt when a snapshot is restored.
	byBuild map[ID]int // for each build, the index of its withdrawal in List
}

// Code encodes or decodes the value in its canonical form.
func (v *withdrawals) Code(c *wire.Coder) {
	c.U64(&v.Count)
	c.Bytes32(&v.Chain)
	wire.Records(c, &v.List, MaxWithdrawals)
}

// list returns the newest withdrawals, oldest first, and the count and hash chain of all withdrawals.
func (v *withdrawals) list() (list []Withdrawal, count uint64, chain ID) {
	return slices.Clone(v.List), v.Count, v.Chain
}

// withdrawalOf returns a build's withdrawal, if the state still lists one.
func (v *withdrawals) withdrawalOf(id ID) (Withdrawal, bool) {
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

// add records that the challenge b has refuted an earlier build's result, which is no longer valid from now on. It
// returns the item that tells the transparency log. The argument `panel` is the digest of the challenge's transcript.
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
	v.reindex() // cheap enough: withdrawals are rare, and the state hashes the whole list anyway
	v.Count++
	v.Chain = wire.NewHasher("withdrawal").Fixed(v.Chain).Var(wire.Encode(&w)).Sum()
	v.touch(kindWithdrawals, ID{})
	return &WithdrawalItem{Withdrawal: w, Panel: panel, Reason: b.Reason, Number: v.Count, Chain: v.Chain}
}

// reindex updates byBuild. If a build was withdrawn twice, by two challenges that ran
// at the same time, the older withdrawal counts.
func (v *withdrawals) reindex() {
	v.byBuild = make(map[ID]int, len(v.List))
	for i, refuted := range slices.Backward(v.List) {
		v.byBuild[refuted.Build] = i
	}
}

func (v *withdrawals) rebuild() {
	v.reindex()
	v.touch(kindWithdrawals, ID{})
}
