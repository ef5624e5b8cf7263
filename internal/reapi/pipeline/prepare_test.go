package pipeline_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/testkit/fakefarm"
)

// addMessage stores a message, and returns its digest and its bytes.
func addMessage(t *testing.T, f *fakefarm.Farm, m proto.Message) (*repb.Digest, []byte) {
	raw, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	f.Add(raw)
	return cas.Of(raw).Proto(), raw
}

func TestPrepareTakesUnusualOutputsAndInputs(t *testing.T) {
	marked := &repb.NodeProperties{Properties: []*repb.NodeProperty{{Name: "bazel_tool_input"}}}
	for name, c := range map[string]struct {
		dir, output string
		root        *repb.Directory
		want        []string // the farm's inputs
	}{
		"everything":         {"", "", &repb.Directory{}, nil},
		"the working one":    {"a/b", ".", &repb.Directory{}, []string{"a", "a/b"}},
		"beside the working": {"a/b", "../gen/x", &repb.Directory{}, []string{"a", "a/b", "a/gen"}},
		"a marked tool":      {"", "o/x", &repb.Directory{Files: []*repb.FileNode{{Name: "cc", Digest: cas.Empty.Proto(), NodeProperties: marked}}}, []string{"cc", "o"}},
		"an absolute link":   {"", "x", &repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "/usr/bin/python3"}}}, []string{"l"}},
		"a winding link":     {"", "x", &repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "a/../b"}}}, []string{"l"}},
	} {
		f := fakefarm.New(t)
		root, _ := addMessage(t, f, c.root)
		named, command := addMessage(t, f, &repb.Command{Arguments: []string{"cc"}, WorkingDirectory: c.dir, OutputPaths: []string{c.output}})
		_, raw := addMessage(t, f, &repb.Action{CommandDigest: named, InputRootDigest: root})
		p, err := pipeline.Prepare(t.Context(), f.Store, platform.Farm{}, raw, command)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, raw := range p.Blobs {
			f.Add(raw)
		}
		inputs, err := tree.Load(t.Context(), f.Store, p.Action.InputRoot, tree.Limits{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var got []string
		_ = inputs.Walk(func(e tree.Entry) error { got = append(got, e.Path); return nil })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the inputs are %q, want %q", name, got, c.want)
		}
	}
}

// Two such actions would not fit the result of one shift.
func TestAnActionWithVeryManyOutputsSharesNoShift(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		before := r.learn()
		calls := r.beginAll(jobs("a", rows/2, short))
		wide := job{Name: "wide", Takes: short}
		r.farm.Upload(wide)
		c := &repb.Command{Arguments: []string{"cc", wide.Name}, OutputPaths: []string{"out/" + wide.Name}}
		for i := range 100_000 {
			c.OutputPaths = append(c.OutputPaths, fmt.Sprintf("out/a/rather/long/path/of/a/generated/file/%d", i))
		}
		named, _ := addMessage(r.T, r.farm, c)
		_, raw := addMessage(r.T, r.farm, &repb.Action{CommandDigest: named, InputRootDigest: cas.Empty.Proto()})
		calls = append(calls, r.execute(wide, pipeline.Action{Name: cas.Of(raw)}))
		synctest.Wait()
		r.right(append(calls, r.beginAll(jobs("b", rows/2, short))...)...)
		for _, b := range r.farm.Builds()[before:] {
			if slices.Contains(b.Jobs, wide.Name) && len(b.Jobs) > 1 {
				r.Errorf("it was built with %q", b.Jobs)
			}
		}
	})
}
