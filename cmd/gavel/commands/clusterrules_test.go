//go:build linux

package commands_test

import (
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/coordinator"
	"gavel/internal/testkit/farmfiles"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
)

func TestRulesThatThereAreNot(t *testing.T) {
	for text, want := range map[string]string{
		"0": `there is no rules version "0": give a number from 1 to `, "new": "or newest", "1.5": "or newest",
		"99": "but rules 99 need a newer release",
	} {
		code, _, stderr := farmtest.Call(t.Context(), "cluster", "rules", text)
		if code != client.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit status %d: %s", text, code, stderr)
		}
	}
}

func TestNewFarmsHaveTheNewestRules(t *testing.T) {
	g, err := coordinator.LoadGenesis(farmfiles.New(t, t.TempDir()).Genesis())
	if err != nil || g.Rules != build.NewestRules {
		t.Errorf("a new farm: %+v, %v; want rules %d", g, err, build.NewestRules)
	}
}
