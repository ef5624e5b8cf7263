package market

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display"
	"gavel/raftfsm/build"
)

func TestSaysWhoIsLeftOutAndWhatToChange(t *testing.T) {
	var workers []*client.Worker
	for _, w := range []struct {
		name  string
		gives []build.Profile
	}{{"root", []build.Profile{{Number: 1}}}, {"ann", []build.Profile{{Number: 1, OneUser: true}}}, {"bob", []build.Profile{{Number: 1, OneUser: true}}}, {"old", nil}, {"new", []build.Profile{{Number: 2}}}} {
		shown := &client.Worker{Name: w.name}
		stated := display.ReadSandbox(display.ShowSandbox(build.Sandbox{Profiles: w.gives}))
		if why := display.WhyLeftOut(stated, []string{build.PlatformHost, build.PlatformImages}, "p", build.LaneSpot, build.Profile{Number: 1}, slices.Values([]build.Offering{})); why != "" {
			shown.LeftOut = []string{why}
		}
		workers = append(workers, shown)
	}
	var out bytes.Buffer
	SayLeftOut(&cli.Terminal{Out: &out, Err: &out}, workers)
	for _, want := range []string{
		"each of ann, bob gets no builds from pool p, which has the sandbox profile 1: run it as root, or the admin types gavel pool set p --sandbox-profile 1-one-user\n",
		"old gets no builds from pool p, because its release states no sandbox profile: upgrade it\n",
		"new gets no builds from pool p, which has the sandbox profile 1: install a release that gives it, or the admin types gavel pool set p --sandbox-profile 2\n",
	} {
		if !strings.Contains(out.String(), want) || strings.Count(out.String(), "\n") != 3 {
			t.Errorf("want three lines, with %q:\n%s", want, &out)
		}
	}
}

// Earlier, a worker with only profile 1 among workers without root got the advice to set profile 1, and the farm refused that.
func TestAdvisesNoProfileThatTakesWorkFromOthers(t *testing.T) {
	owners, oneUser, images := build.Profile{Number: 1}, build.Profile{Number: 1, OneUser: true}, []string{build.PlatformImages}
	for _, c := range []struct {
		others  []build.Profile
		advised bool
	}{{[]build.Profile{oneUser}, false}, {[]build.Profile{owners, oneUser}, true}} {
		members := slices.Values([]build.Offering{{Sandbox: build.Sandbox{Profiles: c.others}, Platforms: images}})
		why := display.WhyLeftOut(build.Sandbox{Profiles: []build.Profile{owners}}, images, "p", build.LaneHouse, oneUser, members)
		if !strings.Contains(why, "sandbox native") || strings.Contains(why, "gavel pool set") != c.advised {
			t.Errorf("among workers with %v: %s", c.others, why)
		}
	}
}
