package leftout

import (
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
)

func TestEachWorkersReleaseIsNamed(t *testing.T) {
	var out, said strings.Builder
	workers := []*client.Worker{{ID: "1", Name: "a", Release: "v1"}, {ID: "2", Name: "b"}, {ID: "3", Name: "c"}, {ID: "4", Name: "d", Release: "v1"}}
	sayReleases(&cli.Terminal{Out: &out, Err: &said}, workers, map[string]*gavelv1.Sandbox{"2": {Release: "v2"}})
	const want = "Workers of an unknown release: c\nWorkers of release v1: a, d\nWorkers of release v2: b\n"
	if said.String() != want || out.Len() > 0 {
		t.Errorf("standard error has %q, and standard output %q", &said, &out)
	}
}
