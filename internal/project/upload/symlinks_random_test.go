//go:build linux

package upload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	reapi "gavel/api/action"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// plantLinks writes a project into above/project, with links that are relative, absolute, upward, dangling and circular.
func plantLinks(t *testing.T, random *rand.Rand, above string) {
	files.Write(t, above, map[string]string{"LICENSE": "outside", "other/file": "outside", "project/main.c": "c", "project/a/b/deep.c": "d"})
	dirs := []string{"project", "project/a", "project/a/b"}
	links := make([]string, 1+random.IntN(6))
	for i := range links {
		links[i] = filepath.Join(dirs[random.IntN(len(dirs))], fmt.Sprint("link", i))
	}
	targets := append([]string{".", "LICENSE", "other", "missing", "project/missing/x", "project/main.c", "project/a/b/deep.c"}, append(dirs, links...)...)
	for _, link := range links {
		from := filepath.Join(above, link)
		target := filepath.Join(above, targets[random.IntN(len(targets))])
		if random.IntN(3) > 0 {
			target, _ = filepath.Rel(filepath.Dir(from), target) // both are absolute
		}
		target += []string{"", "", "", "/", "/..", "/main.c"}[random.IntN(6)]
		if err := os.Symlink(target, from); err != nil {
			t.Fatal(err)
		}
	}
}

// A link to ../LICENSE made the upload of a relative path spin for ever.
func TestEverySpellingOfADirectoryGivesOneTreeWhateverItsLinks(t *testing.T) {
	store, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	random := rand.New(rand.NewPCG(longtest.Seed(t), 0))
	uploaded := 0
	const trees = 60
	for i := range trees {
		above := t.TempDir()
		plantLinks(t, random, above)
		if err := os.Symlink("project", filepath.Join(above, "alias")); err != nil {
			t.Fatal(err)
		}
		ends := map[string][]string{}
		for _, spelling := range [][2]string{
			{".", "project"}, {"project", "."}, {"project/a", ".."}, {"other", "../project/"}, {".", "alias"}, {"alias", "."}, {".", filepath.Join(above, "project")},
		} {
			t.Chdir(filepath.Join(above, spelling[0]))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			in := &Inputs{Dir: spelling[1], Action: new(reapi.Action)}
			_, err := in.Upload(ctx, cas.InProcess{Store: store})
			cancel()
			end := in.Action.InputRoot.String()
			if errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("tree %d: the upload of %q does not end", i, spelling)
			} else if err != nil {
				end = "an error"
				t.Logf("tree %d, %q: %v", i, spelling, err)
			} else if _, err := tree.Load(t.Context(), cas.InProcess{Store: store}, in.Action.InputRoot, tree.Limits{}); err != nil {
				t.Errorf("tree %d: a worker refuses the upload of %q: %v", i, spelling, err)
			} else {
				uploaded++
			}
			ends[end] = append(ends[end], spelling[1]+" in "+spelling[0])
		}
		if len(ends) != 1 {
			t.Errorf("tree %d ends in several ways: %q", i, ends)
		}
	}
	if uploaded < trees {
		t.Errorf("only %d uploads have succeeded", uploaded)
	}
}
