package market

import (
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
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

func TestWorkersOfTheRarerArchitectureLoseWork(t *testing.T) {
	var workers []*client.Worker
	for _, w := range [][2]string{{"a", "linux/arm64"}, {"b", "linux/arm64"}, {"c", "linux/amd64/v3"}, {"c", "linux/amd64/v3"}, {"c", "linux/amd64/v2"}} {
		workers = append(workers, &client.Worker{Pool: "p", Machine: w[0], Class: w[1]})
	}
	noteArchitectures(&build.Pool{Name: "p", Domain: build.DomainMachine}, workers)
	for _, w := range workers {
		if isLeftOut(w) != (w.Machine == "c") {
			t.Errorf("%s on machine %s: %q", w.Class, w.Machine, w.LeftOut)
		}
	}
}
