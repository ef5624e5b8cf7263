package check

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

func with(base files, more files, without ...string) files {
	out := maps.Clone(base)
	maps.Copy(out, more)
	for _, name := range without {
		delete(out, name)
	}
	return out
}

// The program of one commit passed for the next, which only added a file. So did one from a tree with a file deleted.
func TestAWholeUploadLacksNoFileOfTheCommit(t *testing.T) {
	all := with(sources, files{ignoreName: "docs/\n*.md\n", "docs/a": "a", "lib/" + ignoreName: "!keep.md\n", "lib/keep.md": "k", "x.md": "x", "out": "-> ../elsewhere"})
	uploaded := with(all, nil, "docs/a", "x.md", "out")
	f := newFarm(t)
	for _, top := range []string{"", "sub/"} {
		commit := files{"beside": "beside"}
		if top == "" {
			commit = files{}
		}
		for name, content := range all {
			commit[top+name] = content
		}
		checkout := checkoutOf(commit)
		checkout.read = func(name string) []byte { return []byte(commit[name]) }
		for _, lacking := range []string{"", "b.c", "lib/c.h", "lib/keep.md"} {
			made := "app" + top + lacking
			f.Alone(once, task{In: with(uploaded, nil, lacking), Out: files{"app": made}, Change: func(a *action.Action) { a.Silo = made }})
			o := (Options{Checkout: checkout, Bar: lax})
			if lacking != "" {
				fails(t, f.prove(made), o, "had a whole directory", `"`+top+lacking+`"`)
			} else if r := passes(t, f.prove(made), o); !slices.Contains(r.LeftOut, top+"docs/a") || slices.Contains(r.LeftOut, top+"a.c") {
				t.Errorf("left out: %q", r.LeftOut)
			}
		}
	}

	// A step may take only what it needs. The report says what no step had.
	f.Alone(once, task{In: files{"a.c": sources["a.c"]}, Out: files{"app": "part"}})
	says(t, passes(t, f.prove("part"), Options{Checkout: checkoutOf(sources), Bar: lax}).Brief("app"), "2 files of the commit left out, such as b.c")

	// No step may replace a file of the commit.
	f.Alone(once, task{In: with(sources, files{"b.c": "part"}), Out: files{"app": "replaced"}})
	fails(t, f.prove("replaced"), Options{Checkout: checkoutOf(sources), Bar: lax}, `"b.c"`, "differs from the commit")
}

func TestASignedCommitCountsAgainstTheProofsClaim(t *testing.T) {
	other, f := strings.Repeat("2", 40), newFarm(t)
	of := func(commit string) func(*action.Action) {
		return func(a *action.Action) { a.Source = "git+https://example.org/p.git@" + commit }
	}
	f.Alone(once, task{In: sources, Out: files{"lib": "old"}, Change: of(other)})
	f.Alone(once, task{In: files{"lib": "old"}, Out: files{"app": "app"}})
	f.Alone(once, task{In: with(sources, nil, "b.c"), Out: files{"app": "short"}, Change: of(commit)})
	o := Options{Checkout: checkoutOf(sources), Bar: lax}
	p := f.prove("old")
	p.Commit = commit
	fails(t, p, o, "was built from commit "+other)
	fails(t, p, Options{Bar: lax}, "was built from commit "+other)
	fails(t, f.prove("app"), o, "was built from commit "+other)
	fails(t, f.prove("short"), o, `"b.c"`)
}

func TestTheReportShowsWhoChoseWhichCommand(t *testing.T) {
	f, long := newFarm(t), strings.Repeat("x", 2*maxShownBytes)+"; backdoor"
	for made, last := range map[string]string{"short": "build.sh", "long": long} {
		f.Alone(once, task{In: sources, Out: files{"app": made}, Change: func(a *action.Action) {
			a.Argv, a.WorkDir, a.Env = []string{"sh", last}, "lib", []attest.EnvVar{{Name: "EXTRA", Value: "a\nb"}}
		}})
	}
	p := f.prove("short")
	r := passes(t, p, Options{Bar: lax})
	says(t, r.Brief("app"), "the account "+requester(p)+" chose", "\ncommand: cd lib && EXTRA=\"a\\nb\" sh build.sh\n")
	says(t, string(must(json.Marshal(r))), `"environment":["EXTRA=a\nb"]`, `"directory":"lib"`, `"account_id":"`+r.Steps[0].AccountID[:12])
	r = passes(t, f.prove("long"), Options{Bar: lax})
	says(t, r.Brief("app"), "(2 words and 1 variable); -v shows it")
	says(t, r.String(), "EXTRA=", long)
}

func TestStrictNeedsAFarmThatTheReaderNames(t *testing.T) {
	f := newFarm(t)
	f.Alone(once, compileA)
	p := f.prove("A")
	passes(t, p, Options{Bar: lax})
	fails(t, p, Options{Bar: strict}, "anybody can start a farm")
	fails(t, p, Options{Trust: dossier.Trust{Known: []build.ID{{1}}}, Bar: strict}, "anybody can start a farm")
	passes(t, p, Options{Trust: dossier.Trust{Known: []build.ID{{1}, f.World.Cluster}}, Bar: strict})
	o := f.under(fmt.Sprintf(`"clusters": ["%x"]`, sum(string(f.World.ClusterKey.PKIX))))
	o.Cluster, o.Bar = nil, strict
	passes(t, p, o)
}

func TestAPolicyPinsAnyLeafByTheLineThatTheReportPrints(t *testing.T) {
	f := newFarm(t)
	for _, c := range []struct {
		path           string
		passes, strict bool // without a pin
	}{
		{"external/lib/check.c", true, true},
		{"external/local_config_cc_too/check.c", true, true},
		{"bazel-out/bin/external/lib/_virtual_includes/lib/check.h", true, true},
		{"external/bazel_tools/test.sh", true, true},
		{"external/rules_cc++cc_configure_extension+local_config_cc/wrapper.sh", true, true},
		{"bazel-out/bin/external/lib/lib.a-2.params", true, true},
		{"bazel-out/bin/config.h", false, false},
		{"stray \"file\"", false, false},
	} {
		f.Alone(once, task{In: files{"a.c": sources["a.c"], c.path: "leaf"}, Out: files{"bazel-out/app": c.path}})
		p, o := f.prove(c.path), Options{Checkout: checkoutOf(sources), Cluster: &f.World.Cluster, Bar: lax}
		if r := Proof(p, p.File, o); r.Verified() != c.passes || strings.HasPrefix(r.Headline(), "verified") != c.strict {
			t.Errorf("%s: %s", c.path, r.Brief("app"))
		}
		o.Bar = strict
		if c.strict {
			passes(t, p, o)
			continue
		}
		_, line, _ := strings.Cut(fails(t, p, o).Failures[0], "pins it: ")
		for rules, want := range map[string]bool{line: true, `"tool_inputs": ["*"]`: false, fmt.Sprintf(`"tool_inputs": ["*", "sha256:%x"]`, sum("other")): false} {
			o.Policy = f.under(rules).Policy
			if Proof(p, p.File, o).Verified() != want {
				t.Errorf("%s under %s: want %t", c.path, rules, want)
			}
		}
	}

	// A digest alone does not replace a file of the commit.
	f.Alone(once, task{In: files{"a.c": "leaf"}, Out: files{"app": "replaced"}})
	for pattern, want := range map[string]bool{"": false, "*.c ": false, "a.c ": true} {
		o := f.under(fmt.Sprintf(`"tool_inputs": ["%ssha256:%x"]`, pattern, sum("leaf")))
		o.Checkout = checkoutOf(sources)
		if Proof(f.prove("replaced"), sum("replaced"), o).Verified() != want {
			t.Errorf("with the pattern %q: want %t", pattern, want)
		}
	}
}

// A file that a job fetches lies among the sources, and was unexplained although the commit names its digest.
func TestAFetchedFileCountsIfTheCommitNamesIt(t *testing.T) {
	checkout, own := checkoutWithJobs(fmt.Sprintf("[jobs.test]\ncommand = ['make']\nfetch = 'https://example.org/data=sha256:%X'\n", sum("data")), files{"a.c": "int a;\n"})
	f := newFarm(t)
	for i, c := range []struct{ path, content, fault string }{
		{"data", "data", ""}, {"b.c", "backdoor", "no gavel.toml of the commit names its digest"}, {"a.c", "data", "differs from the commit"},
	} {
		in, made := files{"src/a.c": own["a.c"], "src/gavel.toml": own["gavel.toml"]}, fmt.Sprint("app ", i)
		in["src/"+c.path] = c.content
		f.Alone(once, task{In: in, Out: files{"app": made}, Change: func(a *action.Action) {
			a.WorkDir, a.DependencyRoot = attest.SourceDir, a.InputRoot
			a.Dependencies = []attest.Dependency{{URL: "pkg:generic/data", Digest: attest.Digest{SHA256: sum(c.content), SizeBytes: int64(len(c.content))}}}
		}})
		o := (Options{Checkout: checkout, Bar: lax})
		if c.fault == "" {
			says(t, passes(t, f.prove(made), o).Brief("app"), "2 source files of commit", "1 package")
		} else {
			fails(t, f.prove(made), o, c.fault)
		}
	}
}
