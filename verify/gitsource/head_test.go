package gitsource

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestHeadReadsObjectsAndNotTheWorkTree(t *testing.T) {
	sum := func(s string) [32]byte { return sha256.Sum256([]byte(s)) }
	top, large := t.TempDir(), strings.Repeat("\x00large", 50_000)
	pointer := fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid sha256:%x\nsize 3\n", sum("big"))
	shell := func(script string) string {
		t.Helper()
		command := exec.Command("sh", "-ec", script)
		command.Dir, command.Env = top, append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org")
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return strings.TrimSpace(string(out))
	}
	shell("mkdir -p repo/ws repo/module repo/absent plain")
	want := map[string]File{"ws/link": {SHA256: sum("/etc"), Target: "/etc", SizeBytes: 4}}
	for path, f := range map[string][2]string{"ws/a.c": {"a\nb\n", "a\r\nb\r\n"}, "copy": {"a\nb\n", "a\r\nb\r\n"}, "large": {large}, "lfs": {pointer, "big"}, "module/m": {"m"}} {
		want[path] = File{SHA256: sum(f[0]), SizeBytes: int64(len(f[0]))}
		if f[1] != "" {
			want[path] = File{SHA256: sum(f[0]), Written: sum(f[1]), SizeBytes: int64(len(f[0]))}
		}
		if err := os.WriteFile(filepath.Join(top, "repo", path), []byte(f[0]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want["copy"] = File{SHA256: sum("a\nb\n"), Written: sum("a\r\nb\r\n"), SizeBytes: 4, Executable: true}
	commit := shell(`cd repo; chmod +x copy; ln -s /etc ws/link; echo x >absent/x
		{ for d in module absent .; do (cd $d; git init -q; git add -A; git commit -qm first); done; } 2>/dev/null
		rm -rf absent; echo changed >ws/a.c; git clone -q --bare . ../bare; git rev-parse HEAD`)
	for dir, prefix := range map[string]string{"repo": "", "repo/ws": "ws/"} {
		if c, err := Head(t.Context(), filepath.Join(top, dir)); err != nil || !reflect.DeepEqual(c, &Commit{ID: commit, Dir: prefix, Files: want, Unfetched: []string{"absent"}}) {
			t.Errorf("%s: %+v, %v", dir, c, err)
		}
	}
	delete(want, "module/m")
	if c, err := Head(t.Context(), filepath.Join(top, "bare")); err != nil || !reflect.DeepEqual(c, &Commit{ID: commit, Files: want, Unfetched: []string{"absent", "module"}}) {
		t.Errorf("a bare clone: %+v, %v", c, err)
	}
	shell(`cd repo; object() { git rev-parse HEAD:$1 | sed 's|..|.git/objects/&/|'; }; cp -f $(object lfs) $(object copy); git init -q ../plain`)
	for dir, says := range map[string]string{"repo": "damaged or forged", "plain": "has no commit checked out", ".": "lies in no Git repository", "missing": "no such directory"} {
		if _, err := Head(t.Context(), filepath.Join(top, dir)); !errors.Is(err, ErrRepository) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
