package worker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/node/daemon"
	"gavel/internal/testkit/httpfakes"
	"gavel/raftfsm/build"
)

func TestAWorkerTellsThatItsProxyRefuses(t *testing.T) {
	p, dir := httpfakes.StartProxy(t, nil), t.TempDir()
	ctx, cancel := context.WithCancelCause(t.Context())
	progress := daemon.NewProgress(daemon.Host{Tell: func(_ daemon.Condition, sentence string) { cancel(errors.New(sentence)) }})
	_, err := dial(ctx, Config{Dir: dir, Endpoints: []string{"one.example:7300"}}, Surroundings{}, build.Sandbox{}, nil, slog.New(slog.DiscardHandler), progress)
	p.Blamed(t, err)
	p.Blamed(t, context.Cause(ctx))
}

func TestAWorkerTellsOnceThatNoCoordinatorAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		var told []string
		progress := daemon.NewProgress(daemon.Host{Tell: func(_ daemon.Condition, sentence string) { told = append(told, sentence) }})
		in := Surroundings{Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("nobody listens") }}
		_, err := dial(ctx, Config{Dir: t.TempDir(), Endpoints: []string{"127.0.0.1:1"}}, in, build.Sandbox{}, nil, slog.New(slog.DiscardHandler), progress)
		if ctx.Err() == nil || len(told) != 1 || !strings.Contains(told[0], "no coordinator answers at 127.0.0.1:1") {
			t.Errorf("it ends with %v, and has told %q", err, told)
		}
	})
}

// restoredFarm is a farm whose newest roster is a recovery.
type restoredFarm struct {
	Farm
	lateRosters
}

// After a restore a worker that had joined since the backup was told that its operator was not admitted, or that the admin had removed it.
func TestAWorkerThatARestoreHasLostIsToldSo(t *testing.T) {
	b := newBench(t, nil)
	if err := b.w.addRecoveryHint(errExpired); err != errExpired {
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
