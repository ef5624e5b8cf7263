package worker

import (
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// restoredFarm is a farm whose newest roster is a recovery.
type restoredFarm struct {
	Farm
	lateRosters
}

// After a restore a worker that had joined since the backup was told that its operator was not admitted, or that the admin had removed it.
func TestAWorkerThatARestoreHasLostIsToldSo(t *testing.T) {
	b := newBench(t, nil)
	if err := b.w.orLostByRecovery(errExpired); err != errExpired {
		t.Errorf("without a recovery: %v", err)
	}
	b.w.cluster = &restoredFarm{Farm: b.w.cluster, lateRosters: lateRosters{known: build.Rosters{{Recovery: &build.Recovery{}}}}}
	b.w.attendance.arrival.Store(&gavelv1.Assignments{})
	b.w.attendance.ends = make(chan error, 1)
	b.w.askedAttendance(nil, &gavelv1.Assignments{FarmMillis: 1, Attendance: &gavelv1.Attendance{}})
	if err := <-b.w.attendance.ends; !strings.HasPrefix(err.Error(), "the farm was restored") || !strings.Contains(err.Error(), "gavel worker join INVITATION --dir ") {
		t.Errorf("after a recovery: %v", err)
	}
}
