//go:build unix

package hostgo

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// newHome returns a home with two versions of Go. The command of sdk switches to cached, as the real one does.
func newHome(t *testing.T) string {
	defer syscall.Umask(syscall.Umask(0o022))
	home, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"sdk", "cached"} {
		write(t, filepath.Join(home, name, "pkg/tool/compile"), "")
		write(t, filepath.Join(home, name, "bin/go"), `#!/bin/sh
[ "$* $PWD $GOPROXY" = "env GOROOT / off" ] || exit 1
case $GOTOOLCHAIN in local) echo "$HOME/sdk" ;; go1.99.0) exit 1 ;; *) echo "$HOME/cached" ;; esac`)
	}
	for _, name := range []string{"GOROOT", "GOTOOLCHAIN", "GOENV", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", home)
	return home
}

func TestGoIsFoundWhereItIs(t *testing.T) {
	const launcher = `exec "$HOME/sdk/bin/go" "$@"`
	for name, c := range map[string]struct{ launcher, goroot, toolchain, settings, want string }{
		"in PATH":                          {want: "sdk"},
		"by GOROOT":                        {goroot: "cached", want: "cached"},
		"with a wrong GOROOT":              {goroot: "bin", want: "sdk"},
		"behind a launcher":                {launcher: launcher, want: "sdk"},
		"behind a launcher with a notice":  {launcher: "echo update me; " + launcher, want: "sdk"},
		"by GOTOOLCHAIN":                   {toolchain: "go1.30.0", want: "cached"},
		"by go env -w":                     {settings: "GOTOOLCHAIN=go1.30.0+auto\n", want: "cached"},
		"without the toolchain":            {toolchain: "go1.99.0", want: "sdk"},
		"by a launcher and GOTOOLCHAIN":    {launcher: launcher, toolchain: "go1.30.0", want: "cached"},
		"by a launcher, without toolchain": {launcher: launcher, toolchain: "go1.99.0", want: "sdk"},
	} {
		t.Run(name, func(t *testing.T) {
			home := newHome(t)
			t.Setenv("PATH", home+"/bin:"+home+"/sdk/bin")
			t.Setenv("GOTOOLCHAIN", c.toolchain)
			t.Setenv("GOENV", home+"/env")
			write(t, home+"/env", c.settings)
			if c.launcher != "" {
				write(t, home+"/bin/go", "#!/bin/sh\n"+c.launcher)
			}
			if c.goroot != "" {
				t.Setenv("GOROOT", filepath.Join(home, c.goroot))
			}
			if got := find(goCommandTimeout); got != filepath.Join(home, c.want) {
				t.Errorf("found %q, want %s", got, c.want)
			}
		})
	}
}

// A launcher in ~/bin once made the whole home the GOROOT, which builds can read.
func TestALauncherThatFailsOrHangsShowsNothing(t *testing.T) {
	for _, launcher := range []string{"exit 1", "exec /bin/sleep 1000", `echo "$HOME"`} {
		home := newHome(t)
		t.Setenv("PATH", home+"/bin")
		write(t, home+"/bin/go", "#!/bin/sh\n"+launcher)
		if got := find(100 * time.Millisecond); strings.HasPrefix(got, home) {
			t.Errorf("with %q the GOROOT is %s", launcher, got)
		}
	}
}

func TestOnlyAnotherGoHidesTheChosenOne(t *testing.T) {
	home := newHome(t)
	if err := os.Symlink(home+"/sdk/bin/go", home+"/go"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		root, path string
		want       bool
	}{
		{home + "/sdk", home + "/none:" + home + "/cached/bin", true},
		{home + "/sdk", home + ":" + home + "/cached/bin", false},
		{home + "/sdk", home + "/none", false},
		{"/usr/local/go", home + "/cached/bin", false},
		{"", home + "/cached/bin", false},
	} {
		if got := hidden(c.root, c.path); got != c.want {
			t.Errorf("hidden(%q, %q) = %v", c.root, c.path, got)
		}
	}
}

func TestAGoThatBuildsCannotEnterIsNone(t *testing.T) {
	sdk := newHome(t) + "/sdk"
	if err := os.Chmod(sdk, 0o700); err != nil {
		t.Fatal(err)
	}
	if got := resolve(sdk); (got == "") != (os.Geteuid() == 0) {
		t.Errorf("user %d finds %q", os.Geteuid(), got)
	}
}
