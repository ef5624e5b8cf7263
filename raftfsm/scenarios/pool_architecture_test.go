package scenarios

import (
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

const amd64, arm64 = "linux/amd64", "linux/arm64"

// registersAs is the registration of the n-th new worker, on an architecture.
func (f *farm) registersAs(n int, v build.JoinInvitation, architecture string) build.Command {
	f.must(f.workerJoins(n, v, nil))
	k, name := key("new worker", n), "new-"+string(rune('0'+n))
	return f.command(k, build.TypeRegister, &build.Register{
		Key: k, Name: name, Pool: "pool", Operator: v.Operator, Machine: name, Class: architecture + "/host-a", Platforms: []string{"host", "images"}, Slots: 1,
	})
}

func TestPoolRefusesANewWorkerOfAnotherArchitecture(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 2})
	v := f.reusable(0, 9, 0)
	for n, architecture := range []string{arm64, amd64, amd64} { // one early worker keeps nobody out
		f.must(f.registersAs(n, v, architecture))
	}
	why := f.refused(build.CodeNotAllowed, f.registersAs(3, v, arm64))
	if !strings.Contains(why, "gavel pool create arm64 --lane house --own --class linux/arm64 --domain machine") {
		t.Errorf("the refusal says %q", why)
	}
	f.must(f.registersAs(4, v, amd64))
	f.same()

	f = newFarm(t, farmOptions{lane: build.LaneHouse, workers: 3, replicas: 1, under: build.RulesFair})
	f.must(f.registersAs(0, f.reusable(0, 1, 0), arm64))
	terms := f.terms(build.LaneHouse)
	terms.Kind = amd64
	f.refused(build.CodeMalformed, f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms}))
}

// A pool of an earlier release may have both architectures. The last worker, an arm64 one, is the cheapest.
func TestBuildInAMixedPoolRunsOnlyOnItsArchitecture(t *testing.T) {
	for _, lane := range []build.Lane{build.LaneHouse, build.LaneSpot, build.LaneRate, build.LaneBatch} {
		for name, c := range map[string]struct {
			change func(*build.Terms)
			want   string
		}{
			"an image":     {inImage, amd64},
			"Arch=amd64":   {func(t *build.Terms) { t.Kind = amd64 }, amd64},
			"Arch=arm64":   {func(t *build.Terms) { t.Kind = arm64 }, arm64},
			"any machines": {func(*build.Terms) {}, ""},
		} {
			f := newTooledFarm(t, lane, strings.Repeat("a", 16), 0)
			f.redeclare(func(i int) string { return []string{amd64, arm64}[i/8] + "/v1/cpu/6/native/host-a" })
			f.restart(strings.Repeat("r", 16))
			b := f.ends(f.awarded(c.change), honest)
			if b.Verdict != build.Agreed || b.Odds.Parties != 16 || (b.Domains == 16) != (c.want == "") {
				t.Errorf("%v, %s: the build is %v, with %d of %d parties", lane, name, b.Verdict, b.Domains, b.Odds.Parties)
			}
			for _, a := range b.Attempts {
				if !strings.HasPrefix(a.Class, c.want) {
					t.Errorf("%v, %s: it ran on %s", lane, name, a.Class)
				}
			}
		}
	}
}

func TestBuildForAnArchitectureWaitsOnlyForWorkersThatMayHaveIt(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, replicas: 1})
	submit := func(kind string) build.Command {
		terms := f.terms(build.LaneHouse)
		terms.Kind = kind
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})
	}
	v := f.reusable(0, 9, 0)
	f.must(submit(amd64))
	f.comes(0, v)
	f.must(submit(amd64))
	f.refusedFor("has that architecture", submit(arm64))
	f.refusedFor(`of the kind "big"`, submit(amd64+"/big"))
	f.refused(build.CodeMalformed, submit(amd64+"/"))
}
