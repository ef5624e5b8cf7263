//go:build linux

package sandboxview

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/compat"
	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
	"gavel/sandbox/native"
)

var update = flag.Bool("update", false, "add new facts and new profiles to testdata; a recorded fact never changes")

func TestMain(m *testing.M) {
	native.MaybeInit()
	os.Exit(m.Run())
}

// under returns a run in the image under a profile, with the inputs that a worker gives it.
func under(p sandbox.Profile) spec { return spec{"Profile": p, "NoVolume": p.OneUser} }

func (s spec) with(field string, value any) spec {
	s = maps.Clone(s)
	s[field] = value
	return s
}

func (s spec) onHost() spec { return s.with("Root", sandbox.HostRoot) }

// profiles returns what root's native runner gives, which is every profile.
func profiles(t *testing.T) []sandbox.Profile {
	r := must(native.New(t.Context(), native.Config{ScratchDir: t.TempDir()}))
	defer r.Close()
	return r.Describe().Profiles
}

func TestBuildsSeeOnlyTheListedDifferences(t *testing.T) {
	b, rows, seen := newBench(t), readTable(t), view{}
	all := profiles(t)
	for _, record := range must(os.ReadDir("testdata")) {
		if !slices.ContainsFunc(all, func(p sandbox.Profile) bool { return strings.HasPrefix(record.Name(), p.String()+".") }) {
			t.Errorf("testdata has %s, but root's native runner gives only %v. Old builds need every profile", record.Name(), all)
		}
	}
	for _, p := range all {
		t.Run(p.String(), func(t *testing.T) {
			s, root := under(p), worker{kind: "native"}
			if p.Number == 2 { // it only adds a default limit, which the contract of each runner checks
				rows.checkRecord(t, p, b.look(t, root, s.with("Limits", spec{"CPUMillis": 0}))[0])
				return
			}
			other := under(sandbox.Profile{Number: p.Number, OneUser: !p.OneUser})
			idle := func(s spec) spec { return s.with("Account", "a").with("Argv", []string{"true"}) }
			usual := b.look(t, root, s, s.onHost(), s.with("OnDisk", true), idle(s), idle(other), s.with("Account", "a"))
			image, host := usual[0], usual[1]
			if !strings.HasSuffix(host["tool install"], " ok") || !strings.HasSuffix(image["tool tar image"], " ok") || image["call 000"] == "" {
				t.Fatalf("the probe did not get through: %v", image)
			}
			rows.checkRecord(t, p, image)
			rows.compare(t, "on a disk", image, usual[2], onDisk)
			rows.compare(t, "after other commands of the account", image, usual[5])
			try := func(what string, w worker, where ...string) {
				t.Helper()
				w.habits = oddHabits + "\n" + w.habits
				if w.kind != "native" {
					got := b.look(t, w, s)[0]
					rows.compare(t, what, image, got, where...)
					maps.Copy(seen, got)
					return
				}
				got := b.look(t, w, s, s.onHost())
				rows.compare(t, what, image, got[0], where...)
				rows.compare(t, what+", on the host", host, got[1], where...)
			}
			if p.OneUser {
				try("without root", worker{kind: "native", user: aUser, groups: []uint32{aUser, 27}}, noRoot)
				try("without groups, under low hard limits", worker{kind: "native", user: aUser, habits: "ulimit -n 1024"}, noRoot, lowLimit)
				try("docker", worker{kind: "docker"}, docker, dockerAlone)
				return
			}
			try("with other habits", root)
			try("docker", worker{kind: "docker"}, docker)
			try("crun", worker{kind: "oci", runtime: "crun"}, oci)
			try("runc", worker{kind: "oci", runtime: "runc"}, oci)
			rows.compare(t, "on the host without root", host, b.look(t, worker{kind: "native", user: aUser}, s.onHost())[0], noRoot, ownTools)
		})
	}
	for _, a := range rows {
		if len(seen) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(seen)), a.names.MatchString) {
			t.Errorf("%s lists %q, but the probe has no such fact", threats, a.text)
		}
	}
}

// checkRecord compares the facts that gavel decides with the profile's record.
func (rows table) checkRecord(t *testing.T, p sandbox.Profile, got view) {
	t.Helper()
	// A profile's first record is never written again, because a release freezes it. Later facts go into a second file.
	file := "testdata/" + p.String() + ".txt"
	first, added := readRecord(file), view{}
	if len(first) > 0 {
		file = "testdata/" + p.String() + ".later.txt"
		added = readRecord(file)
	}
	recorded := maps.Clone(added)
	maps.Copy(recorded, first)
	var fresh []string
	for _, name := range differing(recorded, got) {
		was, known := recorded[name]
		switch {
		case strings.HasPrefix(name, "filter ") && !strings.HasPrefix(name, "filter "+runtime.GOARCH):
		case known:
			t.Errorf("profile %s has changed: %q was %q, and is %q. Workers of two releases would convict each other. "+
				"Keep the old behaviour under number %d, and give the new one a new number: docs/spec/SANDBOX.md, \"Add a number\"", p, name, was, got[name], p.Number)
		case !rows.allows(name, machines):
			fresh = append(fresh, name)
			added[name] = got[name]
		}
	}
	if len(fresh) > 0 && !*update {
		t.Errorf("%s lacks %q. If the sandbox has changed, it needs a new number: docs/spec/SANDBOX.md, \"Add a number\". "+
			"If the probe or the profile is new, run this test with -update", file, fresh)
	} else if len(fresh) > 0 {
		var all strings.Builder
		for _, name := range slices.Sorted(maps.Keys(added)) {
			fmt.Fprintf(&all, "%s\t%s\n", name, added[name])
		}
		check(os.WriteFile(file, []byte(all.String()), 0o644))
	}
}

// readRecord returns the facts in a file. A missing file has none.
func readRecord(file string) view {
	facts := view{}
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		facts[name] = value
	}
	return facts
}

// The records lack the facts that depend on the machine. This test compares those too, with the release's own code.
func TestBuildsSeeTheSameAsInTheLastRelease(t *testing.T) {
	longtest.Long(t)
	b, rows, source := newBench(t), readTable(t), t.TempDir()
	unpack := exec.Command("sh", "-ec", `git archive -o "$1/source.tar" "$0"; tar -xf "$1/source.tar" -C "$1"; cp -r internal/testkit/sandboxview/driver "$1/todays-driver"`, compat.Last(), source)
	unpack.Dir = repository
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("this test needs a clone with commit %s: %v\n%s", compat.Last(), err, out)
	}
	compile(t, source, "./todays-driver", b.path("released"))
	s := under(sandbox.Profile{Number: 1})
	for what, w := range map[string]worker{"native": {kind: "native"}, docker: {kind: "docker"}, oci: {kind: "oci"}} {
		specs := []spec{s}
		if w.kind == "native" {
			specs = append(specs, spec{}, s.onHost(), s.with("OnDisk", true))
		}
		today := b.look(t, w, specs...)
		w.driver = b.path("released")
		for i, released := range b.look(t, w, specs...) {
			var where []string
			if w.kind != "native" {
				where = []string{containers}
			}
			rows.compare(t, fmt.Sprintf("%s with %v", what, specs[i]), released, today[i], where...)
		}
	}
}
