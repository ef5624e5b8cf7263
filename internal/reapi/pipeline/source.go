package pipeline

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// workerPrefix begins the name of the worker in a result. A build has several workers, and what
// they have in common is the build.
const workerPrefix = "gavel build "

// directPrefix begins the name of the worker in a direct answer, which has no build yet.
const directPrefix = "gavel direct answer of "

// WorkerOf names a build where REAPI names a worker.
func WorkerOf(id [32]byte) string { return workerPrefix + hex.EncodeToString(id[:]) }

// rowInfix stands between a build and the number of an action that it has built with others.
const rowInfix = " action "

// RowOf names an action of a shift where REAPI names a worker.
func RowOf(id [32]byte, row int) string { return WorkerOf(id) + rowInfix + strconv.Itoa(row) }

// BuildOf returns the build that WorkerOf or RowOf named. row is -1 if it was WorkerOf.
func BuildOf(worker string) (id [32]byte, row int, err error) {
	name, number, inShift := strings.Cut(worker, rowInfix)
	row = -1
	if inShift {
		row, err = strconv.Atoi(number)
	}
	raw, bad := hex.DecodeString(strings.TrimPrefix(name, workerPrefix))
	if err != nil || bad != nil || len(raw) != len(id) || !strings.HasPrefix(worker, workerPrefix) || inShift && (row < 0 || row >= action.MaxRows) {
		return id, 0, fmt.Errorf("%.100q names no build of this farm", worker)
	}
	return [32]byte(raw), row, nil
}

// source names where an answer comes from, where REAPI names a worker.
func (a Answer) source() string {
	switch {
	case a.direct != nil:
		return directPrefix + a.direct.WorkerName
	case a.Row >= 0:
		return RowOf([32]byte(a.Build.Id), a.Row)
	}
	return WorkerOf([32]byte(a.Build.Id))
}

// Took returns how long the builder ran the answer's build, at least a millisecond.
func (a Answer) Took() time.Duration {
	millis := a.Build.RunMillis
	if isEarly(a.Build) {
		millis = a.Build.CommittedMillis - a.Build.StartedMillis
	}
	return time.Duration(max(1, millis)) * time.Millisecond
}

// keepable reports whether the action cache may have an answer.
func (a Answer) keepable() bool {
	_, stdout := a.Sealed[cas.Digest{Hash: a.Result.StdoutDigest.GetHash(), Size: a.Result.StdoutDigest.GetSizeBytes()}]
	_, stderr := a.Sealed[cas.Digest{Hash: a.Result.StderrDigest.GetHash(), Size: a.Result.StderrDigest.GetSizeBytes()}]
	return a.Result.ExitCode == 0 && !a.Of.cacheless && a.Fault() == nil && !stdout && !stderr
}

// metadata says who made a result and when, by this machine's clock.
func (a Answer) metadata(now time.Time) *repb.ExecutedActionMetadata {
	b := a.Build
	if a.direct != nil {
		b = &gavelv1.Build{CommittedMillis: a.direct.Took.Milliseconds()}
	}
	last := max(b.SettledMillis, b.VerdictMillis, b.CommittedMillis)
	at := func(farmMillis int64) *timestamppb.Timestamp {
		return timestamppb.New(now.Add(time.Duration(farmMillis-last) * time.Millisecond))
	}
	started := b.StartedMillis
	if a.run != nil { // a row took only a part of its shift's time, and clients show this as a test's duration
		started = max(b.AwardedMillis, b.CommittedMillis-int64(min(a.run.TookMillis, build.MaxTimeoutMillis)))
	}
	return &repb.ExecutedActionMetadata{
		Worker: a.source(), QueuedTimestamp: at(b.SubmittedMillis), WorkerStartTimestamp: at(b.AwardedMillis),
		ExecutionStartTimestamp: at(started), ExecutionCompletedTimestamp: at(b.CommittedMillis), WorkerCompletedTimestamp: at(last),
	}
}
