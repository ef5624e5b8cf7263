package check

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/verify/attest"
)

func withheld(a *action.Action) {
	a.Salt = &[32]byte{1}
	a.Env = []attest.EnvVar{{Name: "TOKEN", Value: "hush"}}
}

func isSecret(blob []byte) bool { return bytes.Contains(blob, []byte("hush")) }

func TestAProofsFileLacksAWithheldCommandAndVerifies(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a"}, Out: files{"lib": "lib"}, Change: withheld})
	f.Alone(twice, task{In: files{"lib": "lib"}, Out: files{"app": "app"}})
	o := Options{Cluster: &f.World.Cluster, Checkout: checkoutOf(files{"a.c": "a"}), Bar: strict}
	p := f.prove("app")
	if slices.ContainsFunc(p.Blobs, isSecret) {
		t.Error("the proof has the withheld command")
	}
	r := passes(t, p, o)
	if first := r.Steps[0]; len(first.Withheld) != 64 || !slices.Equal(first.Outputs, []string{"lib"}) || !strings.Contains(r.String(), "(withheld, sha256:") {
		t.Errorf("the withheld step is %+v in\n%s", first, r)
	}

	earlier := Narrow(f.All(), sum("app")) // as earlier releases wrote it
	if !slices.ContainsFunc(earlier.Blobs, isSecret) || passes(t, earlier, o).Steps[0].Withheld != "" {
		t.Error("a proof that has the command does not show it")
	}

	o.Checkout = checkoutOf(files{"a.c": "changed"})
	fails(t, p, o, `"a.c"`, "differs from the commit")
}

func TestOnlyAWithheldCommandMayBeMissing(t *testing.T) {
	f := newFarm(t)
	f.Alone(twice, task{In: files{"a.c": "a"}, Out: files{"app": "app"}, Change: func(a *action.Action) { a.Argv = []string{"hush"} }})
	p := f.prove("app")
	p.Blobs = slices.DeleteFunc(p.Blobs, isSecret)
	fails(t, p, Options{Cluster: &f.World.Cluster, Bar: strict}, "is missing")
}

func TestAWithheldCommandDoesNotPassForAJobWithInputs(t *testing.T) {
	had := files{"src/a.c": "a"}
	f := newFarm(t)
	f.Alone(twice, task{In: had, Out: files{"app": "app"}, Change: withheld})
	checkout, _ := checkoutWithJobs(selectingJob, had)
	fails(t, f.prove("app"), Options{Cluster: &f.World.Cluster, Checkout: checkout, Bar: strict}, "its command is withheld")
}
