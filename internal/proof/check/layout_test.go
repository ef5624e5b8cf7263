package check

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"gavel/api/action"
)

// sibling returns a task of Bazel as --experimental_sibling_repository_layout sends it. Since rules 9 the farm names
// its outputs from the input root.
func sibling(k task, atRoot bool) task {
	move := func(in files) files {
		out := files{}
		for path, content := range in {
			if rest, ok := strings.CutPrefix(path, "external/"); ok {
				out[rest] = content
			} else {
				out["_main/"+path] = content
			}
		}
		return out
	}
	k.In = move(k.In)
	if atRoot {
		k.Out = move(k.Out)
	}
	k.Change = func(a *action.Action) { a.WorkDir, a.Annexed, a.OutputsAtRoot = "_main", atRoot, atRoot }
	return k
}

// Every source of a build in the sibling layout was unexplained.
func TestTheSiblingLayoutIsReadAsTheUsualOne(t *testing.T) {
	const bin = "bazel-out/k8-fastbuild/bin/"
	checkout := checkoutOf(files{"a.c": "a", "inc/h.h": "h", "b.c": "b"})
	k := link(files{
		"a.c*": "a", "inc/h.h": "h", "b.c": "changed", "stray.c": "s", "external/zlib/z.h": "z", "external/zlib/a.c": "a",
		bin + "app-2.params": "p", bin + "_virtual_includes/lib/h.h": "h", bin + "laptop.o": "o",
	})
	for _, c := range []*Checkout{checkout, nil} {
		_, want := follow([]task{k}, "app", c)
		for _, atRoot := range []bool{true, false} {
			if _, got := follow([]task{sibling(k, atRoot)}, "app", c); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
}

func TestOtherRepositoriesOfTheSiblingLayoutAreTrustedUnlessAPolicyDemandsMore(t *testing.T) {
	const virtual = "bazel-out/zlib/k8-fastbuild/bin/_virtual_includes/z/y.h"
	f := newFarm(t)
	f.Alone(once, sibling(link(files{"a.c": sources["a.c"], "external/zlib/z.h": "z", virtual: "y", "external/bazel_tools/tools/t.sh": "t"}), true))
	p := f.prove("app")
	under := func(inputs string) Options {
		o := f.under(`"tool_inputs": [` + inputs + `]`)
		o.Checkout, o.Bar = checkoutOf(sources), strict
		return o
	}
	says(t, passes(t, p, Options{Cluster: &f.World.Cluster, Checkout: checkoutOf(sources), Bar: strict}).Brief("app"), "3 inputs of the build tool, trusted by path", "1 source file of commit")
	z, y, tools := fmt.Sprintf(`"external/zlib/z.h sha256:%x"`, sum("z")), fmt.Sprintf(`"sha256:%x"`, sum("y")), `"external/bazel_tools/*"`
	passes(t, p, under(z+","+y+","+tools))
	fails(t, p, under(y+","+tools), "tool_inputs", z)
	fails(t, p, under(z+","+tools), "tool_inputs", virtual)
	fails(t, p, under(z+","+y), "tool_inputs", "external/bazel_tools/tools/t.sh")
}

// Clients such as recc put the repository into a directory of the input root.
func TestTheRepositoryMayLieAboveTheWorkingDirectory(t *testing.T) {
	checkout := checkoutOf(files{"a.c": "a", "inc/h.h": "h", "b.c": "b"})
	in := files{"home/app/a.c": "a", "home/app/inc/h.h": "h", "home/app/b.c": "changed", "home/a.c": "a"}
	for dir, want := range map[string][4]class{
		"home/app":       {classSource, classSource, classDiffers, classUnexplained},
		"home/app/build": {classSource, classSource, classDiffers, classUnexplained},
		"elsewhere":      {classUnexplained, classUnexplained, classUnexplained, classUnexplained},
	} {
		_, got := follow([]task{{In: in, Out: files{"o": "app"}, Change: func(a *action.Action) { a.WorkDir = dir }}}, "app", checkout)
		if want != [4]class{got["home/app/a.c"], got["home/app/inc/h.h"], got["home/app/b.c"], got["home/a.c"]} {
			t.Errorf("in %s: %v", dir, got)
		}
	}
}
