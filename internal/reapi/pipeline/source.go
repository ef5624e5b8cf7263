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

// workerPrefix is the prefix of REAPI's worker field in a result's metadata. A build has several workers, so the
// field names the build instead.
const workerPrefix = "gavel build "

// directPrefix is the prefix of the worker field in a direct answer, which has no build yet.
const directPrefix = "gavel direct answer of "

// WorkerOf returns the value of REAPI's worker field for a build.
func WorkerOf(id [32]byte) string { return workerPrefix + hex.EncodeToString(id[:]) }

// rowInfix separates a build's id from the number of a row in its shift.
const rowInfix = " action "

// RowOf returns the value of REAPI's worker field for an action in a shift.
func RowOf(id [32]byte, row int) string { return WorkerOf(id) + rowInfix + strconv.Itoa(row) }

// BuildOf parses a value from WorkerOf or RowOf, and returns the build id and the row number. row is -1 for a
// value from WorkerOf.
func BuildOf(worker string) (id [32]byte, row int, err error) {
	name, number, inShift := strings.Cut(worker, rowInfix)
	row = -1
	if inShift {
		row, err = strconv.Atoi(number)
	}
	raw, bad := hex.DecodeString(strings.TrimPrefix(name, workerPrefix))
	if err != nil || bad != nil || len(raw) != len(id) || !strings.HasPrefix(worker, workerPrefix) || inShift && (row < 0 || row >= action.MaxRows) {
		return id, 0, fmt.Errorf("the result's worker field %.100q does not identify a build of this farm", worker)
	}
	return [32]byte(raw), row, nil
}

func (a Answer) source() string {
	switch {
	case a.direct != nil:
		return directPrefix + a.direct.WorkerName
	case a.Row >= 0:
		return RowOf([32]byte(a.Build.Id), a.Row)
	}
	return WorkerOf([32]byte(a.Build.Id))
}

// Took returns how long the builder ran, and at least a millisecond. For an action that was built in a batch, that is
// the time of the whole batch.
func (a Answer) Took() time.Duration {
	millis := a.Build.RunMillis
	if isEarly(a.Build) {
		millis = a.Build.CommittedMillis - a.Build.StartedMillis
	}
	return time.Duration(max(1, millis)) * time.Millisecond
}

func (a Answer) keepable() bool {
	_, stdout := a.Sealed[cas.Digest{Hash: a.Result.StdoutDigest.GetHash(), Size: a.Result.StdoutDigest.GetSizeBytes()}]
	_, stderr := a.Sealed[cas.Digest{Hash: a.Result.StderrDigest.GetHash(), Size: a.Result.StderrDigest.GetSizeBytes()}]
	return a.Result.ExitCode == 0 && !a.Of.cacheless && a.Fault() == nil && !stdout && !stderr
}

// metadata returns an answer's REAPI execution metadata: where the result came from, and the time of each step.
// The times are converted from farm time to this machine's clock.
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
	if a.run != nil { // use the row's own time, not its shift's, because clients show this time as a test's duration
		started = max(b.AwardedMillis, b.CommittedMillis-int64(min(a.run.TookMillis, build.MaxTimeoutMillis)))
	}
	return &repb.ExecutedActionMetadata{
		Worker: a.source(), QueuedTimestamp: at(b.SubmittedMillis), WorkerStartTimestamp: at(b.AwardedMillis),
		ExecutionStartTimestamp: at(started), ExecutionCompletedTimestamp: at(b.CommittedMillis), WorkerCompletedTimestamp: at(last),
	}
}
