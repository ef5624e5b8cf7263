package builds

import (
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cmd/gavel/cli"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/verify/diff"
)

func TestOnlyEqualActionsHaveOutputsOfUnknownCause(t *testing.T) {
	built := func(argument string, exit uint32) *side {
		command, _ := proto.Marshal(&repb.Command{Arguments: []string{argument}})
		raw, _ := proto.Marshal(&repb.Action{Salt: command, InputRootDigest: &repb.Digest{Hash: strings.Split(cas.Empty.String(), "/")[0]}})
		a, err := explain.Decode(nil, raw, command)
		if err != nil {
			t.Fatal(err)
		}
		return &side{name: argument, action: a, result: &build.Manifest{Status: build.StatusExited, ExitCode: exit}}
	}
	for argument, unknown := range map[string]bool{"one": true, "two": false} {
		d, err := compare(t.Context(), display.Blobs{}, built("one", 0), built(argument, 3), diff.Options{})
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := d.Print(&cli.Terminal{Out: &out}, false); err != nil {
			t.Fatal(err)
		}
		if text := out.String(); d.Same || strings.Contains(text, "differently: 0 / 3") != unknown || strings.Contains(text, string(otherAction)) == unknown {
			t.Errorf("one and %s differ as\n%s", argument, text)
		}
	}
}
