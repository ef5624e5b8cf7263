package transcript

import (
	"fmt"

	"gavel/raftfsm/build"
)

// checkRoster checks that the transcript's coordinators match one of the cluster's rosters. If the roster changes show which roster had the transcript's
// group key, only that roster is accepted.
func (j *judge) checkRoster(f *Founding) {
	first, last := 0, len(f.Rosters)
	for i := range f.Rosters {
		switch j.t.GroupKey {
		case f.Rosters[i].OldKey:
			first, last = i, i
		case f.Rosters[i].GroupKey:
			first, last = i+1, i+1
		}
	}
	for v := first; v <= last; v++ {
		if sameRecords(f.Rosters.At(uint64(v), f.Coordinators), j.t.Coordinators) {
			return
		}
	}
	want := "the coordinators of the genesis or of a later roster"
	switch {
	case last == 0:
		want = fmt.Sprintf("the %d coordinators of the genesis", len(f.Coordinators))
	case first == last:
		want = fmt.Sprintf("the coordinators of roster %d, which had this group key", first)
	}
	j.deviatef("Coordinators", want, "a different list of %d coordinators", len(j.t.Coordinators))
}

// checkStranded checks a build that ended because its coordinators were lost. The build has no result, nobody is slashed or paid,
// and the requester gets the whole escrow back.
func (j *judge) checkStranded() {
	b := j.b
	verdict := build.Failed
	if b.Contest != nil {
		verdict = build.Undecided
	}
	expect(j, "Build.State", build.Settled, b.State)
	expect(j, "Build.Verdict", verdict, b.Verdict)
	expect(j, "Build.Delivers", false, b.Delivers)
	expect(j, "Build.Payment", 0, b.Payment)
	expect(j, "Build.Draws", 0, len(b.Draws))
	for i := range b.Attempts {
		expect(j, indexedAttempt{&b.Attempts[i], i}.field("Slashed"), false, b.Attempts[i].Slashed)
	}
	first := j.intoEscrow()
	var last []movement
	for _, m := range first {
		last = append(last, movement{"refund", j.escrow, b.Requester, m.amount, 0})
	}
	early, settlement := j.splitTransfers(len(first), len(last))
	j.compare("Build.Transfers", 0, first, b.Transfers[:min(len(first), len(b.Transfers))])
	j.compare("Build.Transfers", len(b.Transfers)-len(settlement), last, settlement)
	for i := range early {
		if t := &early[i]; t.From == j.escrow || t.To != j.treasury && t.To != b.Requester {
			j.deviate(fmt.Sprintf("Build.Transfers[%d]", len(first)+i), "only fines that workers paid before the build ended", t.Purpose)
		}
	}
	j.proven("the build has no result, and its requester has paid nothing")
	j.notChecked("that the build's original coordinators stopped answering, and that the build's history and fines until then are right. To check this against the log, run gavel audit")
}
