package operating

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
)

const (
	alertRules = "packaging/monitoring/alerts.yml"
	alertTests = "packaging/monitoring/alerts_test.yml"
	dashboard  = "packaging/monitoring/dashboard.json"
	runbook    = "docs/guides/operating/RUNBOOK.md"
	autoscaler = "packaging/helm/gavel/templates/autoscaler.yaml"
)

func textOf(t *testing.T, file string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(farmtest.Root(t), file))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// matchesOf returns the first group of each match, sorted and each once.
func matchesOf(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	machineneeds.Programs(t, "promtool")
	if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, out)
	}
}

func TestAlertsFireAndAreInTheRunbook(t *testing.T) {
	promtool(t, "test", "rules", filepath.Join(farmtest.Root(t), alertTests))
	alerts := matchesOf(`- alert: (\w+)`, textOf(t, alertRules))
	for file, pattern := range map[string]string{alertTests: `- alertname: (\w+)\n.*\n +exp_alerts:`, runbook: `\n## (\w+)`} {
		if got := matchesOf(pattern, textOf(t, file)); len(got) == 0 || !slices.Equal(got, alerts) {
			t.Errorf("%s has\n%s\nand the alerts are\n%s", file, got, alerts)
		}
	}
}

// queries returns those of the dashboard, with values in place of Grafana's variables.
func queries(t *testing.T) (all []string) {
	var d struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(textOf(t, dashboard)), &d); err != nil {
		t.Fatal(err)
	}
	for _, p := range d.Panels {
		for _, q := range p.Targets {
			all = append(all, strings.NewReplacer("$job", "gavel", "$__rate_interval", "1m").Replace(q.Expr))
		}
	}
	if len(all) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	return all
}

func TestDashboardHasValidQueries(t *testing.T) {
	rules, file := "groups:\n- name: dashboard\n  rules:\n", filepath.Join(t.TempDir(), "rules.yml")
	for i, q := range queries(t) {
		rules += fmt.Sprintf("  - {record: query%d, expr: %q}\n", i, q)
	}
	if err := os.WriteFile(file, []byte(rules), 0o644); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}

// scrape returns the values of the node whose port is n after that of first.
func scrape(t *testing.T, first string, n int) map[string]float64 {
	t.Helper()
	host, text, _ := net.SplitHostPort(first)
	port, _ := strconv.Atoi(text)
	answer, err := http.Get("http://" + net.JoinHostPort(host, strconv.Itoa(port+n)) + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	raw, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	values, err := promtext.Read(string(raw))
	if err != nil {
		t.Fatalf("%v\n%s", err, raw)
	}
	return values
}

// missing returns what a query names and no series has: metrics, the values that it selects, and the labels
// that it groups by. Prometheus itself adds job, instance and the metric up.
func missing(query string, series []string) (names []string) {
	var used []string
	for _, m := range regexp.MustCompile(`\b((?:gavel|process|go)_\w+)(\{[^}]*\})?`).FindAllStringSubmatch(query, -1) {
		selected := slices.DeleteFunc(matchesOf(`(\w+="[^"]*")`, m[2]), func(pair string) bool { return strings.HasPrefix(pair, "job=") })
		before := len(used)
		for _, s := range series {
			if name, labels, _ := strings.Cut(s, "{"); name == m[1] && !slices.ContainsFunc(selected, func(pair string) bool { return !strings.Contains(labels, pair) }) {
				used = append(used, labels)
			}
		}
		if len(used) == before {
			names = append(names, m[0])
		}
	}
	for _, label := range matchesOf(`(\w+)`, strings.Join(matchesOf(`by \(([^)]*)\)`, query), ",")) {
		if label != "job" && label != "instance" && !strings.Contains(strings.Join(used, ""), label+"=") {
			names = append(names, "the label "+label+" in "+query)
		}
	}
	return names
}

// An alert on a metric that was renamed never fires, and nobody notices that.
func TestNodesHaveWhatAlertsAndDashboardName(t *testing.T) {
	metrics := ports.Free(t, 4)
	f := farmtest.New(t, "--coordinators", "2", "--workers", "2", "--private", "--metrics-listen", metrics)
	f.Submit("echo >out", "--validators", "1").Report(client.ExitDone)
	all := slices.Concat(queries(t), matchesOf(`expr: (.*)`, textOf(t, alertRules)), matchesOf("`(gavel_\\w+)[{`]", textOf(t, "docs/guides/operating/TROUBLE.md")))
	all = append(all, matchesOf(`(gavel_\w+)`, textOf(t, autoscaler))...)
	var values map[string]float64
	var series, absent []string
	defer func() { t.Logf("missing at the last look: %q", absent) }()
	farmtest.Eventually(t, func() bool {
		values, absent = scrape(t, metrics, 0), nil
		series = slices.AppendSeq(slices.Collect(maps.Keys(values)), maps.Keys(scrape(t, metrics, 2)))
		for _, s := range series {
			series = append(series, strings.Replace(s, "_count", "", 1)) // the manual names a histogram without a suffix
		}
		for _, q := range all {
			absent = append(absent, missing(q, series)...)
		}
		return len(absent) == 0
	}, "no node has some of the metrics")
	for _, q := range []string{"gavel_no_such", `gavel_builds{state="asleep"}`, "max by (pool) (gavel_builds)"} {
		if len(missing(q, series)) == 0 {
			t.Errorf("the check passes %s", q)
		}
	}
	farmtest.Eventually(t, func() bool {
		values = scrape(t, metrics, 0)
		return values[`gavel_queue_seconds_count{pool="default"}`] == 1 && values["gavel_unsigned_leaves"] == 0
	}, "the build was not counted, or has no checkpoint")
	if values[`gavel_version_info{version=""}`] != 0 {
		t.Error("the coordinator does not know its version")
	}
}
