package check

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

// follow resolves the graph of tasks without evidence. A task with an exit code has a fault.
func follow(tasks []task, file string, checkout *Checkout) (steps []int, classes map[string]class) {
	p, blobs := &lineage.Proof{}, lineage.Blobs{}
	for i, k := range tasks {
		p.Builds = append(p.Builds, lineage.Build{
			ID: build.ID{byte(i), byte(i >> 8)}, Manifest: prooftest.Manifest(k.Out, k.Exit).Bytes(),
			Actions: []lineage.Action{{Row: lineage.Alone, Digest: k.Action(blobs).Digest.Sum()}},
		})
	}
	p.Blobs = slices.Collect(maps.Values(blobs))
	g := newGraph(p).loadInputs(sum(file))
	must(0, g.locateTrees(checkout))
	for _, s := range g.steps {
		if s.result.ExitCode != 0 {
			s.fault = "failed"
		}
	}
	judged, inputs := g.resolve(&content{node: node{either: true}, producers: g.contents[identity{sum: sum(file)}].producers}, checkout)
	for _, s := range judged {
		steps = append(steps, int(s.Build[0])|int(s.Build[1])<<8)
	}
	classes = map[string]class{}
	for _, in := range inputs {
		classes[in.path] = max(classes[in.path], in.class)
	}
	return steps, classes
}

// oracle says naively which steps count, and whether all their inputs are explained. commit is nil without a checkout.
func oracle(tasks []task, file string, commit files) (steps []int, explained bool) {
	makers := func(content string, good bool) (out []int) {
		for i, k := range tasks {
			if (k.Exit == 0) == good && slices.Contains(slices.Collect(maps.Values(k.Out)), content) {
				out = append(out, i)
			}
		}
		return out
	}
	committed := func(path, content string) bool {
		return commit[path] == content || generated(path) && slices.Contains(slices.Collect(maps.Values(commit)), content)
	}
	steps = makers(file, true)
	linked := map[string]bool{} // no step made it, and it is an input outside bazel-out/
	for range tasks {
		for _, i := range slices.Clone(steps) {
			for path, content := range tasks[i].In {
				if !committed(path, content) || generated(path) { // each maker has made it at that path
					steps = append(steps, makers(content, true)...)
				}
				linked[content] = linked[content] || !generated(path) && makers(content, true) == nil
			}
		}
		slices.Sort(steps)
		steps = slices.Compact(steps)
	}
	grounded := map[int]bool{}
	for range tasks {
		for i, k := range tasks {
			all := true
			for path, content := range k.In {
				source := commit == nil && (!generated(path) || linked[content]) && makers(content, false) == nil
				source = source || committed(path, content) && (!generated(path) || makers(content, false) == nil)
				all = all && (source || slices.ContainsFunc(makers(content, true), func(i int) bool { return grounded[i] }))
			}
			grounded[i] = all
		}
	}
	return steps, len(steps) > 0 && !slices.ContainsFunc(steps, func(i int) bool { return !grounded[i] })
}

func TestTheGraphAgreesWithAnOracle(t *testing.T) {
	outcomes := map[class]int{}
	for seed := range uint64(6000) {
		r := rand.New(rand.NewPCG(seed, 1))
		some := func(n int, directories ...string) files {
			out := files{}
			for range n {
				content := fmt.Sprint(r.IntN(7))
				out[directories[r.IntN(len(directories))]+content] = content
			}
			return out
		}
		tasks := make([]task, 1+r.IntN(7))
		for i := range tasks {
			tasks[i] = task{In: some(r.IntN(3), "", "", "lib/", "bazel-out/"), Out: some(1+r.IntN(2), "bazel-out/"), Exit: uint32(r.IntN(8) / 7)}
		}
		tasks[0].Out["bazel-out/file"] = "0"
		var commit files
		var checkout *Checkout
		if seed%2 == 0 {
			commit = files{}
			for content := range some(4, "") { // at both paths, so that the top is the only directory that fits
				commit[content], commit["lib/"+content] = content, content
			}
			checkout = checkoutOf(commit)
		}
		got, classes := follow(tasks, "0", checkout)
		want, explained := oracle(tasks, "0", commit)
		worst := slices.Max(append(slices.Collect(maps.Values(classes)), classMade))
		outcomes[worst]++
		// A cycle through the output of a faulty step fails, even if another of its files could be a source.
		stricter := worst == classFaulty && explained && cyclic(tasks, slices.Clone(want))
		slices.Sort(got)
		if !slices.Equal(got, want) || explained != (len(got) > 0 && worst < classDiffers) && !stricter {
			t.Fatalf("seed %d: steps %v with %v, want %v and explained %t\n%v\n%v", seed, got, classes, want, explained, tasks, commit)
		}
	}
	for _, c := range []class{classMade, classSource, classUncompared, classUnexplained, classFaulty, classCircular} {
		if outcomes[c] < 20 {
			t.Errorf("only %d graphs end in class %d", outcomes[c], c)
		}
	}
}

// cyclic says that some of the steps cannot be put in an order.
func cyclic(tasks []task, steps []int) bool {
	for range tasks {
		left := slices.Clone(steps)
		steps = slices.DeleteFunc(steps, func(i int) bool {
			return !slices.ContainsFunc(left, func(j int) bool {
				return slices.ContainsFunc(slices.Collect(maps.Values(tasks[j].Out)), func(out string) bool {
					return slices.Contains(slices.Collect(maps.Values(tasks[i].In)), out)
				})
			})
		})
	}
	return len(steps) > 0
}

func TestCyclesExplainNothing(t *testing.T) {
	pack := task{In: files{"bazel-out/x.o": "x"}, Out: files{"x.tar": "tar"}}
	unpack := task{In: files{"bazel-out/x.tar": "tar"}, Out: files{"x.o": "x"}}
	last := link(files{"bazel-out/x.o": "x", "bazel-out/x.tar": "tar"})
	loose := task{In: files{"x.tar": "tar"}, Out: unpack.Out}
	for name, c := range map[string]struct {
		tasks []task
		want  class
	}{
		"two steps vouch for each other": {[]task{last, pack, unpack}, classCircular},
		"a compiler made it first":       {[]task{last, pack, unpack, {In: sources, Out: files{"x.o": "x"}}}, classMade},
		"a source was copied":            {[]task{last, pack, {In: files{"x": "x"}, Out: files{"y": "x"}}}, classMade},
		"a failed step's file is copied": {[]task{last, pack, loose, {Out: files{"x.o": "x"}, Exit: 1}}, classFaulty},
	} {
		if _, classes := follow(c.tasks, "app", nil); classes["bazel-out/x.o"] != c.want {
			t.Errorf("%s: %v", name, classes)
		}
	}
}

func TestALongChainIsInOrder(t *testing.T) {
	tasks := make([]task, 5000)
	for i := range tasks {
		tasks[i] = task{In: files{"in": fmt.Sprint(i)}, Out: files{"out": fmt.Sprint(i + 1)}}
	}
	if steps, _ := follow(tasks, "5000", nil); len(steps) != 5000 || !slices.IsSorted(steps) {
		t.Errorf("%d steps, or not in order", len(steps))
	}
}

func TestTheClassesOfLeaves(t *testing.T) {
	checkout := checkoutOf(files{
		"ws/a.c": "a", "ws/b.c": "b", "ws/inc/h.h": "h", "ws/link.h": "-> inc/h.h", "ws/linked": "-> inc", "ws/loop": "-> loop",
		"ws/full": "full", "ws/empty": "", "ws/external/own": "own", "old/b.c": "old b", "ws/text": "1\n",
	})
	checkout.files["ws/text"] = commitFile{sum: sum("1\n"), written: sum("1\r\n")}
	const bin = "bazel-out/k8-fastbuild/bin/"
	for _, c := range []struct {
		path, content string
		with, without class
	}{
		{"b.c", "b", classSource, classUncompared},
		{"b.c", "old b", classDiffers, classUncompared},
		{"c.c", "b", classUnexplained, classUncompared},
		{"text", "1\r\n", classRewritten, classUncompared},
		{"link.h", "h", classSource, classUncompared},
		{"link.h", "-> inc/h.h", classSource, classUncompared},
		{"link.h", "inc/h.h", classSource, classUncompared},
		{"link.h", "-> a.c", classDiffers, classUncompared},
		{"linked/h.h", "h", classSource, classUncompared},
		{"linked/h.h", "a", classDiffers, classUncompared},
		{"loop/x", "a", classUnexplained, classUncompared},
		{"__init__.py", "", classUnmade, classEmpty},
		{bin + "app.runfiles/ws/pkg/__init__.py", "", classRunfilesMark, classRunfilesMark},
		{bin + "app.runfiles/_main/.runfile", "", classRunfilesMark, classRunfilesMark},
		{bin + "app.runfiles/_main/pkg/.runfile", "", classUnmade, classEmpty},
		{bin + "app.runfiles/_main/.runfile", "code", classRunfile, classRunfile},
		{bin + "app.runfiles/ws/pkg/banned.txt", "", classUnmade, classEmpty},
		{bin + "app.runfiles/ws/empty", "", classSource, classEmpty},
		{bin + "banned.txt", "", classUnmade, classEmpty},
		{bin + "current", "-> old", classUnmade, classTool},
		{bin + "external/zlib/current", "-> old", classTool, classTool},
		{bin + "empty.params", "", classEmpty, classEmpty},
		{"external/zlib/BUILD", "", classEmpty, classEmpty},
		{"full", "", classDiffers, classEmpty},
		{"external/own", "changed", classDiffers, classTool},
		{"external/zlib/zlib.h", "z", classTool, classTool},
		{"x.params", "p", classUnexplained, classUncompared},
		{bin + "app-2.params", "p", classTool, classTool},
		{bin + "lib.cppmap", "m", classTool, classTool},
		{"bazel-out/stable-status.txt", "s", classTool, classTool},
		{bin + "_virtual_includes/lib/h.h", "h", classSource, classTool},
		{bin + "_virtual_includes/lib/h.h", "changed", classUnexplained, classTool},
		{"bazel-out/host/bin/script", "a", classSource, classUncompared},
		{"bazel-out/host/bin/external/tools/script", "t", classTool, classTool},
		{bin + "external/zlib/z.o", "o", classUnexplained, classUnexplained},
	} {
		tasks := []task{link(files{"a.c": "a", "inc/h.h": "h", "external/tools/script.sh": "t", c.path: c.content})}
		_, with := follow(tasks, "app", checkout)
		_, without := follow(tasks, "app", nil)
		if with[c.path] != c.with || without[c.path] != c.without {
			t.Errorf("%s with %q: class %d, and %d without a checkout; want %d and %d", c.path, c.content, with[c.path], without[c.path], c.with, c.without)
		}
	}
	submitted := []task{{In: files{"a.c": "a", "external/x.o": "x"}, Out: files{"app": "app"}}}
	if _, classes := follow(submitted, "app", checkout); classes["external/x.o"] != classUnexplained {
		t.Error("external/ is special outside Bazel")
	}
	if has := func(path, content string) bool {
		return checkout.Has(lineage.File{Path: path, Digest: lineage.Digest{SHA256: sum(content)}})
	}; !has("inc/h.h", "h") || has("c/h.h", "h") || has("a.c", "b") {
		t.Error("Has does not go by path and digest")
	}
}

func TestAGraphBeyondTheLimitsIsRefused(t *testing.T) {
	k := task{In: files{strings.Repeat("d/", lineage.MaxDepth+1) + "f": "f"}, Out: files{"o": "o"}}
	f := newFarm(t)
	f.Alone(once, k)
	fails(t, f.prove("o"), Options{Bar: lax}, "exceed one of the limits")
}

func TestStepsAreJudgedAsInTheProofOfAFile(t *testing.T) {
	f, shift := program(t, unsampled)
	p, o := f.All(), Options{Cluster: &f.World.Cluster, Bar: lax}
	checked := must(Steps(p, o))
	for _, s := range passes(t, f.prove("app"), o).Steps {
		if !reflect.DeepEqual(checked[s.Step].Assurance, s.Assurance) {
			t.Errorf("step %s is %+v, and in the proof %+v", s.ID, checked[s.Step], s.Assurance)
		}
	}
	if _, err := Steps(p, Options{Cluster: &build.ID{1}, Bar: lax}); err == nil {
		t.Error("the steps of another farm pass")
	}
	buildOf(p, shift).Actions[0].Digest[0]++
	if _, err := Steps(p, o); err == nil {
		t.Error("a result passes for another action")
	}
}
