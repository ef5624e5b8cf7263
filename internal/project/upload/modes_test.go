package upload

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"

	"gavel/cas/tree"
)

// A checkout as git makes it on Windows gives the same inputs as one on Linux.
func TestModesAreRestored(t *testing.T) {
	dir := t.TempDir()
	c := exec.Command("sh", "-ec", `
		git init -q linux; cd linux; mkdir sub
		echo make >sub/run; echo '#!/bin/sh' >sourced; echo text >plain; chmod +x sub/run; ln -s ../plain sub/link
		git add .; git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm first
		git clone -q -c core.symlinks=false -c core.filemode=false . ../windows
		echo '#!/bin/sh' >script; printf '\177ELF' >program; echo text >new; chmod +x script program
		cp script program new ../windows; cd ../windows; chmod -x script program sub/run`)
	c.Dir, c.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	scan := func(name string) []tree.Entry {
		entries, err := tree.Scan(t.Context(), filepath.Join(dir, name), tree.Options{Without: []string{gitDirectory}})
		if err != nil {
			t.Fatal(err)
		}
		return entries
	}
	want, got := scan("linux"), scan("windows")
	if reflect.DeepEqual(got, want) {
		t.Fatal("the checkouts do not differ")
	}
	restoreModes(filepath.Join(dir, "windows"), got)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}
