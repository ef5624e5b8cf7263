package installedtools

import (
	"fmt"
	"testing"

	"gavel/api/client"
	"gavel/raftfsm/build"
)

func TestBuildersLeavesOutClassesThatGetNoBuilds(t *testing.T) {
	for tools, want := range map[string]string{ // a letter for each worker
		"aaa":    "map[linux/amd64/host-a:[0 1 2]]",
		"aaab":   "map[linux/amd64/host-a:[0 1 2]]",
		"aaabbb": "map[linux/amd64/host-a:[0 1 2] linux/amd64/host-b:[3 4 5]]",
		"aab":    "map[linux/amd64/host-a:[0 1] linux/amd64/host-b:[2]]", // no class is large enough, so all share the builds
	} {
		var workers []*client.Worker
		for i, letter := range tools {
			name := fmt.Sprint(i)
			workers = append(workers, &client.Worker{Name: name, Operator: name, Class: fmt.Sprintf("linux/amd64/cpu/host-%c", letter), State: client.WorkerIdle, Platforms: []string{"host"}})
		}
		c := take(build.NewestRules, new(build.DefaultParams()), &build.Pool{Lane: build.LaneHouse}, workers)
		if got := fmt.Sprint(c.builders(build.NewestRules, workers)); got != want {
			t.Errorf("%s: the builders are %s, want %s", tools, got, want)
		}
	}
}
