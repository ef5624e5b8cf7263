package bazelcall

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// sampleEvents uses a set of files before it names that set, as Bazel 4 does.
var sampleEvents = `{"started": {"workspaceDirectory": "/w"}}
{"structuredCommandLine": {"commandLineLabel": "canonical", "sections": [{"sectionLabel": "command options", "optionList": {"option": [
 {"combinedForm": "-c opt", "optionName": "compilation_mode", "optionValue": "opt"},
 {"combinedForm": "--copt=-D A", "optionName": "copt", "optionValue": "-D A"},
 {"combinedForm": "--config=ci", "optionName": "config", "optionValue": "ci"},
 {"combinedForm": "--bes_backend=x", "optionName": "bes_backend", "optionValue": "x"},
 {"combinedForm": "--action_env=HOME", "optionName": "action_env", "optionValue": "HOME"},
 {"combinedForm": "--action_env=UNSET", "optionName": "action_env", "optionValue": "UNSET"},
 {"combinedForm": "--client_env=HOME=/h", "optionName": "client_env", "optionValue": "HOME=/h", "metadataTags": ["HIDDEN"]},
 {"combinedForm": "--client_env=SECRET=s", "optionName": "client_env", "optionValue": "SECRET=s", "metadataTags": ["HIDDEN"]}]}}]}}
{"progress": {"stderr": "INFO: Using default value for --instrumentation_filter: \"^//[/:]\".\n"}}
{"id": {"targetCompleted": {"label": "//:Ã¼.txt", "configuration": {"id": "none"}}}, "completed": {}}
{"id": {"targetCompleted": {"label": "//:app", "aspect": "//:r.bzl%lint", "configuration": {"id": "c2"}}}, "completed": {}}
{"workspaceInfo": {"localExecRoot": "/root"}}
{"id": {"targetCompleted": {"label": "//:app", "configuration": {"id": "c1"}}}, "completed": {"outputGroup": [{"name": "default", "fileSets": [{"id": "1"}]}]}}
{"id": {"namedSet": {"id": "1"}}, "namedSetOfFiles": {"files": [{"name": "source.txt"}], "fileSets": [{"id": "0"}, {"id": "1"}]}}
{"id": {"namedSet": {"id": "0"}}, "namedSetOfFiles": {"files": [{"name": "app", "pathPrefix": ["bazel-out", "k8", "bin"], "digest": "` + strings.Repeat("ab", 32) + `"}]}}
{"id": {"testResult": {"label": "//:t"}}, "testResult": {"cachedLocally": true, "testActionOutput": [{"uri": "file:///root/bazel-out/k8/testlogs/a%20b/test.log"}]}}
{"lastMessage": true}
`

func TestEventsSayWhatWasBuiltAndWithWhichVariables(t *testing.T) {
	e, err := ReadEvents(strings.NewReader(sampleEvents))
	if err != nil {
		t.Fatal(err)
	}
	if outputs := e.Run.Outputs; len(outputs) != 1 || outputs[0].Path != "bazel-out/k8/bin/app" || outputs[0].Sum[31] != 0xab || outputs[0].Group != "default" {
		t.Errorf("the outputs are %v", outputs)
	}
	got := fmt.Sprint(e.Targets, e.KeptTests, e.Run.Variables, e.Run.ActionVariables, e.Run.Configurations, e.Run.Aspects, e.computed())
	if want := "[//:app //:ü.txt] [bazel-out/k8/testlogs/a b] map[HOME:[/h]] [HOME] map[//:app:c1] [//:r.bzl%lint] [--instrumentation_filter=^//[/:]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// With --aspects, a workspace with a target for another platform ended with status 81, because the query named that target.
func TestEventsLeaveOutATargetThatBazelHasSkipped(t *testing.T) {
	skipped := `{"id": {"targetCompleted": {"label": "//:windows", "aspect": "//:r.bzl%lint", "configuration": {"id": "c1"}}}, "completed": {"success": true}}
{"id": {"targetCompleted": {"label": "//:windows", "configuration": {"id": "c1"}}}, "aborted": {"reason": "SKIPPED"}}
{"id": {"targetCompleted": {"label": "//:app", "configuration": {"id": "c3"}}}, "aborted": {"reason": "SKIPPED"}}
`
	e, err := ReadEvents(strings.NewReader(skipped + sampleEvents))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(e.Targets), "[//:app //:ü.txt]"; got != want {
		t.Errorf("the targets are %s, want %s", got, want)
	}
}

func TestEventsThatLackAPartAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"the end":        strings.Replace(sampleEvents, `{"lastMessage": true}`, "", 1),
		"half an event":  sampleEvents[:len(sampleEvents)-5],
		"a set of files": strings.Replace(sampleEvents, `{"namedSet": {"id": "0"}}`, `{"namedSet": {"id": "9"}}`, 1),
	} {
		if _, err := ReadEvents(strings.NewReader(text)); err == nil {
			t.Errorf("events without %s are taken", name)
		}
	}
}

func FuzzReadEvents(f *testing.F) {
	f.Add(sampleEvents)
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := ReadEvents(strings.NewReader(text)); err == nil && e.Run.Workspace == "" {
			t.Error("events without a workspace are taken")
		}
	})
}

func TestTheQueryKeepsOnlyStartupLines(t *testing.T) {
	got := startupLines("build --copt=-g\r\n  startup --a \\\r\n --b\r\n# startup --no\nstartup:linux --c")
	if want := "startup --a  --b\nstartup:linux --c\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyOutputsAreDeleted(t *testing.T) {
	root := t.TempDir()
	source, link := filepath.Join(root, "source"), filepath.Join(root, "bazel-out", "link")
	for _, err := range []error{os.MkdirAll(filepath.Join(source, "file"), 0o755), os.Mkdir(filepath.Dir(link), 0o755), os.Symlink(source, link)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"source", "bazel-out/../source", "bazel-out", source} {
		if _, err := deleteOutput(root, name); err == nil {
			t.Errorf("%s is taken as an output", name)
		}
	}
	existed, err := deleteOutput(root, "bazel-out/link")
	if _, kept := os.Stat(filepath.Join(source, "file")); !existed || err != nil || kept != nil {
		t.Errorf("deleting a link gives %v and %v, and behind it %v", existed, err, kept)
	}
}
