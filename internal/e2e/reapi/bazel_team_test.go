package reapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

const (
	teamImage = "registry.example/team/cc:1"
	teamRules = 24
	poison    = "poison\n"
	secret    = "a-secret-header"
)

var poisoned = []string{"11.txt", "17.txt", "3.txt"}

// member is an account of the team, and its way to the farm.
type member struct {
	key, address string
	flags        []string
}

// team is two accounts that take turns at one Bazel, because its start takes long.
type team struct {
	*workspace
	f        *farmtest.Farm
	ann, ben member // through a proxy, and with a token
}

func newTeam(t *testing.T) *team {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1")
	f.AddImage(teamImage, compilerImage(t))
	keys := f.Colleagues("team", "ann", "ben")
	f.Cli(client.ExitDone, "team", "uploads", "team", "shared")
	token := strings.TrimSpace(f.Cli(client.ExitDone, "keys", "token", "--key", keys[1]))
	w := newWorkspace(t, 0)
	if err := os.CopyFS(filepath.Join(w.dir, "team"), os.DirFS("testdata/team")); err != nil {
		t.Fatal(err)
	}
	machine := filepath.Join(w.home, "machine")
	if err := os.Mkdir(machine, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range poisoned {
		if err := os.WriteFile(filepath.Join(machine, strings.TrimSuffix(name, ".txt")), []byte(poison), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	w.write("team/machine.bzl", fmt.Sprintf("MACHINE = %q\nRULES = %d\n", machine, teamRules))
	w.write(".bazelrc", "test:secret --remote_header=x-key="+secret+"\n"+
		"test --test_output=errors\nbuild --jobs=24 --remote_instance_name=main --remote_timeout=600\n"+
		"build --remote_default_exec_properties=OSFamily=linux --remote_default_exec_properties=container-image=docker://"+teamImage+"\n")
	return &team{w, f,
		member{key: keys[0], address: f.Proxy("--key", keys[0])},
		member{key: keys[1], address: f.File().Endpoints[0], flags: []string{"--remote_header=authorization=Bearer " + token}},
	}
}

// uses returns the arguments of a command that has the farm as its "cache" or its "executor".
func (m member) uses(as, command string, args ...string) []string {
	if as == "cache" {
		args = append(args, "--spawn_strategy=local") // the sandbox of Debian's Bazel writes into logs
	}
	return slices.Concat([]string{command, "--remote_" + as + "=grpc://" + m.address}, m.flags, args)
}

// A team has the farm as its cache first, and one of its machines poisons that. Then it builds and tests on the
// farm, in an image with a compiler.
func TestATeamMovesIn(t *testing.T) {
	longtest.Long(t)
	w := newTeam(t)
	w.bazel(w.ann.uses("cache", "test", "//team:all")...)
	w.colleagueGets(poisoned)

	w.bazel("clean")
	remotely := func(command string, targets ...string) []string {
		return w.ann.uses("executor", command, append(targets, "--noremote_accept_cached")...)
	}
	w.bazel(remotely("build", "//team:all", "//team:root")...)
	if got := w.file("team/root.txt"); got != "the image\nno var\n" {
		t.Errorf("an action saw %q", got)
	}
	shifted := w.hadAShift()
	w.namesThePoison()
	w.runsThreeTimes(remotely("test", "//team:timed"))
	w.failsOneTest(remotely("test", "//team:sharded", "//team:failing"))
	w.f.Cli(client.ExitDone, "flaky", "--key", w.ann.key)
	w.namesThePoison() // and no test, whose uploaded log was another
	w.colleagueGets(nil)

	w.fails("gavel image add", w.ben.uses("executor", "build", "//team:elsewhere")[1:]...)
	if !shifted {
		w.buildsInAShift()
	}
	w.f.Audits()
}

// logs returns the logs and reports of the tests that pass.
func (w *team) logs() map[string]string {
	w.t.Helper()
	all := map[string]string{}
	for test, says := range map[string]string{
		"timed":                `began at [\d.]+ and took -?\d+ ns\n`,
		"sharded/shard_1_of_2": `shard 0 of 2 in run \S+\n`,
		"sharded/shard_2_of_2": `shard 1 of 2 in run \S+\n`,
	} {
		all[test+"/test.log"] = w.log(test, says)
	}
	for _, shard := range []string{"sharded/shard_1_of_2", "sharded/shard_2_of_2"} {
		report, log := w.report(shard+"/test.xml"), all[shard+"/test.log"]
		if run := strings.Fields(log); !strings.Contains(report, run[len(run)-1]) {
			w.t.Errorf("the report %q is not of the run that printed %q", report, log)
		}
		all[shard+"/test.xml"] = report
	}
	// This test writes no report, so an action of Bazel's makes one of its log.
	if report := w.report("timed/test.xml"); !strings.Contains(report, regexp.MustCompile(`began.*`).FindString(all["timed/test.log"])) {
		w.t.Errorf("the report lacks the log:\n%s", report)
	}
	return all
}

func (w *team) report(name string) string {
	w.t.Helper()
	return string(must(os.ReadFile(filepath.Join(w.dir, "bazel-testlogs", "team", name)))(w.t))
}

// log returns a test's log, which must hold Bazel's heading, what the test printed, and nothing else.
func (w *team) log(test, pattern string) string {
	w.t.Helper()
	log := w.report(test + "/test.log")
	if !regexp.MustCompile(`\Aexec \$\{PAGER.*\nExecuting tests from //team:\w+\n-+\n` + pattern + `\z`).MatchString(log) {
		w.t.Fatalf("the log of %s is not Bazel's heading and %q:\n%s", test, pattern, log)
	}
	return log
}

// colleagueGets has the second account take from the cache all that the first has just built and tested.
func (w *team) colleagueGets(bad []string) {
	w.t.Helper()
	logs := w.logs()
	w.bazel("clean")
	out := w.bazel(w.ben.uses("cache", "test", "//team:all")...)
	if strings.Count(out, "(cached) PASSED") != 2 {
		w.t.Errorf("the colleague's tests were not cached:\n%s", out)
	}
	if got := w.logs(); !maps.Equal(got, logs) {
		w.t.Errorf("the colleague has the logs %q, want %q", got, logs)
	}
	// This machine would poison the outputs again, so a clean one is from the cache.
	for i := range teamRules {
		name, want := fmt.Sprint(i, ".txt"), fmt.Sprintln(i)
		if slices.Contains(bad, name) {
			want += poison
		}
		if got := w.file("team/" + name); got != want {
			w.t.Errorf("the colleague's %s is %q, want %q", name, got, want)
		}
	}
}

// namesThePoison wants gavel confirm to name exactly the poisoned results, to their uploader and to their user.
func (w *team) namesThePoison() {
	w.t.Helper()
	for _, m := range []member{w.ann, w.ben} {
		said := w.f.Cli(client.ExitFailed, "confirm", "--json", "--key", m.key)
		var confirmed client.Confirmed
		if err := json.Unmarshal([]byte(said), &confirmed); err != nil {
			w.t.Fatal(err)
		}
		var named []string
		for _, r := range confirmed.Fallen {
			if r.Upload == nil || r.Upload.Uploader != "ann" || len(r.Outputs) != 1 {
				w.t.Fatalf("gavel confirm names something else than an upload of ann: %s", said)
			}
			named = append(named, path.Base(r.Outputs[0]))
		}
		slices.Sort(named)
		if !slices.Equal(named, poisoned) {
			w.t.Errorf("gavel confirm names %q to %s, want %q: %s", named, path.Base(m.key), poisoned, said)
		}
	}
}

func (w *team) builds() (newestFirst []client.Recent) {
	w.t.Helper()
	w.f.Ask(&newestFirst, "status", "--key", w.ann.key)
	return newestFirst
}

// runsThreeTimes runs a test that prints its duration. One worker runs it, and two agree.
func (w *team) runsThreeTimes(args []string) {
	w.t.Helper()
	before := w.builds()[0].Build
	w.bazel(args...)
	var verdicts []string
	for _, b := range w.builds() {
		if b.Build == before {
			break
		}
		var r client.Report
		w.f.Ask(&r, "status", b.Build, "--key", w.ann.key)
		// On a busy machine a validator may lose its seat to another.
		again := slices.DeleteFunc(slices.Concat(r.Validators, r.Panel), func(s client.Seat) bool { return s.Digest == client.Seat{}.Digest })
		verdicts = append(verdicts, fmt.Sprintf("%s after %d runs", r.Verdict, 1+len(again)))
	}
	if want := []string{"agreed after 3 runs", "agreed after 3 runs"}; !slices.Equal(verdicts, want) {
		w.t.Errorf("the test and the action that writes its report: %q, want %q", verdicts, want)
	}
}

func (w *team) failsOneTest(args []string) {
	w.t.Helper()
	const testsFailed = 3 // Bazel's exit status
	ann, ben := logInWith(w.t, w.f, "--key", w.ann.key), logInWith(w.t, w.f, "--key", w.ben.key)
	c := w.command(append(args, "--config=secret", "--announce_rc", "--bes_backend=grpc://"+w.ann.address, "--bes_results_url="+ann.address+"/bazel/")...)
	out, _ := c.CombinedOutput()
	if c.ProcessState.ExitCode() != testsFailed || !strings.Contains(string(out), "1 test passes and 1 fails") {
		w.t.Errorf("with a failing test Bazel ended with %v:\n%s", c.ProcessState, out)
	}
	w.log("failing", `run \S+\nwanted 42, got 41\n`)

	link, top := ann.linkIn(string(out)), "bazel test //team:sharded //team:failing failed .* Test //team:failing failed "
	ann.at(link, top+".*wanted 42, got 41 .* Cache hits .* Tests Target Outcome Took //team:failing failed .* //team:sharded passed")
	if text := ann.at(link+"/console", `definition test:secret in file \S+ \[withheld.* 1 test passes and 1 fails`); !strings.Contains(string(out), secret) || strings.Contains(text, secret) {
		w.t.Errorf("Bazel must print the header, and the page must not:\n%s\n%s", out, text)
	}
	ben.at(link, top+".*wanted 42, got 41 .* Console .* 1 test passes and 1 fails")
	w.f.Cli(client.ExitDone, "team", "logs", "team", "own")
	if text := ben.at(link, top+".*Only ann sees what the actions printed.* gavel team logs team shared"); strings.Contains(text, "wanted 42") {
		w.t.Errorf("a teammate reads the test's log: %s", text)
	}
	logIn(w.t, w.f, "local").at(link, "has no such invocation")
}

// hadAShift reports whether a shift was agreed. Its first action must then have a page.
func (w *team) hadAShift() bool {
	w.t.Helper()
	for _, b := range w.builds() {
		if slices.Contains(b.Command, "gavel-shift") && b.Verdict == "agreed" {
			text := logInWith(w.t, w.f, "--key", w.ann.key).at("/build/"+b.Build+"/action/0", "passed reproduced by .* action 0 of shift .* Command .* Outputs ")
			if strings.Contains(text, "gavel-shift") {
				w.t.Errorf("the page of an action has the command of its shift: %s", text)
			}
			return true
		}
	}
	return false
}

// buildsInAShift builds until short actions were put into a shift. On a busy machine the first of them takes too
// long for that.
func (w *team) buildsInAShift() {
	w.t.Helper()
	round := 0
	farmtest.Eventually(w.t, func() bool {
		round++
		args := w.ann.uses("executor", "build", fmt.Sprint("--action_env=ROUND=", round))
		for i := range teamRules {
			args = append(args, fmt.Sprint("//team:g", i))
		}
		w.bazel(args...)
		for i := range teamRules {
			if got, want := w.file(fmt.Sprintf("team/%d.txt", i)), fmt.Sprintln(i, round); got != want {
				w.t.Fatalf("output %d is %q, want %q", i, got, want)
			}
		}
		return w.hadAShift()
	}, "no action was built in a shift")
}
