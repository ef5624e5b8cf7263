package buildevents

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// printedEvent has the fields of an event of --build_event_json_file that a Reader needs.
type printedEvent struct {
	ID       printedID
	Children []printedID
	Progress *struct{ Stdout, Stderr string }
	Aborted  *struct{ Reason string }
	Started  *struct {
		UUID, Command   string
		StartTimeMillis printedMillis
		StartTime       time.Time
	}
	Completed   *struct{ Success bool }
	TestSummary *struct {
		OverallStatus          string
		TotalRunDurationMillis printedMillis
	}
	Finished *struct {
		ExitCode         *struct{ Code int64 }
		FinishTimeMillis printedMillis
		FinishTime       time.Time
	}
	WorkspaceStatus *struct{ Item []struct{ Key, Value string } }
	BuildMetadata   *struct{ Metadata map[string]string }
}

type printedID struct {
	Pattern                                        *struct{ Pattern []string }
	TargetCompleted, TargetConfigured, TestSummary *struct{ Label string }
}

// printedMillis is a 64-bit number, which protobuf's JSON has as a string.
type printedMillis string

// or returns the number, or else the time t. Newer versions of Bazel deprecate the number.
func (m printedMillis) or(t time.Time) uint64 {
	millis, err := strconv.ParseUint(string(m), 10, 63)
	if err != nil {
		return uint64(max(0, t.UnixMilli()))
	}
	return millis
}

// The values of Bazel's enums that a Reader knows.
var (
	testStatuses = map[string]uint64{"PASSED": 1, "FLAKY": 2, "TIMEOUT": 3, "FAILED": 4, "REMOTE_FAILURE": 6, "FAILED_TO_BUILD": 7}
	abortReasons = map[string]uint64{"LOADING_FAILURE": loadingFailure, "ANALYSIS_FAILURE": analysisFailure}
)

// FromJSON converts a line of Bazel's --build_event_json_file to an encoded BuildEvent. The event has only the fields that a
// Reader reads, and is nil if the line has none of them. invocation is the id of the invocation if the event starts one.
func FromJSON(line []byte) (event []byte, invocation string, _ error) {
	var p printedEvent
	if err := json.Unmarshal(line, &p); err != nil {
		return nil, "", fmt.Errorf("reading a build event: %w", err)
	}
	number, payload := p.payload()
	if number == 0 {
		return nil, "", nil
	}
	e := message(nil).with(eventID, p.ID.encode())
	if p.Started != nil {
		invocation = p.Started.UUID
		for _, child := range p.Children {
			if child.Pattern != nil {
				e = e.with(eventChildren, child.encode())
			}
		}
	}
	return e.with(number, payload), invocation, nil
}

// payload returns the field of the event that says what has happened. The number is 0 if a Reader would ignore it.
func (p *printedEvent) payload() (_ protowire.Number, m message) {
	switch {
	case p.Progress != nil && p.Progress.Stdout+p.Progress.Stderr != "":
		return eventProgress, m.withText(progressStdout, p.Progress.Stdout).withText(progressStderr, p.Progress.Stderr)
	case p.Aborted != nil:
		return eventAborted, m.withNumber(abortReason, abortReasons[p.Aborted.Reason])
	case p.Started != nil:
		return eventStarted, m.withNumber(startedMillis, p.Started.StartTimeMillis.or(p.Started.StartTime)).withText(startedCommand, p.Started.Command)
	case p.Completed != nil && p.Completed.Success:
		return eventTargetComplete, m.withNumber(targetSuccess, 1)
	case p.Completed != nil:
		return eventTargetComplete, nil
	case p.TestSummary != nil:
		m = m.withNumber(testStatus, testStatuses[p.TestSummary.OverallStatus])
		return eventTestSummary, m.withNumber(testMillis, p.TestSummary.TotalRunDurationMillis.or(time.Time{}))
	case p.Finished != nil:
		if exit := p.Finished.ExitCode; exit != nil {
			m = m.with(finishedExit, message(nil).withNumber(exitCode, uint64(exit.Code)))
		}
		return eventFinished, m.withNumber(finishedMillis, p.Finished.FinishTimeMillis.or(p.Finished.FinishTime))
	case p.WorkspaceStatus != nil:
		for _, item := range p.WorkspaceStatus.Item {
			m = m.withSource(item.Key, item.Value)
		}
		return eventWorkspaceStatus, m
	case p.BuildMetadata != nil:
		for _, key := range slices.Sorted(maps.Keys(p.BuildMetadata.Metadata)) {
			m = m.withSource(key, p.BuildMetadata.Metadata[key])
		}
		return eventBuildMetadata, m
	}
	return 0, nil
}

func (id printedID) encode() (m message) {
	switch {
	case id.Pattern != nil:
		for _, pattern := range id.Pattern.Pattern {
			m = m.withText(1, pattern)
		}
		return message(nil).with(idPattern, m)
	case id.TargetCompleted != nil:
		return m.with(idTargetCompleted, m.withText(1, id.TargetCompleted.Label))
	case id.TargetConfigured != nil:
		return m.with(idTargetConfigured, m.withText(1, id.TargetConfigured.Label))
	case id.TestSummary != nil:
		return m.with(idTestSummary, m.withText(1, id.TestSummary.Label))
	}
	return nil
}

// withSource appends an item of the workspace status or the build metadata, if it names a branch or a commit.
func (m message) withSource(key, value string) message {
	for _, s := range sourceKeys {
		if s.key.MatchString(key) && s.value.MatchString(value) {
			return m.with(statusItem, message(nil).withText(itemKey, key).withText(itemValue, value))
		}
	}
	return m
}

func (m message) with(number protowire.Number, value message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, number, protowire.BytesType), value)
}

func (m message) withText(number protowire.Number, text string) message {
	return m.with(number, message(text))
}

func (m message) withNumber(number protowire.Number, value uint64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, number, protowire.VarintType), value)
}
