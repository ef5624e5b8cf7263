package buildevents

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// printedRun has events as Bazel prints them. Each field that no page needs has the word SECRET.
const printedRun = `{"id":{"started":{}},"children":[{"progress":{}},{"pattern":{"pattern":["//a/...","//b"]}}],"started":{"uuid":"u","startTimeMillis":"1000","optionsDescription":"--remote_header=SECRET","command":"test","workingDirectory":"/SECRET"}}
{"id":{"unstructuredCommandLine":{}},"unstructuredCommandLine":{"args":["--client_env=KEY=SECRET"]}}
{"id":{"workspaceStatus":{}},"workspaceStatus":{"item":[{"key":"BUILD_USER","value":"SECRET"},{"key":"GIT_BRANCH","value":"main"},{"key":"GIT_COMMIT","value":"SECRET"}]}}
{"id":{"buildMetadata":{}},"buildMetadata":{"metadata":{"COMMIT_SHA":"0123abcd","TOKEN":"SECRET"}}}
{"id":{"targetCompleted":{"label":"//a:built"}},"completed":{"success":true,"importantOutput":[{"name":"SECRET"}]}}
{"id":{"targetCompleted":{"label":"//a:broken"}},"completed":{"failureDetail":{"message":"SECRET"}}}
{"id":{"targetConfigured":{"label":"//a:wrong"}},"aborted":{"reason":"ANALYSIS_FAILURE","description":"SECRET"}}
{"id":{"targetCompleted":{"label":"//a:skipped"}},"aborted":{"reason":"SKIPPED"}}
{"id":{"testSummary":{"label":"//b:b"}},"testSummary":{"overallStatus":"TIMEOUT","totalRunDurationMillis":"70"}}
{"id":{"buildFinished":{}},"finished":{"exitCode":{"name":"TESTS_FAILED","code":3},"finishTime":"1970-01-01T00:00:03.500Z"}}
`

func TestPrintedEventsGiveTheNotesOfAPage(t *testing.T) {
	var got []string
	r := NewReader("u", nil, func(n *gavelv1.InvocationNote) {
		got = append(got, fmt.Sprintf("%s %s %s %d", strings.TrimPrefix(n.Kind.String(), "KIND_"), n.Target, n.Detail, n.RunMillis))
	})
	for i, line := range slices.Collect(strings.Lines(printedRun)) {
		event, invocation, err := FromJSON([]byte(line))
		if err != nil || bytes.Contains(event, []byte("SECRET")) || (invocation == "u") != (i == 0) {
			t.Errorf("%s gives %q of the invocation %q: %v", line, event, invocation, err)
		}
		r.Read(int64(i+1), event)
	}
	want := []string{
		"STATE  running 0", "COMMAND  test //a/... //b 0", "BRANCH  main 0", "COMMIT  0123abcd 0", "TARGET //a:built built 0", "TARGET //a:broken failed 0",
		"TARGET //a:wrong failed 0", "TEST //b:b timed out 70", "STATE  failed 2500",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the notes are\n%q, want\n%q", got, want)
	}
}

func FuzzFromJSON(f *testing.F) {
	for line := range strings.Lines(printedRun) {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if event, _, _ := FromJSON(line); len(message(event).rest()) > 0 {
			t.Errorf("%q gives the malformed event %q", line, event)
		}
	})
}
