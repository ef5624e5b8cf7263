package bazelcall

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"gavel/api/client"
)

func red(ask, rebuild string) *client.Confirmed {
	return &client.Confirmed{NotRebuilt: []client.Unconfirmed{{}}, Shipped: &client.Shipped{Ask: strings.Fields(ask), Rebuild: strings.Fields(rebuild)}}
}

func TestTheRepairLoopEndsAndRepeatsOnlyWhatCanHelp(t *testing.T) {
	green := &client.Confirmed{Shipped: &client.Shipped{}}
	type findings = []*client.Confirmed
	for name, c := range map[string]struct {
		kept     []string
		findings findings // of each call of the gate; the last stays
		outcome  Repeated
		want     string
	}{
		"nothing to repair":     {findings: findings{green}, want: "green"},
		"nothing that can help": {findings: findings{red("", "")}, want: "red"},
		"a kept test":           {kept: []string{"t"}, findings: findings{green}, want: "ask [t/test.cache_status t/test.log], green"},
		"a kept file":           {findings: findings{red("a", ""), green}, want: "ask [a], green"},
		"a file below it":       {findings: findings{red("a", ""), red("a b", ""), green}, want: "ask [a], ask [b], green"},
		"a file that stays local": {
			findings: findings{red("a", "")}, want: "ask [a], rebuild [a], red",
		},
		"a step that stays weak": {
			findings: findings{red("", "a")}, want: "rebuild [a], rebuild [a], rebuild [a], red",
		},
		"ever new files": {
			findings: findings{red("a", ""), red("b", ""), red("c", ""), red("d", ""), red("e", ""), red("f", ""), red("g", ""), green},
			want:     "ask [a], ask [b], ask [c], ask [d], ask [e], ask [f], red",
		},
		"a Bazel that fails": {findings: findings{red("a", ""), green}, outcome: Repeated{Status: 3}, want: "ask [a], status 3"},
		"a test with a changed input": {
			findings: findings{red("a", ""), green}, outcome: Repeated{Readers: []string{"//:t"}}, want: "ask [a], names //:t, green",
		},
	} {
		var log []string
		loop := RepairLoop{
			Judge: func(context.Context) (*client.Confirmed, error) {
				found := c.findings[0]
				c.findings = c.findings[min(1, len(c.findings)-1):]
				return found, nil
			},
			Repeat: func(_ context.Context, again Again) (Repeated, error) {
				log = append(log, fmt.Sprint(map[bool]string{false: "ask ", true: "rebuild "}[again.SkipCache], again.Delete))
				return c.outcome, nil
			},
			Say: func(format string, args ...any) {
				if strings.Contains(fmt.Sprintf(format, args...), "//:t") {
					log = append(log, "names //:t")
				}
			},
		}
		switch found, status, err := loop.Run(t.Context(), c.kept); {
		case err != nil:
			t.Fatal(err)
		case status != 0:
			log = append(log, fmt.Sprint("status ", status))
		case found.Holds(true):
			log = append(log, "green")
		default:
			log = append(log, "red")
		}
		if got := strings.Join(log, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
