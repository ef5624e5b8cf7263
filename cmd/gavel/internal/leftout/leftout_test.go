package leftout

import (
	"bytes"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/protocol/profiles"
	"gavel/raftfsm/build"
)

func TestSaysWhoIsLeftOutAndWhatToChange(t *testing.T) {
	var workers []*client.Worker
	for _, w := range []struct {
		name  string
		gives []build.Profile
	}{{"root", []build.Profile{{Number: 1}}}, {"ann", []build.Profile{{Number: 1, OneUser: true}}}, {"bob", []build.Profile{{Number: 1, OneUser: true}}}, {"old", nil}, {"new", []build.Profile{{Number: 2}}}} {
		shown := &client.Worker{Name: w.name}
		stated := profiles.Read(profiles.Show(build.Sandbox{Profiles: w.gives}))
		if why := profiles.LeftOut(stated, []string{build.PlatformHost, build.PlatformImages}, "p", build.LaneSpot, build.Profile{Number: 1}); why != "" {
			shown.LeftOut = []string{why}
		}
		workers = append(workers, shown)
	}
	var out bytes.Buffer
	Say(&cli.Terminal{Out: &out, Err: &out}, workers)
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
