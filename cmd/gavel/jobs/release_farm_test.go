package jobs

import (
	"fmt"
	"strings"
	"testing"

	"gavel/internal/project/jobfile"
	"gavel/internal/release/recipe"
)

// After a restore, gavel release said that anybody can check a release which failed for every stranger.
func TestARecoveryThatTheCommitLacksIsNamed(t *testing.T) {
	old, newest := [32]byte{1}, [32]byte{2}
	line := fmt.Sprintf(`recoveries = ["%x", "%x"]`, old, newest)
	for _, c := range []struct {
		recipe  uint8
		farm    [32]byte
		refused bool
	}{{2, [32]byte{}, false}, {2, old, false}, {2, newest, true}, {0, newest, true}} {
		rel := &release{commit: &recipe.Commit{Release: &jobfile.Release{Recipe: c.recipe, Recoveries: [][32]byte{old}}}}
		err := rel.checkRecovery(c.farm)
		if strings.HasSuffix(fmt.Sprint(err), line) != c.refused || (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// After a move from a trial farm, gavel release only said to give --farm.
func TestAdviceAfterAMoveHasTheLinesToChange(t *testing.T) {
	farm, account, recovery := [32]byte{1}, [32]byte{2}, [32]byte{3}
	farmLine, accountLine := fmt.Sprintf("\n  farm = \"%x\"\n", farm), fmt.Sprintf("\n  account = \"%x\"\n", account)
	job := func(name, image string) *jobfile.Job {
		return &jobfile.Job{Name: name, Options: []jobfile.Option{{Flag: "image", Value: image}}}
	}
	for name, c := range map[string]struct {
		old, here     jobfile.Release
		jobs          []*jobfile.Job
		says, saysNot []string
	}{
		"an account": {jobs: []*jobfile.Job{{Name: "plain"}}, says: []string{accountLine}, saysNot: []string{"log", "recoveries", "image"}},
		"a CI job":   {old: jobfile.Release{Repository: "https://example.org/app"}, saysNot: []string{"account"}},
		"a new log and recovery": {
			here: jobfile.Release{Log: "https://new.example", Recoveries: [][32]byte{recovery}},
			says: []string{"\n  log = \"https://new.example\"\n", fmt.Sprintf("\n  recoveries = [\"%x\"]\n", recovery)}, saysNot: []string{"Remove"},
		},
		"an old log and recovery": {
			old:  jobfile.Release{Log: "https://old.example", Recoveries: [][32]byte{recovery}},
			says: []string{"Remove the line log", "Remove the line recoveries"},
		},
		"images": {
			old:  jobfile.Release{Images: []string{"docker://registry.example/go"}},
			jobs: []*jobfile.Job{job("a", "present"), job("b", "absent"), job("c", "absent")},
			says: []string{"lacks the image absent of job b", "SOURCE may be docker://registry.example/go"}, saysNot: []string{"present", "job c"},
		},
	} {
		c.here.Farm = farm
		c.here.Account = account
		got := moveAdvice(&recipe.Commit{Release: &c.old, All: c.jobs}, &c.here, func(image string) bool { return image != "present" })
		for _, want := range append(c.says, farmLine, "commit, and tag the new commit") {
			if !strings.Contains(got, want) {
				t.Errorf("%s: the advice lacks %q:\n%s", name, want, got)
			}
		}
		for _, wrong := range c.saysNot {
			if strings.Contains(got, wrong) {
				t.Errorf("%s: the advice has %q:\n%s", name, wrong, got)
			}
		}
	}
}
