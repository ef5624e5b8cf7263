//go:build linux

package commands_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/internal/lab"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

func TestLabMechanisms(t *testing.T) {
	longtest.Slow(t)
	var list []lab.Mechanism
	labJSON(t, &list, "mechanisms")
	if !slices.Equal(list, lab.Mechanisms()) || len(list) < 10 {
		t.Errorf("%d mechanisms in JSON, want %d", len(list), len(lab.Mechanisms()))
	}
	_, table, _ := farmtest.Call(t.Context(), "lab", "mechanisms")
	words := strings.Join(strings.Fields(table), " ")
	for _, m := range list {
		if !strings.Contains(table, "\n"+m.Name+":") {
			t.Errorf("the table lacks %s", m.Name)
		}
	}
	for _, title := range []string{"WHO CONTROLS", "WHAT IS SOLD", "WHEN", "PRICE SIGNAL", "WINNER", "LANE", "FAIRNESS", "GRIEFING"} {
		if !strings.Contains(words, title) {
			t.Errorf("the table lacks the column %s", title)
		}
	}
	if market := strings.Join(strings.Fields(lab.MeasuredMarket()), " "); !strings.Contains(words, market) {
		t.Errorf("the table does not say what was simulated: %s", market)
	}
}

// The last two columns are the simulated metrics.
func TestLabMechanismsFigures(t *testing.T) {
	longtest.Slow(t)
	var list []map[string]any
	labJSON(t, &list, "mechanisms")
	_, table, _ := farmtest.Call(t.Context(), "lab", "mechanisms")
	rows := map[string][]string{}
	for line := range strings.Lines(table) {
		if name, _, found := strings.Cut(line, ":"); found && rows[name] == nil {
			rows[name] = strings.Fields(line)
		}
	}
	for _, m := range list {
		name := m["name"].(string)
		fairness, griefing := fmt.Sprint(m["fairness"]), fmt.Sprint(m["griefing"])
		switch {
		case m["griefing_free"] == true:
			griefing = "free"
		case griefing == "0":
			griefing = "none"
		}
		row := rows[name]
		if len(row) < 2 || row[len(row)-2] != fairness || row[len(row)-1] != griefing {
			t.Errorf("%s: %q, want %s and %s at its end", name, row, fairness, griefing)
		}
	}
}
