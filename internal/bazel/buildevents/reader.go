// Package buildevents turns Bazel's build events into notes for the farm's web pages. It reads only the fields on an
// allow-list: the command, the target patterns, the branch and commit, the outcomes of targets and tests, times, and
// the console output. So options, headers and the environment cannot reach a note. The console output is encrypted.
//
// The field numbers are those of build_event_stream.proto in Bazel's source.
package buildevents

import (
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/lazyregexp"
)

// The states of an invocation, in the detail of a note of KIND_STATE.
const (
	Running   = "running"
	Succeeded = "succeeded"
	Failed    = "failed"
	Cancelled = "cancelled" // as by Ctrl-C
	Ended     = "ended"     // Bazel did not say how
)

// NotConfirmed is the detail of a note of KIND_DIFFERS if Bazel was given a wrong result before the verdict.
const NotConfirmed = "the early answer was not confirmed"

// Incomplete marks an invocation some of whose events or notes were dropped. It is sent as the field Detail of an
// InvocationNote whose field Kind is not set.
const Incomplete = "incomplete"

// NotesPause is how long a front end collects notes before it sends them, so that a busy farm gets few calls.
const NotesPause = 500 * time.Millisecond

// Heartbeat is the interval at which a front end repeats the state Running while Bazel is connected. An invocation
// counts as ended if it has had no note for the duration Silence.
const (
	Heartbeat = time.Minute
	Silence   = 10 * Heartbeat
)

// The fields of a BuildEvent that are read.
const (
	eventID              = 1
	eventChildren        = 2
	eventProgress        = 3
	eventAborted         = 4
	eventStarted         = 5
	eventTargetComplete  = 8
	eventTestSummary     = 9
	eventFinished        = 14
	eventWorkspaceStatus = 16
	eventBuildMetadata   = 26
)

// The fields of a BuildEventId that are read. Field 1 of each is a label or a pattern.
const (
	idProgress         = 2
	idPattern          = 4
	idTargetCompleted  = 5
	idTestSummary      = 7
	idTargetConfigured = 16
)

// The fields within these events that are read, and the values of an enum.
const (
	progressStdout, progressStderr = 1, 2
	startedMillis, startedCommand  = 2, 5
	finishedMillis, finishedExit   = 2, 3
	exitCode                       = 2
	targetSuccess                  = 1
	testStatus, testMillis         = 5, 9
	statusItem, itemKey, itemValue = 1, 1, 2
	abortReason                    = 1

	loadingFailure, analysisFailure = 5, 6
	exitInterrupted                 = 8
)

// testEnds maps values of Bazel's enum TestStatus to words. A test with any other status did not run.
var testEnds = map[uint64]string{1: "passed", 2: "flaky", 3: "timed out", 4: "failed", 6: "failed", 7: "failed to build"}

// sourceKeys lists the items that are read from Bazel's workspace status and build metadata. An item is read only if
// its key is a usual one for a commit or a branch, and its value looks like one.
var sourceKeys = []struct {
	kind       gavelv1.InvocationNote_Kind
	key, value *lazyregexp.Regexp
}{
	{gavelv1.InvocationNote_KIND_COMMIT, lazyregexp.New(`^(STABLE_)?(BUILD_SCM_REVISION|COMMIT_SHA|GIT_COMMIT)$`), lazyregexp.New(`^([0-9a-f]{7,64})$`)},
	{gavelv1.InvocationNote_KIND_BRANCH, lazyregexp.New(`^(STABLE_)?(BUILD_SCM_BRANCH|BRANCH_NAME|GIT_BRANCH)$`), lazyregexp.New(`^(?:refs/heads/)?([^\pC\pZ:]+)$`)},
}

// Reader reads one stream of events.
type Reader struct {
	invocation  string
	take        func(*gavelv1.InvocationNote)
	console     console
	beganMillis uint64
	finished    bool
	noted       map[gavelv1.InvocationNote_Kind]bool // of sourceKeys
}

// NewReader returns a Reader that passes each note of an invocation to take. If key is nil, console output is dropped.
func NewReader(invocation string, key *Key, take func(*gavelv1.InvocationNote)) *Reader {
	r := &Reader{invocation: invocation, take: take, noted: map[gavelv1.InvocationNote_Kind]bool{}}
	r.console = console{key: key, invocation: invocation, take: r.note}
	r.note(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: Running})
	return r
}

func (r *Reader) note(n *gavelv1.InvocationNote) {
	n.Invocation = r.invocation
	r.take(n)
}

// Read reads an encoded BuildEvent. It skips what is malformed.
func (r *Reader) Read(sequence int64, event []byte) {
	e := message(event)
	id := e.field(eventID)
	if progress := e.field(eventProgress); progress != nil {
		r.console.write(sequence, progress.field(progressStderr), progress.field(progressStdout))
	} else if started := e.field(eventStarted); started != nil {
		r.started(started, e)
	} else if status := e.field(eventWorkspaceStatus); status != nil {
		r.noteSource(status, false)
	} else if metadata := e.field(eventBuildMetadata); metadata != nil {
		r.noteSource(metadata, true)
	} else if target := e.field(eventTargetComplete); target != nil {
		r.target(id.field(idTargetCompleted), target.number(targetSuccess) != 0)
	} else if why := e.field(eventAborted).number(abortReason); why == loadingFailure || why == analysisFailure {
		r.target(id.field(idTargetCompleted), false)
		r.target(id.field(idTargetConfigured), false)
	} else if test := e.field(eventTestSummary); testEnds[test.number(testStatus)] != "" {
		r.note(&gavelv1.InvocationNote{
			Kind: gavelv1.InvocationNote_KIND_TEST, Target: label(id.field(idTestSummary)), Detail: testEnds[test.number(testStatus)], RunMillis: int64(test.number(testMillis)),
		})
	} else if finished := e.field(eventFinished); finished != nil {
		r.finish(finished)
	}
}

// ReadCut reads a truncated BuildEvent. The beginning of the event is enough to learn whether a target with very many
// files has succeeded.
func (r *Reader) ReadCut(event []byte) {
	id := message(event).field(eventID)
	if target := message(event).partialField(eventTargetComplete); len(target) > 1 {
		r.target(id.field(idTargetCompleted), target.number(targetSuccess) != 0)
	} else if id == nil || id.field(idProgress) != nil {
		r.console.withhold = [2]redactor{{afterGap: true}, {afterGap: true}}
	}
}

func label(id message) string { return string(id.field(1)) }

func (r *Reader) started(started, event message) {
	r.beganMillis = started.number(startedMillis)
	command := []string{string(started.field(startedCommand))}
	for child := range event.fields(eventChildren) {
		for pattern := range child.field(idPattern).fields(1) {
			command = append(command, string(pattern))
		}
	}
	r.note(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_COMMAND, Detail: strings.Join(command, " ")})
}

// noteSource adds notes with the branch and the commit, from the items of a workspace status or build metadata event. Build
// metadata comes from the command line, so it overrides the workspace status.
func (r *Reader) noteSource(items message, overrides bool) {
	for item := range items.fields(statusItem) {
		for _, s := range sourceKeys {
			if !s.key.Match(item.field(itemKey)) || r.noted[s.kind] && !overrides {
				continue
			}
			if m := s.value.FindSubmatch(item.field(itemValue)); m != nil && string(m[1]) != "HEAD" { // git's word for no branch
				r.noted[s.kind] = true
				r.note(&gavelv1.InvocationNote{Kind: s.kind, Detail: string(m[1])})
			}
		}
	}
}

func (r *Reader) target(id message, built bool) {
	n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_TARGET, Target: label(id), Detail: Failed}
	if built {
		n.Detail = "built"
	}
	if n.Target != "" {
		r.note(n)
	}
}

func (r *Reader) finish(finished message) {
	n := &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: Failed}
	if exit := finished.field(finishedExit); exit != nil && exit.number(exitCode) == 0 {
		n.Detail = Succeeded
	} else if exit.number(exitCode) == exitInterrupted {
		n.Detail = Cancelled
	}
	if end := finished.number(finishedMillis); r.beganMillis > 0 && end > r.beganMillis {
		n.RunMillis = int64(end - r.beganMillis)
	}
	r.finished = true
	r.note(n)
}

// Close emits the remaining notes. Call it when the stream has ended or broken.
func (r *Reader) Close() {
	r.console.close()
	if !r.finished {
		r.note(&gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_STATE, Detail: Ended})
	}
}
