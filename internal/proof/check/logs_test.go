package check

import (
	"testing"

	"gavel/api/action"
)

// The worker chooses the bytes of a log. So it can choose bytes that would explain any other input.
func TestAStepThatReadsADeclaredLogFails(t *testing.T) {
	const lib, log = "bazel-out/k8-fastbuild/bin/lib.a", "bazel-out/k8-fastbuild/bin/build.log"
	configure := task{In: files{"a.c": sources["a.c"]}, Out: files{lib: "L"}, Change: func(a *action.Action) {
		a.Annexed = true
		a.Reports = []string{log}
	}}
	for _, input := range []string{log, toolRunfiles + "main/build.log"} {
		for _, text := range []string{"took 3 s", "", "L", sources["a.c"]} {
			f := newFarm(t)
			f.Alone(twice, configure)
			f.Alone(twice, link(files{lib: "L", input: text}))
			for _, o := range []Options{{Bar: lax}, {Checkout: checkoutOf(sources), Bar: lax}} {
				fails(t, f.prove("app"), o, "build.log", "it is a declared log")
			}
		}
	}
	f := newFarm(t)
	f.Alone(twice, configure)
	f.Alone(twice, link(files{lib: "L"}))
	passes(t, f.prove("app"), Options{Checkout: checkoutOf(sources), Bar: lax})
}
