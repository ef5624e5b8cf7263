package service

import (
	"bytes"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func (f *farm) logsWantedOf(w *party) (wanted []*gavelv1.WantedLog) {
	f.FSM.Read(func(st *raftfsm.State) { wanted = f.server.wantedLogs(st, w.ID()) })
	return wanted
}

// A flaky test passed on the builder and failed on a validator. The farm refused the validator's log.
func TestADissenterSendsItsLogAndReportsAfterTheVerdict(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	p := newProject(t, "flaky")
	passed, failed := result("x"), &build.Manifest{Status: build.StatusExited, ExitCode: 1}
	id := f.submit(p, "house")
	f.draw()
	holders, leases := f.assignments(id)
	builder := holders[0]
	f.commit(p, builder, id, leases[0], passed, attest.RoleBuilder)
	f.draw()
	holders, leases = f.assignments(id)
	validator, log := holders[0], leases[0]
	f.commit(p, validator, id, log, failed, attest.RoleValidator)
	f.openAll()

	var err error
	f.FSM.Read(func(st *raftfsm.State) {
		b, _ := st.Build(id)
		_, err = checkLogWriter(b, validator.ID(), log, st.Now())
	})
	if err == nil || f.logsWantedOf(validator) != nil {
		t.Fatal("a validator may send its log before the verdict")
	}

	holders, leases = f.assignments(id)
	for i, w := range holders {
		f.commit(p, w, id, leases[i], map[*party]*build.Manifest{builder: failed, validator: passed}[w], attest.RoleValidator)
	}
	f.openAll()
	wanted := f.logsWantedOf(validator)
	if len(wanted) != 2 || !bytes.Equal(wanted[0].Lease, log[:]) || wanted[0].OnlyReports {
		t.Fatalf("the validator is asked for %v", wanted)
	}
	if wanted := f.logsWantedOf(builder); len(wanted) != 2 || wanted[0].OnlyReports == wanted[1].OnlyReports {
		t.Errorf("the builder is asked for %v, want the reports of its first run and all of its second", wanted)
	}
	v, err := f.requester.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	check(t, err)
	if runs := buildlog.Failing(v); len(runs) != 2 || runs[0].Log != log {
		t.Fatalf("the failing runs are %+v", runs)
	}

	for _, text := range []build.ID{log, buildlog.ReportsID(log)} {
		chunks := f.logText(t, id, text, 0, "", "FAIL", "")
		for _, other := range []*party{builder, f.requester, f.stranger} {
			if _, err := other.AppendLog(ctx, id, text, 0, chunks); status.Code(err) != codes.PermissionDenied {
				t.Errorf("another account writes the validator's log: %v", err)
			}
		}
		_, err := validator.AppendLog(ctx, id, text, 0, chunks)
		check(t, err)
		got := ""
		for c, err := range f.requester.ReadRunLog(ctx, id, text) {
			check(t, err)
			plain, err := seal.OpenLog(f.seal, id, text, c.Offset, c.Data)
			check(t, err)
			got += string(plain)
		}
		if got != "FAIL" {
			t.Errorf("the requester reads %q", got)
		}
		for _, other := range []*party{builder, f.stranger} {
			var refusal error
			for _, refusal = range other.ReadRunLog(ctx, id, text) {
			}
			if status.Code(refusal) != codes.PermissionDenied {
				t.Errorf("another account reads the validator's log: %v", refusal)
			}
		}
	}
	if _, err := validator.AppendLog(ctx, id, build.ID{1}, 0, [][]byte{{1}}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a worker writes a log that the farm has not asked for: %v", err)
	}
	var flood [][]byte
	for range buildlog.MaxSealedBytes / maxLogChunkBytes {
		flood = append(flood, make([]byte, maxLogChunkBytes))
	}
	if _, err := validator.AppendLog(ctx, id, log, 3, flood); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a log above the limit gives %v", err)
	}
}
