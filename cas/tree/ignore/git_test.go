//go:build linux

package ignore

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/longtest"
)

// pieces are what random patterns are made of: names that are there, and all that is
// special, more often than people write it.
var pieces = []string{"a", "b", "ab", "a", "b", "c", "/", "/", "/", "*", "*", "**", "**/", "/**", "?", "[ab]", "[!a]", "[^b-z]", "[a-", "[]a]", "[[:alpha:]]", "[[:digit:]-c]", "[[:x:]]", "[[:a]", `[\]a]`, `[\a-c]`,
	`\`, `\*`, `\a`, `\/`, " ", `\ `, "!", "#", ".", "é", "\t"}

func randomLine(r *rand.Rand) string {
	var b strings.Builder
	if r.IntN(5) == 0 {
		b.WriteString("!")
	}
	for range 1 + r.IntN(5) {
		b.WriteString(pieces[r.IntN(len(pieces))])
	}
	return b.String() + []string{"\n", "\n", "\n", "\r\n", "/\n", "  \n", " \r\n"}[r.IntN(7)]
}

func randomFile(r *rand.Rand) string {
	content := []string{"", "", "\ufeff"}[r.IntN(3)]
	for range 1 + r.IntN(4) {
		content += randomLine(r)
	}
	if r.IntN(3) == 0 {
		content = strings.TrimRight(content, "\r\n")
	}
	return content
}

// grow makes random directories and files, some with an ignore file.
func grow(r *rand.Rand, dir string, depth int) error {
	var err error
	if depth == 0 || r.IntN(4) == 0 {
		err = os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(randomFile(r)), 0o644)
	}
	for _, name := range []string{"a", "b", "c", "ab", "ba", "a b", "a*", "#a", "!a", `a\`, "é", "1", "a ", "[", "]"} {
		path := filepath.Join(dir, name)
		switch n := r.IntN(8); {
		case n < 2 && depth < 3:
			err = errors.Join(err, os.Mkdir(path, 0o755), grow(r, path, depth+1))
		case n < 4:
			err = errors.Join(err, os.WriteFile(path, nil, 0o644))
		case n == 4 && name == "b":
			err = errors.Join(err, os.Symlink(".", path)) // no directory, as git sees it
		}
	}
	return err
}

// walk lists every path below dir, and which are ignored, or below what is.
func walk(top, dir string, above *Rules, outer bool) (all, ignored []string, err error) {
	entries, err := os.ReadDir(filepath.Join(top, dir))
	if err != nil {
		return nil, nil, err
	}
	rules := above
	if content, err := os.ReadFile(filepath.Join(top, dir, ".gitignore")); err == nil {
		rules = above.Below(dir, Parse(content))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if path == ".git" {
			continue
		}
		out := outer || rules.Ignored(path, e.IsDir())
		all = append(all, path)
		if out {
			ignored = append(ignored, path)
		}
		if e.IsDir() {
			a, i, err := walk(top, path, rules, out)
			if err != nil {
				return nil, nil, err
			}
			all, ignored = append(all, a...), append(ignored, i...)
		}
	}
	return all, ignored, nil
}

// Whatever the patterns, exactly the paths are ignored that git ignores.
func TestGitIgnoresTheSame(t *testing.T) {
	longtest.Slow(t)
	seed := longtest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	asked, found := 0, 0
	for range 60 {
		top := t.TempDir()
		if out, err := exec.Command("git", "init", "-q", top).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		exclude := randomFile(r)
		err := errors.Join(os.MkdirAll(filepath.Join(top, ".git/info"), 0o755), os.WriteFile(filepath.Join(top, ".git/info/exclude"), []byte(exclude), 0o644), grow(r, top, 0))
		if err != nil {
			t.Fatal(err)
		}
		all, ignored, err := walk(top, ".", (*Rules)(nil).Below(".", Parse([]byte(exclude))), false)
		if err != nil {
			t.Fatal(err)
		}
		c := exec.Command("git", "-C", top, "-c", "core.excludesFile=", "check-ignore", "--no-index", "--stdin", "-z")
		c.Stdin = strings.NewReader(strings.Join(all, "\x00"))
		out, err := c.Output()
		var exit *exec.ExitError
		if err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) { // 1: none is ignored
			t.Fatalf("git: %v", err)
		}
		want := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
		if len(out) == 0 {
			want = nil
		}
		asked, found = asked+len(all), found+len(want)
		slices.Sort(want)
		slices.Sort(ignored)
		if slices.Equal(want, ignored) {
			continue
		}
		for _, path := range all {
			if a, b := slices.Contains(want, path), slices.Contains(ignored, path); a != b {
				t.Errorf("%q: git ignores it: %v; here: %v", path, a, b)
			}
		}
		_ = filepath.WalkDir(top, func(path string, e fs.DirEntry, err error) error {
			if content, err := os.ReadFile(path); err == nil && (e.Name() == ".gitignore" || e.Name() == "exclude") {
				t.Logf("%s: %q", strings.TrimPrefix(path, top), content)
			}
			return err
		})
		t.FailNow()
	}
	if found < asked/20 || found > asked*19/20 {
		t.Errorf("%d of %d paths are ignored: too one-sided to tell anything", found, asked)
	}
}
