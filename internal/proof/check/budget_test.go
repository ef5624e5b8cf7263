package check

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/longtest"
)

// repeated returns a directory whose levels each name the one below so many times.
func repeated(blobs lineage.Blobs, leaf []byte, widths ...int) cas.Digest {
	for _, width := range widths {
		blobs.Add(leaf)
		d := new(repb.Directory)
		for i := range width {
			d.Directories = append(d.Directories, &repb.DirectoryNode{Name: fmt.Sprintf("%04d", i), Digest: cas.Of(leaf).Proto()})
		}
		leaf = must(proto.Marshal(d))
	}
	blobs.Add(leaf)
	return cas.Of(leaf)
}

// A proof of 14 kB took 2 GiB before its signatures were looked at, and a padded directory was parsed at each of its paths.
func TestASmallProofCostsLittle(t *testing.T) {
	longtest.Slow(t)
	file := must(proto.Marshal(&repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: cas.Of([]byte("x")).Proto()}}}))
	for name, leaf := range map[string][]byte{"wide": file, "padded": bytes.Repeat([]byte{0x20, 0}, 1<<20)} {
		f := newFarm(t)
		root := repeated(f.Blobs, leaf, 1000, 1000, 7)
		f.Alone(once, task{Out: files{"app": "signed"}, Change: func(a *action.Action) { a.InputRoot = root }})
		f.Alone(once, task{In: sources, Out: files{"app": "honest"}})
		signed := f.All()
		signed.File, signed.Builds = sum("signed"), signed.Builds[:1]
		swapped := f.All()
		swapped.File, swapped.Builds = sum("honest"), swapped.Builds[1:]
		swapped.Builds[0].Actions = slices.Clone(signed.Builds[0].Actions)
		for _, c := range []struct {
			proof    *lineage.Proof
			says     string
			maxBytes uint64
		}{{swapped, "does not belong to the action", 16 << 20}, {signed, "too many for a proof of this size", 400 << 20}} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			fails(t, c.proof, Options{Bar: lax}, c.says)
			runtime.ReadMemStats(&after)
			if after.TotalAlloc-before.TotalAlloc > c.maxBytes {
				t.Errorf("%s, %s: %d bytes were allocated", name, c.says, after.TotalAlloc-before.TotalAlloc)
			}
		}
	}
}

func TestALargerProofMayHaveMoreEntries(t *testing.T) {
	var digests []byte
	for i := range 1000 {
		digest := sum(fmt.Sprint(i))
		digests = append(digests, digest[:]...)
	}
	for want, blob := range map[bool][]byte{true: digests, false: make([]byte, len(digests))} {
		if err := (&budget{blobs: [][]byte{blob}}).spend(freeEntries + 30_000); (err == nil) != want {
			t.Errorf("with blobs that do not compress: %t, %v", want, err)
		}
	}
}

// Steps with an output below bazel-out/ share their inputs' nodes, so only the first was charged. Each was listed again as a job's step.
func TestTheInputsOfAJobsStepsAreCharged(t *testing.T) {
	checkout, _ := checkoutWithJobs(twoJobs, files{})
	f := newFarm(t)
	root := repeated(f.Blobs, nil, 200, 300)
	for i := range 6 {
		f.Alone(once, task{Out: files{"app": "app", "bazel-out/k8/bin/x": fmt.Sprint(i)}, Change: func(a *action.Action) { a.InputRoot = root }})
	}
	fails(t, f.prove("app"), Options{Bar: lax, Checkout: checkout, Path: "app"}, "too many for a proof of this size")
}
