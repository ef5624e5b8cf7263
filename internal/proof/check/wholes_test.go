package check

import (
	"maps"
	"slices"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/proof/requirement"
	"gavel/internal/testkit/audittest"
)

const neededJobs = `
[jobs.first]
command = ["make", "out"]
outputs = ["out"]
[jobs.second]
needs = ["first"]
command = ["make", "app"]
outputs = ["app"]
`

func union(a, b files) files {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return all
}

// One machine had made an empty list of banned names, and the next step applied it. The count did not see that step.
func TestNoResultHidesTheStepOfANeededJob(t *testing.T) {
	for name, c := range map[string]struct {
		committed files // besides gavel.toml
		verified  files // the outputs of a well checked step, behind which the liar hides
		sent      files // by the one machine that ran the first job
	}{
		"an empty file":                 {verified: files{"other": ""}, sent: files{"out": ""}},
		"a link":                        {verified: files{"other": "-> a"}, sent: files{"out": "-> a"}},
		"an empty directory":            {verified: files{"out/": "", "out/a": "a"}, sent: files{"out/": ""}},
		"another mode":                  {verified: files{"out*": "a"}, sent: files{"out": "a"}},
		"a copy of another output":      {verified: files{"other": "a"}, sent: files{"out": "a"}},
		"a copy of a deeper output":     {verified: files{"deep/out": "a"}, sent: files{"out": "a"}},
		"a directory that lacks a file": {verified: files{"out/": "", "out/a": "a", "out/b": "b"}, sent: files{"out/": "", "out/a": "a"}},
		"the commit's file, unchanged":  {committed: files{"out": "old"}, verified: files{"other": "x"}, sent: files{"out": "old"}},
		"only the commit's files":       {committed: files{"out/a": "a"}, verified: files{"other": "x"}, sent: files{"out/": "", "out/a": "a"}},
		"a deleted file of the commit":  {committed: files{"out/a": "a"}, verified: files{"other": "x"}, sent: files{"out/": "", "out/b": "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			checkout, sources := checkoutWithJobs(neededJobs, union(files{"a.c": "source"}, c.committed))
			f := newFarm(t)
			f.Alone(twice, task{In: sources, Out: c.verified, Change: asWholeJob})
			weak := f.Alone(audittest.Script{}, task{In: sources, Out: c.sent, Remakes: c.committed != nil, Change: asWholeJob})
			f.Alone(twice, task{In: union(sources, c.sent), Out: files{"app": "app"}, Change: asWholeJob})
			o := Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: lax}

			p := f.prove("app")
			if r := passes(t, p, o); r.Count.Machines != 1 {
				t.Errorf("the count is %v, but one machine made an input:\n%s", r.Count, r)
			}

			p.Builds = slices.DeleteFunc(p.Builds, func(b lineage.Build) bool { return b.ID == weak })
			p = Narrow(p, p.File)
			for _, demand := range []requirement.Bar{strict, {Lax: true, Validators: 2}} {
				o.Bar = demand
				if r := Proof(p, p.File, o); r.Verified() {
					t.Errorf("a proof without the weak step passes %+v:\n%s", demand, r)
				}
			}
		})
	}
}

func TestAnHonestJobPassesWithAnyKindOfOutput(t *testing.T) {
	const elsewhere = `
[jobs.first]
dir = "lib"
command = ["make", "out"]
outputs = ["out"]
[jobs.second]
needs = ["first"]
command = ["make", "app"]
outputs = ["app"]
`
	checkout, sources := checkoutWithJobs(elsewhere, files{"lib/a.c": "a", "pkg/__init__.py": ""})
	made := files{"out/": "", "out/empty": "", "out/link": "-> empty", "out/hollow/": "", "out/tool*": "tool"}
	in := maps.Clone(sources)
	for name, content := range made {
		in["lib/"+name] = content
	}
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a"}, Out: made, Change: asWholeJob})
	f.Alone(twice, task{In: in, Out: files{"app": "app"}, Change: asWholeJob})
	p, o := f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Path: "app"}
	if r := passes(t, p, o); len(r.Steps) != 2 || r.Headline() != "verified" {
		t.Errorf("want both steps, and no caveat:\n%s", r)
	}
	o.Checkout = nil
	if r := passes(t, p, o); len(r.Steps) != 2 || r.Headline() != "verified, but its sources are not compared" {
		t.Errorf("want both steps, and the caveat:\n%s", r)
	}
}

func TestAnOlderProofWithoutTheStepOfAnEmptyInputFailsOnlyAStrictCheckWithSources(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a", "stamp": ""}, Out: files{"app": "app"}})
	p, o := f.prove("app"), Options{Cluster: &f.World.Cluster, Bar: strict}
	passes(t, p, o)
	o.Checkout = checkoutOf(files{"a.c": "a"})
	fails(t, p, o, `"stamp"`, "prove the file again")
	o.Bar = lax
	passes(t, p, o)
}

func TestJobsThatCannotBeReadFailAStrictCheck(t *testing.T) {
	checkout, sources := checkoutWithJobs(neededJobs+"later = true\n", files{})
	f := newFarm(t)
	f.Alone(twice, task{In: sources, Out: files{"app": "app"}, Change: asWholeJob})
	fails(t, f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict}, "cannot read", jobsName)
}

func TestAStepThatReturnsItsInputCountsOnlyAsANeededJob(t *testing.T) {
	checkout, sources := checkoutWithJobs(neededJobs, files{"out": "generated"})
	f := newFarm(t)
	f.Alone(audittest.Script{}, task{In: sources, Out: files{"out": "generated"}, Remakes: true, Change: asWholeJob})
	f.Alone(twice, task{In: sources, Out: files{"app": "app"}, Change: asWholeJob})
	p, o := f.prove("app"), Options{Cluster: &f.World.Cluster, Bar: requirement.Bar{Lax: true, Validators: 2}}
	passes(t, p, o)
	o.Checkout = checkout
	fails(t, p, o, "it has 1 machine")
}

func TestTwoJobsMayNeedADirectoryThatLacksAFileOfTheCommit(t *testing.T) {
	const jobs = `
[jobs.first]
command = ["make", "out"]
outputs = ["out"]
[jobs.lib]
needs = ["first"]
command = ["make", "lib"]
outputs = ["lib"]
[jobs.app]
needs = ["first", "lib"]
command = ["make", "app"]
outputs = ["app"]
`
	checkout, sources := checkoutWithJobs(jobs, files{"out/deleted": "old"})
	made := files{"out/": "", "out/new": "new", "out/__init__.py": ""}
	f := newFarm(t)
	f.Alone(twice, task{In: sources, Out: made, Remakes: true, Change: asWholeJob})
	f.Alone(twice, task{In: union(sources, made), Out: files{"lib": "lib"}, Change: asWholeJob})
	f.Alone(twice, task{In: union(union(sources, made), files{"lib": "lib"}), Out: files{"app": "app"}, Change: asWholeJob})
	passes(t, f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout})
}
