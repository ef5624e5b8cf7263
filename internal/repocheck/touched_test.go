package repocheck

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

// make quick checks and tests only the packages that this script prints.
func TestTouchedPackages(t *testing.T) {
	script, err := filepath.Abs("internal/tools/scripts/touched")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, change, base, want string
		refused                  bool
	}{
		{name: "no change"},
		{name: "an edit", change: "echo >>a/a.go", want: "./a"},
		{name: "a staged edit in an inner package", change: "echo >>a/inner/i.go; git add .", want: "./a/inner"},
		{name: "two files of one package", change: "echo >>a/a.go; echo >a/new.go", want: "./a"},
		{name: "a new package", change: "mkdir c; echo >c/c.go", want: "./c"},
		{name: "an ignored file", change: "echo >a/cpu.prof"},
		{name: "an embedded file", change: "echo >>b/pages/page.html", want: "./b"},
		{name: "odd names", change: `echo >'a/é f.txt'; echo >'b/pages/"q".html'`, want: "./a ./b"},
		{name: "Go files in testdata", change: "echo >>a/testdata/p/p.go", want: "./a"},
		{name: "files of no package", change: "echo >>docs/page.md; echo >>go.mod; echo >>testdata/p/p.go"},
		{name: "a deleted file", change: "rm b/more.go", want: "./b"},
		{name: "a deleted package", change: "rm -r b"},
		{name: "a moved file", change: "git mv b/more.go a/", want: "./a ./b"},
		{name: "a commit on main", change: "edit a/a.go"},
		{name: "a commit on main, with a base", change: "edit a/a.go", base: "HEAD~1", want: "./a"},
		{name: "a branch, while main moves on", change: "git branch work; edit b/b.go; git checkout -q work; edit a/a.go", want: "./a"},
		{name: "an upstream", change: "git checkout -qb pushed; edit b/b.go; git checkout -qb work --track pushed; edit a/a.go", want: "./a"},
		{name: "neither main nor an upstream", change: "git branch -m other; edit b/b.go; echo >>a/a.go", want: "./a"},
		{name: "an unknown base", base: "missing", refused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			files.Write(t, dir, map[string]string{
				".gitignore": "*.prof\n", "go.mod": "", "docs/page.md": "", "testdata/p/p.go": "",
				"a/a.go": "", "a/inner/i.go": "", "a/testdata/p/p.go": "", "b/b.go": "", "b/more.go": "package b\n", "b/pages/page.html": "",
			})
			const begin = `export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
				commit() { git add .; git -c user.name=x -c user.email=x commit -qm x; }
				edit() { echo >>"$1"; commit; }
				git init -qb main --template=; commit
				`
			run := exec.Command("sh", "-ec", begin+c.change+"\n"+`sh "$0" "$1"`, script, c.base)
			run.Dir = dir
			out, err := run.CombinedOutput()
			got := strings.Join(strings.Fields(string(out)), " ")
			if c.refused {
				if err == nil || !strings.Contains(got, "set BASE") {
					t.Errorf("the script printed %q (%v), want a refusal", got, err)
				}
			} else if err != nil || got != c.want {
				t.Errorf("the script printed %q (%v), want %q", got, err, c.want)
			}
		})
	}
}
