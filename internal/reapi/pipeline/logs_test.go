package pipeline_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

func prepareWithLogs(t *testing.T, f *fakefarm.Farm, dir, patterns string, outputs ...string) (*pipeline.Prepared, error) {
	named, command := addMessage(t, f, &repb.Command{Arguments: []string{"make"}, WorkingDirectory: dir, OutputPaths: outputs})
	asked := &repb.Platform{Properties: []*repb.Platform_Property{{Name: platform.LogsProperty, Value: patterns}}}
	_, raw := addMessage(t, f, &repb.Action{CommandDigest: named, InputRootDigest: cas.Empty.Proto(), Platform: asked})
	return pipeline.Prepare(t.Context(), f.Store, platform.Farm{}, raw, command)
}

func TestAClientGetsItsLogBesideTheResult(t *testing.T) {
	file := func(name string) []build.Output {
		return []build.Output{{Path: name, Type: build.OutputFile, Digest: cas.Of([]byte(name)).Sum(), Size: uint64(len(name))}}
	}
	for _, dir := range []string{"", "main"} {
		f := fakefarm.New(t)
		p, err := prepareWithLogs(t, f, dir, "*.log", "a/build.log", "b/lib.a")
		if err != nil {
			t.Fatal(err)
		}
		for _, raw := range p.Blobs {
			f.Add(raw)
		}
		if inputs, err := tree.Load(t.Context(), f.Store, p.Action.InputRoot, tree.Limits{}); err != nil || inputs.TypeOf(strings.TrimPrefix(dir+"/a", "/")) != tree.Dir {
			t.Errorf("in %q the inputs lack the log's directory: %v", dir, err)
		}
		m := &build.Manifest{Status: build.StatusExited, Outputs: file("b/lib.a")}
		r, _, blobs, err := pipeline.ResultOf(p.Action, m, &sideoutputs.Run{Files: file("a/build.log")})
		if err != nil || len(r.OutputFiles) != 2 || r.OutputFiles[0].Path != "a/build.log" || len(blobs) != 2 || len(m.Outputs) != 1 {
			t.Fatalf("in %q the result is %v, with the blobs %v: %v", dir, r, blobs, err)
		}
		r.ExecutionMetadata = new(repb.ExecutedActionMetadata)
		pipeline.Describe(r.ExecutionMetadata, false, pipeline.ComparedOf(p.Action, m, nil, -1))
		if logs := pipeline.LogsOf(r); !slices.Equal(logs, []string{"a/build.log"}) {
			t.Errorf("in %q the metadata names the logs %q", dir, logs)
		}
	}
}

// A check exempts an input with such a name, so a worker must not choose its bytes.
func TestALogCannotHaveANameOfBazelsOwnFiles(t *testing.T) {
	if _, err := prepareWithLogs(t, fakefarm.New(t), "", "lib.*", "lib.params"); !errors.Is(err, action.ErrMalformed) || !strings.Contains(err.Error(), "cannot be a log") {
		t.Errorf("the error is %v", err)
	}
}
