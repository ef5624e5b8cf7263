package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/proof/check"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/internal/testkit/releasetest"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/keys"
)

// row is a way in which a build or its evidence can fall short. The zero value is a sound program of two steps, and a
// reader who gives only the farm's id.
type row struct {
	name string
	// farm, script, task and after make the evidence. script and task change one step, and each step gets its turn.
	farm   func(testing.TB) *prooftest.Farm
	script *audittest.Script
	task   func(*prooftest.Task)
	after  func(*scene)
	// reader changes the reader's settings, or the files that she has got.
	reader func(*scene, *reader)
	// want has the answer for each kind of evidence to which the row applies. That for aBuild is by default that for aBundle.
	want wants
	// belowBuild, unless zero, is the answer for aBuild if the row changes the library. A farm gives all steps that made
	// an input's bytes, so one without a sound result only explains nothing.
	belowBuild answer
}

type wants map[evidenceKind]answer

// scene is a row whose steps are built.
type scene struct {
	*testing.T
	*prooftest.Farm
	changed, last build.ID
}

var (
	sound  = audittest.Script{Validators: 2, Priced: true}
	single = audittest.Script{Validators: 1}
	warm   = audittest.Script{Validators: 2, Priced: true, Change: func(t *build.Terms) { t.Warm = []string{"cache"} }}
	wrong  = answer{exitBad, "NOT verified", requirement.Failed}
)

func short(s headline.Shortfall) answer {
	return answer{exitShort, s.Refusal(), requirement.Unconfirmed}
}

func passed(first string, caveats ...string) answer {
	if len(caveats) > 0 {
		first += ", but " + strings.Join(caveats, ", and ")
	}
	return answer{exitGood, first, requirement.Verified}
}

// ofFiles is the same answer for a proof and a bundle.
func ofFiles(a answer) wants { return wants{aProof: a, aBundle: a} }

func (w wants) andFolder(a answer) wants {
	w[aFolder] = a
	return w
}

func ofAll(a answer) wants { return ofFiles(a).andFolder(a) }

// lowered is the answer to a reader whose lower bar is met. Only the check of a folder has a clone.
func lowered(caveats ...string) wants {
	return ofFiles(passed("verified", append(slices.Clip(caveats), headline.Uncompared)...)).andFolder(passed("verified", caveats...))
}

func demand(validators int) func(*scene, *reader) {
	return func(_ *scene, r *reader) { r.Validators = requirement.Typed(validators) }
}

func lax(_ *scene, r *reader) { r.Lax = true }

func unnamed(_ *scene, r *reader) { r.Cluster = "" }

func without(name string) func(*scene, *reader) {
	return func(*scene, *reader) { must(0, os.Remove(name)) }
}

func onOneHost(t testing.TB) *prooftest.Farm {
	f := prooftest.New(t)
	f.World.ShareHost()
	return f
}

func narrowed(t testing.TB) *prooftest.Farm {
	f := prooftest.New(t)
	f.World = must(audittest.NewNarrowed())
	return f
}

func allowTrial(s *scene, _ *reader) { s.Setenv(dossier.AllowTrialVariable, "1") }

func trialPolicy(s *scene, r *reader) {
	dir := s.TempDir()
	files.Write(s.T, dir, map[string]string{"policy": `{"type": "gavel.policy/v1", "simulated": true}`})
	r.Policy = filepath.Join(dir, "policy")
}

func owner(s *scene, r *reader) {
	dir := s.TempDir()
	files.Write(s.T, dir, map[string]string{"genesis.bin": string(s.All().Genesis)})
	s.Setenv(dossier.FarmVariable, dir)
	r.Cluster = ""
}

func changeFile(_ *scene, r *reader) {
	name := r.File
	if r.Bundle == "" && r.source != "" {
		name = filepath.Join(name, "out/linux/app")
	}
	must(0, os.WriteFile(name, []byte("changed"), 0o644))
}

// bySigner gives the reader a worker's own statement and key in place of the farm's record.
func bySigner(s *scene, r *reader) {
	all := s.All()
	record := prooftest.Transcript(&all.Builds[len(all.Builds)-1])
	run := &record.Build.Attempts[0]
	worker, _ := record.Party(run.Worker)
	statement := must(s.World.Provenance(&record.Build, run).Statement())
	s.Chdir(s.TempDir())
	r.Bundle, r.Key, r.Cluster = "worker"+dossier.BundleSuffix, "worker.pub", ""
	files.Write(s.T, ".", map[string]string{
		r.File: "app", r.Key: string(keys.PEM(worker.Key)), r.Bundle: string(must(attest.Assemble(statement, run.Opening.Signature[:], must(keys.ParsePKIX(worker.Key))))),
	})
}

// cloneWith gives the reader a clone with the sources, and with a gavel.toml unless that is empty.
func cloneWith(source, jobs string) func(*scene, *reader) {
	return func(s *scene, r *reader) {
		r.source = s.TempDir()
		files.Write(s.T, r.source, map[string]string{"lib.c": source})
		if jobs != "" {
			files.Write(s.T, r.source, map[string]string{"gavel.toml": jobs})
		}
		for _, command := range []string{"init -q", "add -A", "commit -qm first"} {
			files.GitIn(s.T, r.source, strings.Fields(command)...)
		}
	}
}

const laterJobs = "[jobs.build]\ncommand = 'make'\nneeds = []\nlater = true\n"

var rows = []row{
	{name: "sound", want: lowered()},
	{name: "sound, with a clone", reader: cloneWith("source", ""), want: wants{aProof: passed("verified, but its command is the requester's")}},
	{name: "an outvoted forger", task: func(k *prooftest.Task) { k.Forged = prooftest.Files{"other": "forged"} }, want: ofFiles(passed("verified", headline.Uncompared))},
	{name: "a bundle without its graph", reader: without(lineage.GraphFile), want: wants{aBundle: passed("verified", headline.LastStepOnly, headline.Uncompared)}},

	{name: "an unnamed farm", reader: unnamed, want: ofFiles(short(headline.Unnamed)).andFolder(passed("verified"))}, // a commit names its farm
	{name: "another farm in the environment", reader: func(s *scene, r *reader) {
		r.Cluster = ""
		s.Setenv(dossier.ClusterVariable, strings.Repeat("1", 64))
	}, want: ofFiles(short(headline.Unnamed))},
	{name: "another farm in --cluster", reader: func(_ *scene, r *reader) { r.Cluster = strings.Repeat("1", 64) }, want: ofAll(wrong)},
	{name: "an unnamed farm, and no validator demanded", reader: func(s *scene, r *reader) { unnamed(s, r); demand(0)(s, r) }, want: ofFiles(short(headline.Unnamed))},
	{name: "an unnamed farm, not strictly", reader: func(s *scene, r *reader) { unnamed(s, r); lax(s, r) },
		want: ofFiles(passed("genuine", headline.Unnamed.String(), "you have turned --strict off", headline.Uncompared))},

	{name: "a trial farm", farm: prooftest.NewTrial, want: ofAll(short(headline.Trial))},
	{name: "a trial farm, and one validator demanded", farm: prooftest.NewTrial, reader: demand(1), want: ofAll(short(headline.Trial))},
	{name: "a trial farm and its owner", farm: prooftest.NewTrial, reader: owner, want: lowered()},
	{name: "a trial farm that is allowed", farm: prooftest.NewTrial, reader: allowTrial, want: lowered(headline.TrialAllowed)},
	{name: "a trial farm that a policy allows", farm: prooftest.NewTrial, reader: trialPolicy, want: lowered(headline.TrialAllowed)},
	{name: "a trial farm and a changed file", farm: prooftest.NewTrial, reader: changeFile, want: ofAll(wrong)},
	{name: "one computer", farm: onOneHost, want: ofAll(short(headline.TooFew))},
	{name: "one computer and its owner", farm: onOneHost, reader: owner, want: ofAll(short(headline.TooFew))},
	{name: "one computer, and trial farms allowed", farm: onOneHost, reader: allowTrial, want: ofAll(short(headline.TooFew))},
	{name: "one computer, and a policy for trial farms", farm: onOneHost, reader: trialPolicy, want: ofAll(short(headline.TooFew))},

	{name: "one validator", script: &single, want: ofFiles(short(headline.TooFew)).andFolder(wrong)}, // gavel release makes no such folder
	{name: "one validator, as demanded", script: &single, reader: demand(1), want: lowered("you demand only 1 validator").andFolder(wrong)},
	{name: "three validators demanded", reader: demand(3), want: ofAll(short(headline.TooFew))},
	{name: "a revoked validator", after: func(s *scene) {
		at := slices.IndexFunc(s.All().Builds, func(b lineage.Build) bool { return b.ID == s.changed })
		must(0, s.World.Revoke(s.World.Worker(prooftest.Transcript(&s.All().Builds[at]).Build.Attempts[1].Worker)))
	}, want: ofFiles(short(headline.TooFew)).andFolder(wrong)},
	{name: "not sampled", script: &audittest.Script{}, want: ofFiles(short(headline.NotRebuilt))},
	{name: "not sampled, as accepted", script: &audittest.Script{}, reader: demand(0),
		want: ofFiles(passed("verified", "you accept one machine", "no second machine counts", headline.Uncompared))},
	{name: "not sampled, not strictly", script: &audittest.Script{}, reader: lax,
		want: ofFiles(passed("genuine", headline.NotRebuilt.String(), "you have turned --strict off", headline.Uncompared))},
	{name: "only warm", script: &warm, want: ofFiles(short(headline.Warm)).andFolder(wrong)},
	{name: "only warm, and no validator demanded", script: &warm, reader: demand(0), want: ofFiles(short(headline.Warm))},
	{name: "a narrowed draw", farm: narrowed, want: ofFiles(short(headline.Narrowed)).andFolder(wrong)},

	{name: "a runfile of no step", task: func(k *prooftest.Task) { k.In["bazel-out/tool.runfiles/main/code"] = "made locally" }, want: ofFiles(short(headline.Unexplained))},
	{name: "an object of no step", task: func(k *prooftest.Task) { k.In["bazel-out/b.o"] = "made locally" }, want: wants{aProof: wrong, aBundle: short(headline.Unexplained)}},
	{name: "an edited source", reader: cloneWith("edited", ""), want: wants{aProof: wrong}},
	{name: "jobs of a later release", task: func(k *prooftest.Task) { k.In["gavel.toml"] = laterJobs; k.In["lib.c"] = "source" },
		reader: cloneWith("source", laterJobs), want: wants{aProof: short(headline.UnreadJobs)}},
	{name: "no status list", reader: without(dossier.FileStatus), want: wants{aBundle: short(headline.Incomplete)}},
	{name: "no transcript", reader: without(dossier.FileTranscript), want: wants{aBundle: short(headline.Incomplete)}},
	{name: "no manifest", reader: without(dossier.FileManifest), want: wants{aBundle: short(headline.Incomplete)}},
	{name: "the graph of another file", reader: func(s *scene, _ *reader) {
		must(0, os.WriteFile(lineage.GraphFile, must(lineage.Encode(check.Narrow(s.All(), sha256.Sum256([]byte("library"))))), 0o644))
	}, want: wants{aBundle: short(headline.Unchecked)}},
	{name: "a worker's word", reader: bySigner, want: wants{aBundle: short(headline.SignersWord)}},

	{name: "a changed file", reader: changeFile, want: ofAll(wrong)},
	{name: "a changed file, not strictly", reader: func(s *scene, r *reader) { changeFile(s, r); lax(s, r) }, want: ofAll(wrong)},
	{name: "a failed command", task: func(k *prooftest.Task) { k.Exit = 1 }, want: ofFiles(wrong), belowBuild: short(headline.Unexplained)},
	{name: "a failed command, and no validator demanded", task: func(k *prooftest.Task) { k.Exit = 1 }, reader: demand(0), want: ofFiles(wrong), belowBuild: short(headline.Unexplained)},
	{name: "a result that differs each time", task: func(k *prooftest.Task) { k.Flaky = true }, reader: demand(0), want: ofFiles(wrong), belowBuild: short(headline.Unexplained)},
	{name: "a withdrawn result", after: func(s *scene) { must(s.World.Challenge(s.changed, audittest.FindsOther)) }, want: ofAll(wrong)},
	{name: "a refuted library", task: func(k *prooftest.Task) {
		if _, isLibrary := k.Out["lib"]; isLibrary {
			k.Out, k.Forged = prooftest.Files{"lib": "right"}, k.Out
		} else {
			k.Exit = 1 // a refuted program has no bundle
		}
	}, want: ofFiles(wrong)},
	{name: "Bazel's sibling layout", task: func(k *prooftest.Task) {
		if library, isProgram := k.In["lib"]; isProgram {
			k.In = prooftest.Files{"_main/bazel-out/k8/bin/lib": library}
			k.Change = func(a *action.Action) { a.WorkDir = "_main" }
		}
	}, want: ofFiles(passed("verified", headline.Uncompared))},
}

// elsewhere names the tests of the shortfalls that these farms cannot make.
var elsewhere = map[headline.Shortfall]string{
	headline.NotConfirmed:  "verify/dossier, TestOnlyRebuiltFilesAreCalledVerified",
	headline.FailedCommand: "verify/dossier, TestRowsOfAShift",
	headline.PerhapsFailed: "verify/dossier, TestRowsOfAShift",
	headline.NoSubmodule:   "internal/proof/check, selected_test.go",
	headline.LaterLines:    "cmd/gavel/proof, TestAnInvoiceIsHeldToTheBar",
}

func TestEachShortfallHasARow(t *testing.T) {
	for s := range headline.Shortfalls {
		expects := func(r row) bool { return r.want[aProof] == short(s) || r.want[aBundle] == short(s) }
		if !slices.ContainsFunc(rows, expects) && elsewhere[s] == "" {
			t.Errorf("no row expects %q", s.Refusal())
		}
	}
}

// Without flags, each form passed any genuine file of any farm. The forms also counted a trial farm differently.
func TestEachFormGivesTheAnswerOfTheRow(t *testing.T) {
	longtest.Slow(t)
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	for _, name := range []string{dossier.FarmVariable, dossier.ClusterVariable, dossier.AllowTrialVariable, "GAVEL_KEY"} {
		t.Setenv(name, "")
	}
	for _, r := range rows {
		steps := []string{"program"}
		if r.script != nil || r.task != nil || r.after != nil {
			steps = append(steps, "library")
		}
		for _, step := range steps {
			t.Run(r.name+"/"+step, func(t *testing.T) {
				s := r.newScene(t)
				r := r
				if step == "library" && r.belowBuild != (answer{}) {
					r.want = maps.Clone(r.want)
					r.want[aBuild] = r.belowBuild
				}
				r.ask(s, r.buildFile(s, step), aProof, aBundle, aBuild)
			})
		}
		if _, applies := r.want[aFolder]; applies {
			t.Run(r.name+"/release", func(t *testing.T) {
				s := r.newScene(t)
				r.ask(s, r.buildRelease(s), aFolder)
			})
		}
	}
}

func (r row) newScene(t *testing.T) *scene {
	t.Chdir(t.TempDir())
	if r.farm != nil {
		return &scene{T: t, Farm: r.farm(t)}
	}
	return &scene{T: t, Farm: prooftest.New(t)}
}

// buildFile builds a library and a program, of which the row changes one step. It saves the program with its evidence.
func (r row) buildFile(s *scene, changed string) reader {
	for _, step := range []struct {
		name string
		task prooftest.Task
	}{
		{"library", prooftest.Task{In: prooftest.Files{"lib.c": "source"}, Out: prooftest.Files{"lib": "library"}}},
		{"program", prooftest.Task{In: prooftest.Files{"lib": "library"}, Out: prooftest.Files{"app": "app"}}},
	} {
		if step.name != changed {
			s.last = s.Alone(sound, step.task)
			continue
		}
		if r.task != nil {
			r.task(&step.task)
		}
		s.changed = s.Alone(*cmp.Or(r.script, &sound), step.task)
		s.last = s.changed
	}
	if r.after != nil {
		r.after(s)
	}
	all := s.All()
	b := all.Builds[slices.IndexFunc(all.Builds, func(b lineage.Build) bool { return b.ID == s.last })]
	steps := string(must(lineage.Encode(check.Narrow(all, sha256.Sum256([]byte("app"))))))
	files.Write(s.T, ".", map[string]string{
		"app": "app", proofFile: steps, lineage.GraphFile: steps, dossier.FileSummary: string(b.Summary), dossier.FileTranscript: string(b.Transcript),
		dossier.FileManifest: string(b.Manifest), dossier.FileGenesis: string(all.Genesis), dossier.FileStatus: string(all.Status),
	})
	return reader{Request: dossier.Request{Bundle: dossier.FileSummary, File: "app"}}
}

func (r row) buildRelease(s *scene) reader {
	project := releasetest.New(s.T, s.Farm)
	made := project.Release(releasetest.Order{Script: *cmp.Or(r.script, &sound)})
	s.changed = made.Build
	if r.after != nil {
		r.after(s)
	}
	return reader{Request: dossier.Request{File: made.Publish(made.Proof(s.All()))}, source: project.Clone}
}

// ask gives the scene's evidence to each form that reads one of these kinds.
func (r row) ask(s *scene, who reader, kinds ...evidenceKind) {
	who.Cluster = fmt.Sprintf("%x", s.World.Cluster)
	if r.reader != nil {
		r.reader(s, &who)
	}
	for _, f := range forms {
		want, applies := r.want[f.reads]
		if !applies && f.reads == aBuild {
			want, applies = r.want[aBundle]
		}
		if !applies || !slices.Contains(kinds, f.reads) {
			continue
		}
		if got := f.ask(s.T, who); got != nil && *got != want {
			s.Errorf("%s gives %+v, want %+v", f.name, *got, want)
		}
	}
}
