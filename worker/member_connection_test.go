package worker

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
	"gavel/internal/node/daemon"
	"gavel/internal/testkit/httpfakes"
	"gavel/raftfsm/build"
)

func TestAWorkerTellsThatItsProxyRefuses(t *testing.T) {
	p, dir := httpfakes.StartProxy(t, nil), t.TempDir()
	ctx, cancel := context.WithCancelCause(t.Context())
	progress := daemon.NewProgress(daemon.Host{Tell: func(_ daemon.Condition, sentence string) { cancel(errors.New(sentence)) }})
	_, err := dial(ctx, Config{Dir: dir, Endpoints: []string{"one.example:7300"}}, Surroundings{}, build.Sandbox{}, nil, &daemon.Contact{Log: slog.New(slog.DiscardHandler)}, progress)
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
		_, err := dial(ctx, Config{Dir: t.TempDir(), Endpoints: []string{"127.0.0.1:1"}}, in, build.Sandbox{}, nil, &daemon.Contact{Log: slog.New(slog.DiscardHandler)}, progress)
		if ctx.Err() == nil || len(told) != 1 || !strings.Contains(told[0], "no coordinator answers at 127.0.0.1:1") || !strings.Contains(told[0], "nobody listens") {
			t.Errorf("it ends with %v, and has told %q", err, told)
		}
	})
}

// The owner of a worker had to edit its configuration and restart it after the farm had moved.
func TestAWaitingWorkerDialsANewAddressInItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		path := filepath.Join(t.TempDir(), "worker.json")
		if err := os.WriteFile(path, []byte(`{"name": "w", "dir": ".", "key_file": "key", "operator": "o", "machine": "m", "pool": "p", "endpoints": ["127.0.0.1:1"]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := ReadConfig(path)
		if err := errors.Join(err, farmdir.EditEndpoints(path, func([]string) []string { return []string{"127.0.0.2:1"} })); err != nil {
			t.Fatal(err)
		}
		var followed atomic.Bool
		in := Surroundings{Dial: func(_ context.Context, address string) (net.Conn, error) {
			followed.CompareAndSwap(false, address == "127.0.0.2:1")
			return nil, errors.New("nobody listens")
		}}
		_, err = dial(ctx, c, in, build.Sandbox{}, nil, &daemon.Contact{Log: slog.New(slog.DiscardHandler)}, nil)
		if !followed.Load() {
			t.Errorf("it has not dialled the new address: %v", err)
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
