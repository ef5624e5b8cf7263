package sim

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/coordinator/logpublisher"
	"gavel/internal/farmdir"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/verify/audit"
	"gavel/verify/keys"
	"gavel/verify/tlog"
)

// This file has the episodes without Bazel: gavel submit, gavel release, and the audits.

// submit builds one file with gavel submit, and returns the build's id.
func (w *world) submit(key string, flags ...string) string {
	dir := w.newDir()
	must(0, os.Chdir(dir))
	w.submitted++
	writeFile("src/job.c", fmt.Sprint("job.c@", w.submitted))
	said := w.mustRun(slices.Concat([]string{"submit", "--json", "--key", key, "--pool", w.pool, "--output", "job"}, flags, []string{"src", "--", "cook", "job", "job.c"})...)
	var report client.Report
	must(0, json.Unmarshal(said.stdout, &report))
	return report.Build
}

// playSubmit submits a build, whose warm cache may be poisoned on all workers.
func (e *episode) playSubmit() {
	if e.key == "" {
		_, account := e.newAccount()
		e.key = e.keyOf(account)
		e.keys = []string{e.key}
	}
	flags := []string{"--validators", fmt.Sprint(e.order.Validators)}
	if e.lie == warmCache {
		flags = append(flags, "--warm", "/tmp/cache")
	} else if e.order.SamplePPM < draw.PPM {
		flags = []string{"--verify", "50%"}
	}
	e.act(true)
	id := e.submit(e.key, flags...)
	e.act(false)
	e.gavel("download", id, "-o", "out", "--key", e.key) // it also writes the files of a build that has not passed
	e.question(e.lie == noLie).askOfFile("out/job", noLimit)
}

// jobsInRelease is enough that a liar builds one of them in most releases.
const jobsInRelease = 4

// playRelease tags a few commits, releases them, and checks the last folder.
func (e *episode) playRelease() {
	e.submitted++
	e.story = append(e.story, "a release")
	clone := e.newDir()
	must(0, os.Chdir(clone))
	files.GitIn(e.t, clone, "init", "-q")
	writeFile("gavel.toml", e.jobFile(must(keys.Load(e.ctx, e.key)).ID))
	var folder string
	var said reply
	var jobs []*computation
	for try := range tries {
		e.act(!e.lie.reuses() || try > 0)
		stops := (e.submitted+try)%2 == 0
		if stops && e.lie == noLie {
			e.stopAnotherCommit(clone)
		}
		var tag string
		tag, jobs = e.tagCommit(clone, try)
		folder = filepath.Join(e.newDir(), tag)
		noted := stops && e.stopRelease(tag)
		said = e.gavel("release", tag, "--key", e.key, "-o", folder)
		if noted && e.lie == noLie && !strings.Contains(said.text, "following build") {
			e.find("%v: a release has not taken up the builds of a stopped one\n%s", e, said.text)
		}
		if e.lie == noLie || e.wasTold() || !said.passes || try > 0 && e.counts() {
			break
		}
	}
	e.order.SamplePPM = draw.PPM // a release has every job built again
	e.question(e.lie == noLie).askOfRelease(folder, said, jobs)
}

// tagCommit commits new sources for all jobs in the working directory, and tags the commit.
func (e *episode) tagCommit(clone string, try int) (tag string, jobs []*computation) {
	for i := range jobsInRelease {
		name := fmt.Sprint("job", i)
		source := fmt.Sprintf("%s.c@%d.%d", name, e.submitted, try)
		writeFile(name+".c", source)
		jobs = append(jobs, must(evaluate([]string{"cook", name, name + ".c"}, "", func(string) (string, error) { return source, nil })))
	}
	tag = fmt.Sprint("v", try)
	for _, command := range []string{"add -A", "commit -qm " + tag, "tag " + tag} {
		files.GitIn(e.t, clone, strings.Fields(command)...)
	}
	return tag, jobs
}

// stopRelease starts a release, and stops it as Ctrl-C does when its first job has passed. The next release takes up its
// builds, which is one more way to get a result. stopRelease reports whether it has stopped the release.
func (e *episode) stopRelease(tag string) bool {
	e.story = append(e.story, "a stopped release")
	ctx, stop := e.usersContext()
	defer stop()
	stdout := stopAtPass(stop)
	return commands.Run(ctx, []string{"release", tag, "--key", e.key, "-o", filepath.Join(e.newDir(), tag)}, stdout, io.Discard) == client.ExitInterrupted
}

// stopAtPass is the standard output of a run. It calls itself when a job has passed.
type stopAtPass func()

func (stop stopAtPass) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), "ok ") {
		stop()
	}
	return len(line), nil
}

// stopAnotherCommit leaves builds of the same jobs with other sources, which no later release may take for its own.
func (e *episode) stopAnotherCommit(clone string) {
	for i := range jobsInRelease {
		writeFile(fmt.Sprintf("job%d.c", i), fmt.Sprintf("job%d.c@%d.draft", i, e.submitted))
	}
	for _, command := range []string{"add -A", "commit -qm draft", "tag draft"} {
		files.GitIn(e.t, clone, strings.Fields(command)...)
	}
	e.stopRelease("draft")
}

func (e *episode) jobFile(account build.ID) string {
	need, image := e.aim("job0")
	var text strings.Builder
	var names []string
	for i := range jobsInRelease {
		name := fmt.Sprint("job", i)
		names = append(names, fmt.Sprintf("%q", name))
		fmt.Fprintf(&text, "[jobs.%s]\ncommand = ['cook', '%[1]s', '%[1]s.c']\noutputs = '%[1]s'\npool = '%s'\n", name, e.pool)
		if e.order.Validators > verifying.Validators {
			fmt.Fprintf(&text, "validators = %d\n", e.order.Validators)
		}
		if i == 0 && need.CPUMillis > 0 {
			fmt.Fprintf(&text, "cpus = %d\n", need.CPUMillis/1000)
		}
		if i == 0 && need.MemoryBytes > 0 {
			fmt.Fprintf(&text, "memory = '%dGiB'\n", need.MemoryBytes>>30)
		}
		if i == 0 && image != "" {
			fmt.Fprintf(&text, "image = '%s'\n", image)
		}
	}
	fmt.Fprintf(&text, "[release]\njobs = [%s]\nfarm = '%s'\naccount = '%x'\n", strings.Join(names, ", "), e.cluster(), account)
	return text.String()
}

// askOfRelease checks a release's folder. gavel release makes the same check first, and writes no proof if it fails.
func (q question) askOfRelease(folder string, released reply, jobs []*computation) {
	contents := map[string]string{}                                                  // by name
	_ = filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error { // a release that fails may have no folder
		if err == nil && d.Type().IsRegular() {
			contents[d.Name()] = string(must(os.ReadFile(path)))
		}
		return nil
	})
	ofTag := func(l *ledger) (t truth) {
		for _, job := range jobs {
			t.add(l.ofResult(job, outcome{content: contents[job.name]}))
			t.absent = t.absent || contents[job.name] == ""
		}
		return t
	}
	if !exists(filepath.Join(folder, verifying.ProofName)) {
		q.hold(byFolder, released, noLimit, ofTag)
		return
	}
	ofFirst := func(l *ledger) truth { return l.ofResult(jobs[0], outcome{content: contents[jobs[0].name]}) }
	ask := func(q question) reply {
		r := q.trusting("", q.line("verify", folder)...)
		q.hold(byFolder, r, noLimit, ofTag)
		q.hold(byReleased, q.trusting("", q.line("verify", filepath.Join(folder, jobs[0].name))...), noLimit, ofFirst) // it takes the tag from the proof beside it
		return r
	}
	r := ask(q)
	if q, ok := q.withDemand(ofTag); ok {
		ask(q)
	}
	if r.passes && q.lie == noLie && q.demand == 0 {
		q.lies = []lie{stranger}
		other := hex.EncodeToString(q.otherCluster[:])
		q.hold(byFolder, q.trusting("", "verify", folder, "--cluster", other), notHonest, strangers)
		q.hold(byReleased, q.trusting("", "verify", filepath.Join(folder, jobs[0].name), "--cluster", other), notHonest, strangers)
	}
}

// copyLog copies the log of a coordinator as it is at this moment.
func (w *world) copyLog() string {
	synctest.Wait()
	n := oneOf(w.random, w.farm.nodes...)
	dir := w.newDir()
	must(0, os.CopyFS(dir, os.DirFS(logpublisher.LogDir(n.dir(n.lives)))))
	return dir
}

// damageLog submits two builds. After each it damages the newest summary in a copy of the log. An audit must find that,
// or leave the build out of its count.
func (w *world) damageLog() {
	_, account := w.newAccount()
	q := question{episode: &episode{world: w, lie: damage}, lies: []lie{damage}}
	var older []string
	time.Sleep(5 * time.Second) // an audit needs a published epoch
	for range 2 {
		w.submit(w.keyOf(account))
		if w.lane == build.LaneBatch { // the log gets the build with its price
			q.settle()
		}
		if w.random.IntN(4) == 0 { // the end of an epoch follows
			time.Sleep(5 * time.Second)
		}
		dir := w.copyLog()
		summaries := must(filepath.Glob(filepath.Join(dir, "vsa", "*.dsse.json")))
		newest := slices.IndexFunc(summaries, func(path string) bool { return !slices.Contains(older, filepath.Base(path)) })
		if newest < 0 {
			continue // this coordinator is behind
		}
		older = append(older, filepath.Base(summaries[newest]))
		must(0, os.Remove(summaries[newest]))
		writeFile(summaries[newest], "not a summary")
		counted := func(*ledger) truth { return truth{faults: []string{"it counts a build whose summary is damaged"}} }

		r := w.gavel("audit", "--dir", dir, "--fresh", "--json", "--cluster", w.cluster())
		var printed audit.Report
		if json.Unmarshal(r.stdout, &printed) != nil {
			panic(r.text)
		}
		r.passes = r.passes && int(printed.Builds) >= len(summaries)
		q.hold(byAudit, r, notHonest, counted)

		report, err := audit.Whole(w.ctx, tlog.DirSource(dir), audit.Options{Cluster: new(w.farm.genesis.Digest())}) // as the checker's page does
		q.hold(byBrowser, reply{passes: err == nil && report.Clean() && int(report.Builds) >= len(summaries), text: fmt.Sprint(report, err)}, notHonest, counted)
	}
}

// auditLog audits the whole log. The coordinators have kept the rules, whatever the workers did, so it must pass.
func (w *world) auditLog(told []lie) {
	time.Sleep(5 * time.Second) // the log is a little behind
	dir := w.copyLog()
	q := question{episode: &episode{world: w, lie: noLie}, lies: told, sound: true}
	q.hold(byAudit, w.gavel("audit", "--dir", dir, "--fresh", "--cluster", w.cluster()), noLimit, func(*ledger) truth { return truth{} })
	q.lies = []lie{stranger}
	q.hold(byAudit, w.gavel("audit", "--dir", dir, "--fresh", "--cluster", hex.EncodeToString(w.otherCluster[:])), notHonest, strangers)
	q.hold(byAudit, w.gavel("audit", "--dir", dir, "--fresh", "--genesis", farmdir.Dir(w.other).Genesis()), notHonest, strangers)
}
