package imageenv

import (
	"slices"
	"strings"
	"testing"

	"gavel/sandbox"
)

// Images such as golang's have their tools in directories that only the image's own PATH
// contains.
func TestSettings(t *testing.T) {
	for name, c := range map[string]struct {
		config string
		env    []string
		dir    string
		left   []string // a part of each sentence
	}{
		"none":      {`{}`, nil, "", nil},
		"fixed":     {`{"config":{"Env":["PATH=` + sandbox.SearchPath + `","TZ=UTC","LC_ALL=C.UTF-8"]}}`, nil, "", nil},
		"variables": {`{"config":{"Env":["PATH=/opt/bin:/bin","B=2","A=1 = x","EMPTY=","B=3"]}}`, []string{"A=1 = x", "B=3", "EMPTY=", "PATH=/opt/bin:/bin"}, "", nil},
		"no variables": {`{"config":{"Env":["PATH","=x","","A\u0000=1","GOOD=1"]}}`,
			[]string{"GOOD=1"}, "", nil},
		"directory":      {`{"config":{"Env":["PATH=bin:/bin:.:"],"WorkingDir":"/app/"}}`, []string{"PATH=/app/bin:/bin:/app:/app"}, "/app", nil},
		"top":            {`{"config":{"Env":["PATH=bin:/bin"],"WorkingDir":"/"}}`, []string{"PATH=bin:/bin"}, "", nil},
		"home":           {`{"config":{"Env":["HOME=/root","TMPDIR=/var/tmp"]}}`, nil, "", []string{"not the image's /root"}},
		"writable home":  {`{"config":{"Env":["HOME=/tmp/home"],"User":"me"}}`, []string{"HOME=/tmp/home"}, "", nil},
		"user":           {`{"config":{"User":"builder:staff"}}`, nil, "", []string{"user builder"}},
		"root":           {`{"config":{"User":"0:0"}}`, nil, "", nil},
		"date of an era": {`{"config":{"Env":["SOURCE_DATE_EPOCH=0"]}}`, []string{"SOURCE_DATE_EPOCH=0"}, "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Of([]byte(c.config))
			if err != nil || !slices.Equal(s.Env, c.env) || s.WorkDir != c.dir || len(s.Left) != len(c.left) {
				t.Fatalf("%+v, %v; want %q in %q", s, err, c.env, c.dir)
			}
			for i, want := range c.left {
				if !strings.Contains(s.Left[i], want) {
					t.Errorf("says %q, not %q", s.Left[i], want)
				}
			}
		})
	}
	if _, err := Of([]byte(`{"config":{"Env":1}}`)); err == nil {
		t.Errorf("no list of variables: %v", err)
	}
}

func TestRelativeCommands(t *testing.T) {
	isInput := func(p string) bool { return p == "./build.sh" }
	for _, c := range []struct{ dir, command, want string }{
		{"/app", "./tool", "/app/tool"}, {"/app", "bin/tool", "/app/bin/tool"}, {"/app", "./build.sh", "./build.sh"},
		{"/app", "tool", "tool"}, {"/app", "/bin/tool", "/bin/tool"}, {"", "./tool", "./tool"},
	} {
		if got := (Settings{WorkDir: c.dir}).Command([]string{c.command, "x"}, isInput); !slices.Equal(got, []string{c.want, "x"}) {
			t.Errorf("%s in %q is %q, want %s", c.command, c.dir, got, c.want)
		}
	}
}

func TestTheFixedSettingsAreTheSandboxes(t *testing.T) {
	if want := sandbox.Environment(sandbox.Spec{}); !slices.Equal(slices.Concat(fixed, []string{"SOURCE_DATE_EPOCH=0"}), want) {
		t.Errorf("a sandbox sets %q, not %q", want, fixed)
	}
	if !writable(sandbox.WorkRoot) {
		t.Errorf("%s counts as read-only", sandbox.WorkRoot)
	}
}
