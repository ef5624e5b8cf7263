//go:build linux

package protecteddirs

import (
	"os"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

// A farm lay in a container's /usr/src/app, and every build could open the admin's key.
func TestCheckRefusesWhatBuildsRead(t *testing.T) {
	top := t.TempDir()
	files.Write(t, top, map[string]string{"usr/key": "", "ssl/public": "", "ssl/private": "", "usr2/key": ""})
	for _, err := range []error{os.Symlink("usr", top+"/link"), os.Chmod(top+"/ssl/public", 0o644), os.Chmod(top+"/ssl/private", 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	v := View{Whole: []string{top + "/usr", top + "/absent"}, Public: []string{top + "/ssl"}}
	t.Chdir(top + "/link")
	for dir, refused := range map[string]bool{top + "/usr": true, top + "/usr/new/farm": true, top + "/link/farm": true, "farm": true, top + "/ssl/farm": true, top + "/usr2": false, top: false, "": false} {
		if err := v.Check([]string{dir}); (err != nil) != refused {
			t.Errorf("the directory %q: %v", dir, err)
		}
	}
	for file, refused := range map[string]bool{"link/key": true, "ssl/public": true, "ssl/private": false, "usr2/key": false, "usr/absent": false} {
		if err := v.Check(nil, top+"/"+file); (err != nil) != refused {
			t.Errorf("the file %s: %v", file, err)
		}
	}
	for dir, refused := range map[string]bool{"/usr/src/app/farm": true, "/lib/gavel": true, "/etc/fonts/gavel": true, "/var/lib/gavel": false, "/etc/gavel": false, "/data": false} {
		if err := Native().Check([]string{dir}); (err != nil) != refused {
			t.Errorf("the native sandbox and %s: %v", dir, err)
		}
	}
}

func TestShowsFollowsBindMounts(t *testing.T) {
	table := parseMounts(`1 0 8:1 / / rw - ext4 a rw
2 1 8:1 /tools/src/farm /data/one rw - ext4 a rw
3 1 8:2 /project /tools/my\040app rw - ext4 b rw
4 1 8:2 /project/farm /data/two rw - ext4 b rw
5 1 8:1 /data/three/keys /tools/keys rw - ext4 a rw
6 1 8:2 /other /data/four rw - ext4 b rw
`)
	for dir, want := range map[string]string{"/data/one/worker": "/tools", "/data/two": "/tools/my app", "/data/three": "/tools/keys", "/data/four": ""} {
		if got, err := (View{Whole: []string{"/tools"}}).shows(table, dir, true); got != want || err != nil {
			t.Errorf("%s is shown at %q, %v, want %q", dir, got, err, want)
		}
	}
}

func TestCheckHomeSparesSystemAccounts(t *testing.T) {
	top := t.TempDir()
	files.Write(t, top, map[string]string{"usr/ann/notes": "", "home/ann/sdk/go/VERSION": ""})
	v := View{Whole: []string{"/usr", "/bin", top + "/usr", top + "/home/ann/sdk/go"}}
	for home, refused := range map[string]bool{top + "/usr/ann": true, top + "/home/ann": false, "/": false, "/bin": false, "/usr/sbin": false, "/usr/nonexistent": false, "": false} {
		t.Setenv("HOME", home)
		if err := v.CheckHome(); (err != nil) != refused || refused && !strings.Contains(err.Error(), home) {
			t.Errorf("HOME=%s: %v", home, err)
		}
	}
}

func TestHideFromGitKeepsAnExistingFile(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"worker/key": "", "own/key": "", "own/.gitignore": "*.log\n"})
	files.GitIn(t, dir, "init", "-q")
	for _, node := range []string{"/worker", "/own"} {
		if err := HideFromGit(dir + node); err != nil {
			t.Fatal(err)
		}
	}
	if got := files.GitIn(t, dir, "status", "--porcelain"); got != "?? own/" {
		t.Errorf("git offers %q", got)
	}
}
