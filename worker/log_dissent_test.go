package worker

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// validated has the worker validate a failing test that prints a text, and then restarts the worker.
func validated(t *testing.T, printed string) (*answering, assignment, wantedLog) {
	b := annexing(t, sandbox.Result{})
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
		fmt.Fprint(s.Log, printed)
		s.Log = nil // or writeOutputs would print too
		_, err := writeOutputs(s, "report")
		return sandbox.Result{Status: sandbox.Exited, ExitCode: 1}, err
	}
	l := b.parsed(b.assignment("l", false))
	l.action, l.account, l.rules = b.rows[1].Digest, "a", build.RulesAssured
	b.put(b.w.executor.serve(t.Context(), l))
	b.restart()
	return b, l, wantedLog{build: l.build, assignment: l.id, key: b.sealKeys[0].Public()}
}

func TestAValidatorSendsItsLogAndReportsOnlyWhenAsked(t *testing.T) {
	long := strings.Repeat("line\n", 300_000) + "FAIL\n" // more than one call
	for _, printed := range []string{"", long} {
		b, l, wanted := validated(t, printed)
		if len(b.farm.chunks) > 0 {
			t.Fatal("a validator sent its log unasked")
		}
		for range 2 { // the farm still asks after a restart
			b.put(b.w.executor.sendWanted(t.Context(), wanted))
		}
		if got := b.printed(l); got != printed || len(b.farm.chunks[l.id]) < 2 {
			t.Errorf("the requester reads %d bytes, want %d between two marks", len(got), len(printed))
		}
		l.id = buildlog.ReportsID(l.id)
		reports, err := buildlog.Unpack([]byte(b.printed(l)))
		if err != nil || len(reports.Files) == 0 || !bytes.HasPrefix(reports.Files[0].Content, []byte("report ")) {
			t.Errorf("the reports are %+v, %v", reports, err)
		}
	}
}

func TestAValidatorKeepsBothEndsOfALongLog(t *testing.T) {
	printed := "first\n" + strings.Repeat("line\n", buildlog.MaxLogBytes/4) + "last\n"
	for limit, maximum := range map[int64]int{0: buildlog.MaxLogBytes, 1 << 20: 1 << 20} {
		b, l, wanted := validated(t, printed)
		wanted.bytes = limit
		b.put(b.w.executor.sendWanted(t.Context(), wanted))
		if got := b.printed(l); len(got) > maximum+1000 || !strings.HasPrefix(got, "first\n") || !strings.HasSuffix(got, "last\n") {
			t.Errorf("with the limit %d the log has %d bytes, or lacks an end", limit, len(got))
		}
	}
}

// A coordinator of an older release accepts only the builder's log.
func TestAWorkerSendsALogAgainUnlessTheFarmRefusesIt(t *testing.T) {
	b, _, wanted := validated(t, "FAIL\n")
	for code, again := range map[codes.Code]bool{codes.PermissionDenied: false, codes.Unavailable: true} {
		b.farm.onLog = func() error { return status.Error(code, "no") }
		if err := b.w.executor.sendWanted(t.Context(), wanted); (err != nil) != again {
			t.Errorf("%v gives %v", code, err)
		}
	}
}
