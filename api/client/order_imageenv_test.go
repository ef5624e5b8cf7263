package client

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/base/imageenv"
	"gavel/internal/testkit/files"
	"gavel/verify/attest"
)

func TestImagesSurroundingsComeBehindTheRequesters(t *testing.T) {
	o := &Order{Dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(o.Dir, "build.sh"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	o.Action.Argv = []string{"./tool", "x"}
	o.Action.Env = []attest.EnvVar{{Name: "PATH", Value: "/mine"}, {Name: "Z", Value: "1"}}
	var said bytes.Buffer
	say := files.SayTo(&said)
	s := imageenv.Settings{Env: []string{"A=1", "PATH=/opt/bin", "ZZ=2"}, WorkDir: "/app", Left: []string{"HOME is /tmp"}}
	o.addImageEnv(s, say)
	want := []attest.EnvVar{{Name: "A", Value: "1"}, {Name: "PATH", Value: "/mine"}, {Name: "Z", Value: "1"}, {Name: "ZZ", Value: "2"}}
	if !slices.Equal(o.Action.Env, want) || !slices.Equal(o.Action.Argv, []string{"/app/tool", "x"}) {
		t.Errorf("%v %v", o.Action.Env, o.Action.Argv)
	}
	for _, part := range []string{"HOME is /tmp", "the build runs /app/tool"} {
		if !strings.Contains(said.String(), part) {
			t.Errorf("says %q, not %q", said.String(), part)
		}
	}
	o.Action.Argv, o.Action.Env = []string{"./build.sh"}, []attest.EnvVar{{Name: "HOME", Value: "/root"}}
	said.Reset()
	o.addImageEnv(s, say)
	if o.Action.Argv[0] != "./build.sh" || said.Len() != 0 {
		t.Errorf("%v, and says %q", o.Action.Argv, said.String())
	}
}
