//go:build linux

package archive

import (
	"crypto/sha256"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

func TestHonestArchivesHaveNoFault(t *testing.T) {
	machineneeds.Programs(t, "bsdtar", "xz", "bzip2", "zstd", "zip", "jar", "python3")
	dir := t.TempDir()
	run := func(t *testing.T, script string) {
		c := exec.CommandContext(t.Context(), "sh", "-ec", script)
		c.Dir, c.Env = dir, append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "COPYFILE_DISABLE=1")
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	long := "p/" + strings.Repeat("d", 90) + "/" + strings.Repeat("f", 90)
	run(t, "mkdir -p "+filepath.Dir(long)+"; echo text >p/a; touch p/empty "+long+"; ln -s a p/link")
	const git = "git init -q; git add p; git -c user.name=a -c user.email=a@example.org commit -q --allow-empty -m one; git archive -o out HEAD"
	for _, script := range []string{
		"tar --format=v7 -cf out p/a", "tar --format=ustar -czf out p", "tar -cf out ./p", "tar --format=pax -cf out p", "bsdtar -czf - p >out",
		"tar -c p | xz >out", "tar -c p | bzip2 >out", "tar -c p | zstd >out",
		git + " --format=tgz", git + " --format=zip", "zip -qry - p >out", "zip -qr - p | cat >out", "zip -qr -fz o.zip p; mv o.zip out", "jar cf out p",
		"python3 -m tarfile -c out p", "python3 -m zipfile -c out p",
	} {
		t.Run(script, func(t *testing.T) {
			run(t, "rm -f out; "+script)
			a, err := Read(t.Context(), filepath.Join(dir, "out"), func(m Member) bool { return m.Path == "p/a" })
			if err != nil || len(a.Faults) > 0 {
				t.Fatal(a, err)
			}
			byPath := map[string]Member{}
			for _, m := range a.Members {
				byPath[m.Path] = m
			}
			if m := byPath["p/a"]; string(m.Content) != "text\n" || m.SHA256 != sha256.Sum256(m.Content) || m.Executable {
				t.Errorf("the file is %+v", m)
			}
			if m := byPath["p/link"]; len(a.Members) > 1 && (byPath[long].Kind != File || m.Kind == Link && m.Target != "a" || m.Content != nil) {
				t.Errorf("the members are %+v", a.Members)
			}
		})
	}
}
