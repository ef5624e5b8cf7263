package scenarios

import (
	"crypto/sha256"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

var rowAction = ID{7}

func manifestOf(content string) ID { return sha256.Sum256([]byte(content)) }

// answeredShift takes a shift of one row to its settlement. Its terms name worker 0.
func (f *farm) answeredShift(of outcome) ID { return f.finishedShift(f.submit(0, f.namedTerms(0)), of) }

func (f *farm) finishedShift(id ID, of outcome) ID {
	f.t.Helper()
	for f.build(id).Verdict == 0 {
		for _, a := range append([]build.Attempt(nil), f.build(id).Attempts...) {
			w := f.workerIndex(a.Worker)
			if a.Active() {
				content, status := of(w, &a)
				o := result(content, status)
				if !status.ResourceLimit() {
					o.Rows = []ID{build.RowDigest(rowAction, manifestOf(content))}
				}
				f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
				f.must(f.commitCommand(w, id, a.Lease(id), o))
			}
		}
		f.duties()
		f.open()
		f.tick(500)
	}
	f.deliver(id)
	return id
}

func allHave(content string) outcome {
	return func(int, *build.Attempt) (string, build.Status) { return content, build.StatusExited }
}

// refutation says that worker 0 has signed "told", and that the row is "right".
func (f *farm) refutation(id ID, change func(*build.RefuteAnswer)) *build.RefuteAnswer {
	m := &build.RefuteAnswer{Build: id, Worker: build.AccountID(f.workers[0]), Action: rowAction, Signed: manifestOf("told"), Delivered: manifestOf("right")}
	if change != nil {
		change(m)
	}
	if m.Signature == nil {
		m.Signature = f.sign(f.workers[0], m.AnswerBytes(f.state().Cluster()))
	}
	return m
}

func (f *farm) refute(id ID, change func(*build.RefuteAnswer)) build.Command {
	return f.command(f.requesters[1], build.TypeRefuteAnswer, f.refutation(id, change))
}

func (f *farm) wantRecord(points, shifts uint32) {
	f.t.Helper()
	w := build.AccountID(f.workers[0])
	has, _ := f.state().PenaltyPoints(w)
	if n, _ := f.state().OutvotedShifts(w); has != points || n != shifts {
		f.t.Errorf("the worker has %d points and %d outvoted shifts, want %d and %d", has, n, points, shifts)
	}
}

func TestRefutationCountsOnce(t *testing.T) {
	f := houseFarm(t, 0, 4)
	id := f.answeredShift(allHave("right"))
	f.wantRecord(0, 0)
	f.must(f.refute(id, nil))
	f.wantRecord(3, 1)
	f.snapshotRestore(1)
	other := f.refutation(id, func(m *build.RefuteAnswer) { m.Signed = ID{9} })
	for _, sender := range [][]byte{f.workers[1], f.genesis.Coordinators[0].Key, f.admin} {
		f.must(f.command(sender, build.TypeRefuteAnswer, other))
	}
	f.wantRecord(3, 1)
	for range 4 {
		f.answeredShift(allHave("right"))
	}
	f.wantRecord(0, 1)
	f.snapshotRestore(1)
	f.must(f.command(f.admin, build.TypeReinstate, &build.Reinstate{Worker: other.Worker}))
	f.must(f.refute(id, nil))
	f.wantRecord(0, 0)
	f.same()
}

func TestRefutationNeedsItsProof(t *testing.T) {
	f := houseFarm(t, 0, 4)
	id, running := f.answeredShift(allHave("right")), f.submit(0, f.namedTerms(0))
	unnamed := f.finishedShift(f.submit(0, f.terms(build.LaneHouse)), allHave("right"))
	signedBy := func(w int, cluster ID) func(*build.RefuteAnswer) {
		return func(m *build.RefuteAnswer) { m.Signature = f.sign(f.workers[w], m.AnswerBytes(cluster)) }
	}
	for name, c := range map[string]struct {
		code   build.Code
		change func(*build.RefuteAnswer)
	}{
		"an unknown build":       {build.CodeUnknownBuild, func(m *build.RefuteAnswer) { m.Build = ID{1} }},
		"no verdict":             {build.CodeWrongState, func(m *build.RefuteAnswer) { m.Build = running }},
		"a drawn builder":        {build.CodeNotAllowed, func(m *build.RefuteAnswer) { m.Build = unnamed }},
		"nobody":                 {build.CodeUnknownAccount, func(m *build.RefuteAnswer) { m.Build, m.Worker = unnamed, ID{} }},
		"no such row":            {build.CodeWrongState, func(m *build.RefuteAnswer) { m.Row = 1 << 31 }},
		"another action":         {build.CodeNoMatch, func(m *build.RefuteAnswer) { m.Action = ID{8} }},
		"an invented result":     {build.CodeNoMatch, func(m *build.RefuteAnswer) { m.Signed, m.Delivered = m.Delivered, m.Signed }},
		"a true answer":          {build.CodeNoMatch, func(m *build.RefuteAnswer) { m.Signed = m.Delivered }},
		"another worker's key":   {build.CodeBadSignature, signedBy(1, f.state().Cluster())},
		"another farm's message": {build.CodeBadSignature, signedBy(0, ID{1})},
	} {
		if out := f.send(f.refute(id, c.change))[0]; out.Code != c.code {
			t.Errorf("%s: code %d (%s), want %d", name, out.Code, out.Detail, c.code)
		}
	}
	f.wantRecord(0, 0)
	old := houseFarm(t, build.RulesGuarded, 3) // as a command that they do not know
	old.refused(build.CodeNotAllowed, old.refute(id, nil))
	old.refused(build.CodeMalformed, old.command(old.workers[0], build.TypeRefuteAnswer, old.refutation(id, nil)))
}

func TestRefutationNeedsAFirmResult(t *testing.T) {
	f := houseFarm(t, 0, 3)
	flaky := f.answeredShift(script("abc", "def", ""))
	f.refused(build.CodeWrongState, f.refute(flaky, func(m *build.RefuteAnswer) { m.Delivered = manifestOf("a") }))
	for _, r := range f.replicas {
		for _, k := range f.workers[1:] {
			r.Suspend(build.AccountID(k), ID{})
		}
	}
	f.refused(build.CodeRefused, f.refute(f.answeredShift(allHave("right")), nil))
	f.wantRecord(0, 0)
}

func TestPlayingDeadIsRefuted(t *testing.T) {
	f := houseFarm(t, 0, 4)
	id := f.submit(0, f.namedTerms(0))
	f.tick(f.genesis.Params.LeaseMillis)
	f.must(f.refute(f.finishedShift(id, allHave("right")), nil))
	f.wantRecord(3, 1)
}

// A worker that left the row of its answer out, or claimed a limit, would keep its signature out of the log.
func TestClaimedLimitIsRefuted(t *testing.T) {
	f := houseFarm(t, 0, 4)
	id := f.submit(0, f.namedTerms(0))
	if l := f.state().Assignments(build.AccountID(f.workers[0])).Leases[0]; l.MayLeaveOut {
		t.Error("the named builder may leave rows out")
	}
	f.finishedShift(id, func(w int, _ *build.Attempt) (string, build.Status) {
		return "right", map[bool]build.Status{true: build.StatusTimeout, false: build.StatusExited}[w == 0]
	})
	f.must(f.refute(id, nil))
	f.wantRecord(3, 1)
}

func TestRotationDisownsOnlyOldAnswers(t *testing.T) {
	f := houseFarm(t, 0, 4)
	f.must(f.rotate(f.workers[0], key("fresh", 1)))
	f.current = map[ID][]byte{build.AccountID(f.workers[0]): key("fresh", 1)}
	f.must(f.refute(f.answeredShift(allHave("right")), nil))
	f.tick(answerMillis)
	f.refused(build.CodeBadSignature, f.refute(f.answeredShift(allHave("right")), nil))
}

func TestForgedAnswersAreOutvotedByTheirVerdicts(t *testing.T) {
	f := houseFarm(t, 0, 4)
	for n := uint32(1); n <= 3; n++ {
		f.must(f.refute(f.answeredShift(forges), nil))
		f.wantRecord(min(10*n, build.SuspensionPoints), n)
	}
}

// An action writes the date, and is built again on the next day. Or somebody shows a signature of an earlier day
// again and again.
func TestDatesAndOldSignaturesSuspendNobody(t *testing.T) {
	yesterday := func(_ int, a *build.Attempt) (string, build.Status) {
		return map[bool]string{true: "told", false: "right"}[a.Round == build.RoundFirst && a.Seat == 0], build.StatusExited
	}
	for _, of := range []outcome{yesterday, allHave("right")} {
		f := houseFarm(t, 0, 4)
		for range 20 {
			f.must(f.refute(f.answeredShift(of), nil))
		}
		f.wantRecord(12, 20)
		f.same()
	}
}
