package installedtools

import (
	"fmt"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/raftfsm/build"
)

func TestSays(t *testing.T) {
	for _, c := range []struct {
		lane        build.Lane
		tools, want string // a letter for each worker; capitals are absent
	}{
		{build.LaneSpot, "aaaaaab", "1 of 7 operators: that is too few"},
		{build.LaneSpot, "bbbbbba", "6 of 7 operators: they get builds with and without"},
		{build.LaneSpot, "Aaaaaab", "1 of 6 operators: no class is large enough"},
		{build.LaneSpot, "bb", "2 of 2 operators: they get builds with and without"},
		{build.LaneHouse, "aaabbb", "3 of 6 operators: they get builds with and without"},
		{build.LaneHouse, "aaabb", "2 of 5 operators: that is too few"},
		{build.LaneHouse, "aaaaaaaaabbb", "3 of 12 operators: that is too few"},
		{build.LaneHouse, "aaaaaaabbbbb", "5 of 12 operators: that is too few"},
		{build.LaneHouse, "aaaaaabbbbbb", "6 of 12 operators: they get builds with and without"},
		{build.LaneHouse, "aaaabbbbbccc", "gets 3 validators"},
		{build.LaneHouse, "aaabbbcccddd", "fail a strict check"},
	} {
		var workers []*client.Worker
		for i, letter := range strings.Split(c.tools, "") {
			w := &client.Worker{Operator: fmt.Sprint(i), Class: fmt.Sprintf("linux/amd64/cpu-%d/host-%s", i, strings.ToLower(letter)), State: client.WorkerIdle, Platforms: []string{"host"}}
			if letter < "a" {
				w.State = client.WorkerAbsent
			}
			workers = append(workers, w)
		}
		if got := take(build.NewestRules, new(build.DefaultParams()), &build.Pool{Lane: c.lane}, workers).describeClass("linux/amd64/host-b"); !strings.Contains(got, c.want) {
			t.Errorf("%v, %s: %s", c.lane, c.tools, got)
		}
	}
}

func TestASwitchOfRulesNamesTheClassThatLosesWork(t *testing.T) {
	for tools, want := range map[string]int{"aaaaaaaaabbb": 3, "aaaaaabbbbbb": 0, "aaabb": 0, "aaa": 0} { // two workers had no builds before either
		var workers []*client.Worker
		for i, letter := range tools {
			workers = append(workers, &client.Worker{Operator: fmt.Sprint(i), Class: fmt.Sprintf("linux/amd64/cpu/host-%c", letter), State: client.WorkerIdle, Platforms: []string{"host"}})
		}
		noteLosersOf(&build.Pool{Lane: build.LaneHouse}, new(build.DefaultParams()), build.RulesShared, build.NewestRules, workers)
		for i, w := range workers {
			if loses := len(w.LeftOut) > 0; loses != (i >= len(workers)-want) {
				t.Errorf("%s: worker %d is left out for %q", tools, i, w.LeftOut)
			}
		}
	}
}
