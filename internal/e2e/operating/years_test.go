package operating

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"gavel/internal/testkit/longtest"
)

var (
	sequenceCount = flag.Int("sequences", 0, "how many sequences TestYears draws (default: 1, or 20 in a whole run)")
	releasedGavel = flag.String("released", "", "the gavel of release beabdd49, with which TestYears founds the farms that it upgrades (default: it upgrades none)")
)

const stepsOfASequence = 6

// chore is something that an operator or the farm's users do.
type chore struct {
	name     string
	possible func(*agingFarm) bool
	do       func(*agingFarm)
}

func always(*agingFarm) bool { return true }

// The program of the release loses data in a join, so only an upgraded farm changes its members.
var chores = []chore{
	{"fill", always, (*agingFarm).fill},
	{"build", always, (*agingFarm).release},
	{"backup", always, (*agingFarm).backup},
	{"restore", func(f *agingFarm) bool { return f.saved != nil && f.program == "" }, (*agingFarm).restore},
	{"join", func(f *agingFarm) bool { return len(f.coordinators) < 3 && f.program == "" }, (*agingFarm).join},
	{"remove", func(f *agingFarm) bool { return len(f.coordinators) > 1 }, (*agingFarm).remove},
	{"upgrade", func(f *agingFarm) bool { return f.program != "" }, (*agingFarm).upgrade},
	{"sweep", always, (*agingFarm).sweep},
	{"restart", always, (*agingFarm).restart},
}

// draw chooses the next chore. Those that only some farms allow are three times as likely, because they are seldom possible.
func draw(f *agingFarm) chore {
	var possible []chore
	for _, c := range chores {
		if !c.possible(f) {
			continue
		}
		possible = append(possible, c)
		if c.name == "restore" || c.name == "join" || c.name == "remove" || c.name == "upgrade" {
			possible = append(possible, c, c)
		}
	}
	return possible[f.random.IntN(len(possible))]
}

// Each feature of the store held alone, and data was lost where two of them met. After each chore of a random sequence
// the stores keep their size and the farm's retention, and the files in use download and prove.
func TestYears(t *testing.T) {
	seed, count := longtest.Seed(t), *sequenceCount
	if count == 0 {
		count = longtest.Runs(20, 1)
	}
	for n := range count {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, uint64(n)))
			bucket, old := random.IntN(3) == 0, random.IntN(3) == 0 && *releasedGavel != ""
			f := foundAging(t, random, bucket, old)
			done := []string{fmt.Sprintf("bucket=%v old=%v:", bucket, old)}
			defer func() { t.Log(done) }()
			f.release()
			for range stepsOfASequence {
				c := draw(f)
				done = append(done, c.name)
				c.do(f)
				f.check()
			}
			f.release()
			f.check()
		})
	}
}
