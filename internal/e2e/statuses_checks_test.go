package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/farmdir"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/dossier"
)

// checkRow is a build and its reader. The table of verify/cmd/gavel-verify has the forms that need no farm, and the
// evidence that a real farm cannot be made to give.
type checkRow struct {
	name     string
	submit   []string // flags
	script   string   // runs after the output is written
	stranger bool     // the reader has the farm's address and a key, but not its directory
	allowed  bool     // the reader sets GAVEL_ALLOW_TRIAL
	shipped  bool     // the reader names no farm, and ./farm has an address that is not on loopback
	changed  bool     // the file is changed after its download
	flags    []string // of each check
	verdict  requirement.Verdict
	first    string // the first line of gavel verify and gavel prove begins with this
	// gate is the verdict of gavel confirm without a file, which sees only the farm's answers. By default it is verdict.
	gate requirement.Verdict
	// cured says that gavel confirm FILE passes, and then every other check.
	cured bool
}

var checkRows = []checkRow{
	{name: "sound", verdict: requirement.Verified, first: "verified, but " + headline.Uncompared},
	{name: "one validator", submit: []string{"--validators", "1"}, verdict: requirement.Unconfirmed, first: headline.TooFew.Refusal(), cured: true},
	{name: "one validator, as demanded", submit: []string{"--validators", "1"}, flags: []string{"--validators", "1"},
		verdict: requirement.Verified, first: "verified, but you demand only 1 validator"},
	{name: "not sampled", submit: []string{"--verify", "0.0001%"}, verdict: requirement.Unconfirmed, first: headline.NotRebuilt.Refusal(), cured: true},
	{name: "not sampled, as accepted", submit: []string{"--verify", "0.0001%"}, flags: []string{"--validators", "0"},
		verdict: requirement.Verified, first: "verified, but you accept one machine"},
	{name: "a stranger", stranger: true, verdict: requirement.Unconfirmed, first: headline.Trial.Refusal()},
	{name: "a stranger who allows it", stranger: true, allowed: true, verdict: requirement.Verified, first: "verified, but " + headline.TrialAllowed},
	{name: "a farm that came with the file", shipped: true, allowed: true, verdict: requirement.Unconfirmed, first: headline.Unnamed.Refusal()},
	{name: "a changed file", changed: true, verdict: requirement.Failed, first: "NOT verified", gate: requirement.Verified},
	{name: "a failed command", script: "exit 1", verdict: requirement.Failed, first: "NOT verified", gate: requirement.Verified},
	{name: "a failed test", submit: []string{"--report", "junit.xml"}, script: `echo "<testsuite><testcase name='sum'><failure/></testcase></testsuite>" >junit.xml`,
		verdict: requirement.Failed, first: "NOT verified", gate: requirement.Verified},
}

// gavel verify, prove and confirm passed one machine's file, and a stranger's trial farm as three machines.
func TestEachCheckThatAsksAFarmGivesTheVerdictOfTheRow(t *testing.T) {
	for _, name := range []string{"XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	for i, r := range checkRows {
		key := f.Colleagues(fmt.Sprint("team-", i), fmt.Sprint("user-", i))[0] // the gate looks at all results of an account
		t.Run(r.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv(dossier.FarmVariable, f.Dir)
			t.Setenv("GAVEL_KEY", key)
			c := &checking{T: t, checkRow: r}
			c.build()
			if r.stranger {
				t.Setenv("GAVEL_KEY", strings.TrimSpace(f.Cli(client.ExitDone, "keys", "export", key)))
				t.Setenv(dossier.FarmVariable, f.File().Endpoints[0])
			}
			if r.shipped {
				c.shipFarm(f)
			}
			t.Setenv(dossier.AllowTrialVariable, map[bool]string{true: "1"}[r.allowed])
			c.askAll()
			if r.cured {
				c.verdict, c.first = requirement.Verified, "verified, but "+headline.Uncompared
			}
			c.ask(c.verdict, map[bool]string{true: "confirmed, but ", false: "NOT "}[c.verdict == requirement.Verified], "confirm", "app")
			if r.cured {
				c.ask(c.verdict, c.first, "verify", "app")
			}
		})
	}
}

type checking struct {
	*testing.T
	checkRow
	id string
}

func (c *checking) build() {
	files.Write(c.T, "src", map[string]string{"build.sh": fmt.Sprintf("echo %q >app\n%s\n", c.name, c.script)})
	_, stdout, stderr := farmtest.Call(c.Context(), slices.Concat([]string{"submit", "--json", "--output", "app"}, c.submit, []string{"src", "--", "sh", "build.sh"})...)
	var report client.Report
	if err := json.Unmarshal([]byte(stdout), &report); err != nil {
		c.Fatal(err, stderr)
	}
	c.id = report.Build
	content := c.name + "\n"
	if c.changed {
		content = "changed"
	}
	files.Write(c.T, ".", map[string]string{"app": content})
}

// shipFarm puts the farm's public files into ./farm, with a further address that is not on loopback.
func (c *checking) shipFarm(f *farmtest.Farm) {
	file := f.File()
	file.Endpoints = append(file.Endpoints, "0.0.0.0:1")
	described, err := json.Marshal(file)
	genesis, unread := os.ReadFile(farmdir.Dir(f.Dir).Genesis())
	if err := errors.Join(err, unread); err != nil {
		c.Fatal(err)
	}
	here := farmdir.Dir("farm")
	files.Write(c.T, ".", map[string]string{here.File(): string(described), here.Genesis(): string(genesis)})
	c.Setenv(dossier.FarmVariable, "")
}

// askAll asks the checks that build nothing again.
func (c *checking) askAll() {
	c.ask(c.verdict, c.first, "verify", "app")
	c.ask(c.verdict, c.first, "verify", c.id, "app")
	if !c.changed {
		c.ask(c.verdict, c.first, "verify", c.id)
	}
	c.ask(c.verdict, c.first, "prove", "app")
	if written, _ := filepath.Glob("*.proof"); (len(written) > 0) != (c.verdict == requirement.Verified) {
		c.Errorf("gavel prove has written %q", written)
	}
	gate := c.gate
	if gate == "" {
		gate = c.verdict
	}
	c.ask(gate, map[bool]string{true: "all results held", false: "not confirmed"}[gate == requirement.Verified], "confirm")
	if c.flags == nil {
		c.askLibrary(gate)
	}
}

// ask runs a check with and without --json.
func (c *checking) ask(want requirement.Verdict, first string, args ...string) {
	c.Helper()
	args = slices.Concat(args, c.flags)
	status, stdout, stderr := farmtest.Call(c.Context(), args...)
	if status != want.Status() || !strings.HasPrefix(stdout, first) {
		c.Errorf("gavel %s ends with %d, want %d and %q:\n%s%s", args, status, want.Status(), first, stdout, stderr)
	}
	status, stdout, stderr = farmtest.Call(c.Context(), append(args, "--json")...)
	var report struct{ Verdict requirement.Verdict }
	if err := json.Unmarshal([]byte(stdout), &report); err != nil || report.Verdict != want || status != want.Status() {
		c.Errorf("gavel %s --json ends with %d, want the verdict %s:\n%s%s", args, status, want, stdout, stderr)
	}
}

func (c *checking) askLibrary(gate requirement.Verdict) {
	farm, err := client.Connect(c.Context(), os.Getenv(dossier.FarmVariable))
	if err != nil {
		c.Fatal(err)
	}
	defer farm.Close()
	id, err := farm.Build(c.Context(), c.id)
	if err != nil {
		c.Fatal(err)
	}
	report, err := farm.Report(c.Context(), id)
	if err != nil {
		c.Fatal(err)
	}
	if got, err := farm.Verify(c.Context(), report, "app"); err != nil || got.Verdict() != c.verdict {
		c.Errorf("Farm.Verify gives %v, %v, want %s", got, err, c.verdict)
	}
	if got, err := farm.Confirm(c.Context(), time.Hour); err != nil || got.Verdict(true) != gate {
		c.Errorf("Farm.Confirm gives %+v, %v, want %s", got, err, gate)
	}
}
