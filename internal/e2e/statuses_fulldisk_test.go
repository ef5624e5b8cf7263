package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// checkFullDisk lets each kind of write fail. A download once left the files that had room, beside older ones.
func checkFullDisk(t *testing.T, f *farmtest.Farm) {
	id := f.Submit("mkdir out; echo new >out/a; yes | head -c 3000000 >out/b").Report(client.ExitDone).Build
	const noRoom = "no space left on device"
	for script, want := range map[string]string{
		`"$@" download $ID -o disk/new/out; echo $?; ls -A disk`:                                                        "1\n",
		`mkdir disk/out; echo old >disk/out/a; "$@" download $ID -o disk; echo $?; ls -A disk disk/out; cat disk/out/a`: "1\ndisk:\nout\n\ndisk/out:\na\nold\n",
		`"$@" status $ID >/dev/full; echo $?`:                                                                           "1\n",
		`"$@" wait $ID --json >/dev/full; echo $?`:                                                                      "1\n",
		`"$@" submit --receipt /dev/full disk -- true >/dev/null; echo $?`:                                              "1\n",
	} {
		gavel := farmtest.Play(t.Context())
		c := exec.Command("unshare", slices.Concat([]string{"-rm", "sh", "-c", "mount -t tmpfs -o size=1m none disk || exit; " + script, "sh"}, gavel.Args)...)
		c.Dir = t.TempDir()
		c.Env = append(gavel.Env, "ID="+id)
		if err := os.Mkdir(filepath.Join(c.Dir, "disk"), 0o777); err != nil {
			t.Fatal(err)
		}
		var said strings.Builder
		c.Stderr = &said
		if got, err := c.Output(); err != nil || string(got) != want || !strings.Contains(said.String(), noRoom) {
			t.Errorf("%s printed %q, want %q: %v\n%s", script, got, want, err, &said)
		}
	}
}
