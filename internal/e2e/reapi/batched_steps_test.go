package reapi

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/dataformat"
	"gavel/internal/proof/lineage"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func hashOf(content string) string { return cas.Of([]byte(content)).Hash }

// commands counts the commands of remote.action in a proof.
func commands(p *lineage.Proof) int {
	return bytes.Count(bytes.Join(p.Blobs, nil), []byte("; echo said "))
}

// Alice builds with a token. Bob is in her team, and Eve is not.
func TestWhoLearnsWhatOfAStep(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "3")
	f.Colleagues("acme", "alice", "bob")
	f.Colleagues("other", "eve")
	key := func(name string) string { return filepath.Join(f.Dir, "keys", name) }
	bazel := func(name string, coordinator int) *remote {
		return dial(t, f.File().Endpoints[coordinator], grpc.WithPerRPCCredentials(withToken(strings.TrimSpace(f.Cli(client.ExitDone, "keys", "token", "--key", key(name))))))
	}
	r, alice := bazel("alice", 0), f.Inquirer("alice", 1)
	var names [2]string // of two rows of one shift
	for round := 0; names[0] == "" && !t.Failed(); round++ {
		r.batch(t, fmt.Sprint("r", round), 24)
		rows := map[build.ID]string{}
		for i := range 24 {
			name := fmt.Sprintf("r%d-%d", round, i)
			p := alice.Producer(hashOf(name))
			if !p.Own || !p.Readable || p.Refuted || p.Path != "out" || p.Assurance.Confirmations == 0 || p.Assurance.Failed != (i%17 == 5) {
				t.Fatalf("%s was made by %+v", name, p)
			}
			if p.Assurance.Failed {
				continue
			}
			if rows[p.Build] != "" {
				names = [2]string{rows[p.Build], name}
			}
			rows[p.Build] = name
		}
	}
	// sees checks what an account learns of the step that wrote a name.
	sees := func(who string, coordinator int, name string, all bool) {
		t.Helper()
		q := f.Inquirer(who, coordinator)
		p := q.Producer(hashOf(name))
		proof := q.Evidence(p)
		b := proof.Builds[0]
		if p.Own != all || p.Readable != all || len(b.Summary) == 0 || len(b.Transcript) == 0 || len(b.Manifest) == 0 || len(proof.Genesis) == 0 {
			t.Fatalf("%s learns that %s was made by %+v, with a summary of %d bytes", who, name, p, len(b.Summary))
		}
		if !all {
			if len(proof.Blobs)+len(b.Actions)+len(b.Provenances) > 0 {
				t.Errorf("%s gets %d blobs, %d actions and %d statements of %s", who, len(proof.Blobs), len(b.Actions), len(b.Provenances), name)
			}
			return
		}
		recipe, err := lineage.NewBlobs(proof.Blobs).Recipe(b.Actions[0].Digest)
		if err != nil || !strings.HasPrefix(recipe.Argv[2], "printf "+name+" ") || commands(proof) != 1 {
			t.Errorf("%s gets %d commands for %s, and %+v (%v)", who, commands(proof), name, recipe, err)
		}
	}
	sees("alice", 2, names[0], true)
	sees("bob", 0, names[0], true)
	sees("eve", 0, names[0], false)
	if hit, err := bazel("eve", 2).named(t, names[0], ""); err != nil || !hit.CachedResult {
		t.Fatalf("Eve's build is answered with %v, %v", hit, err)
	}
	sees("eve", 0, names[0], true)
	sees("eve", 0, names[1], false)

	// A build of gavel submit, whose command is withheld from the log, goes on from Bazel's.
	twice := names[1] + names[1]
	if _, err := r.copy(t.Context(), cas.Of([]byte(names[1])).Proto()); err != nil {
		t.Fatal(err)
	}
	f.SubmitFiles("cat lib/in lib/in >out", map[string]string{"lib/in": twice}, "--withhold", "--key", key("bob")).Report(client.ExitDone)
	last := alice.Producer(hashOf(twice + twice))
	proof := alice.Evidence(last)
	blobs := lineage.NewBlobs(proof.Blobs)
	recipe, err := blobs.Recipe(proof.Builds[0].Actions[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	if inputs, err := blobs.Inputs(recipe.InputRoot); err != nil || len(inputs) != 2 || recipe.Argv[1] != "build.sh" {
		t.Errorf("the withheld step ran %q on %v (%v)", recipe.Argv, inputs, err)
	}
	recalls := func() {
		t.Helper()
		want := map[string]int{hashOf(twice): 0, hashOf(twice + twice): 1}
		for _, who := range []string{"alice", "eve", "admin"} {
			if got := f.Recalled("--digest", hashOf(names[1]), "--key", key(who)); !maps.Equal(got, want) {
				t.Errorf("%s recalls %v, want %v", who, got, want)
			}
			want = nil
		}
	}
	recalls()
	t.Log(f.Cli(client.ExitDone, "recall", "--digest", "sha256:"+hashOf(names[1]), "--key", key("bob")))
	for _, wrong := range [][]string{{}, {"--worker", "worker-9"}, {"--digest", "abc"}, {"--package", "left-pad"}, {"--image", "none"}, {"--worker", "worker-1", "--image", "a"}} {
		f.Cli(client.ExitUsage, append([]string{"recall"}, wrong...)...)
	}

	// The indexes are made again, and the hit is remembered.
	f.Stop()
	for i := range 3 {
		if err := os.Remove(filepath.Join(f.Dir, fmt.Sprint("coordinator-", i+1), "lineage.db")); err != nil {
			t.Fatal(err)
		}
	}
	f.Start()
	recalls()
	sees("eve", 1, names[0], true)

	root, _ := blobs.Directory(recipe.InputRoot)
	lib := fmt.Sprintf("%x", root.Directories[0].SHA256)
	f.Stop()
	f.InEngines(func(store string, db *kv.DB) error {
		s, err := disk.OpenIn(db, kv.Blobs, dataformat.Files(store, "blobs"), disk.Options{RecordUse: time.Hour})
		if err != nil {
			return err
		}
		_, _, err = s.Sweep(t.Context(), time.Now().Add(24*time.Hour), func(hash string) bool { return hash != lib })
		return errors.Join(err, s.Close())
	})
	f.Start()
	if _, gone := f.Inquirer("alice", 0).Farm.Evidence(t.Context(), []lineage.Producer{last}); !strings.Contains(fmt.Sprint(gone), `inputs in "/lib": blob `+lib) {
		t.Errorf("without a directory the farm says %v", gone)
	}
}

// refutes checks that a forged file is known as a refuted answer, and that the recall of its worker lists it.
func refutes(t *testing.T, f *farmtest.Farm, worker, hash string) lineage.Action {
	t.Helper()
	q := f.Inquirer("local", 0)
	p := q.Producer(hash)
	if !p.Refuted || !p.Own || p.Path != "out" {
		t.Fatalf("the forged file %s was made by %+v", hash, p)
	}
	b := q.Evidence(p).Builds[0]
	var m build.Manifest
	if len(b.Actions) != 1 || len(b.Summary) == 0 {
		t.Fatalf("the evidence of the forged file %s has the actions %v, and a summary of %d bytes", hash, b.Actions, len(b.Summary))
	}
	if err := wire.Decode(b.Actions[0].Refuted, &m); !p.Assurance.Withdrawn && (err != nil || m.Outputs[0].Digest != p.File || sha256.Sum256(b.Manifest) == m.Summarise().Content) {
		t.Errorf("the refuted result of %s is %+v (%v)", hash, m, err)
	}
	if depth, listed := f.Recalled("--worker", worker)[hash]; !listed || depth != 0 {
		t.Errorf("the recall of %s lacks the forged file %s", worker, hash)
	}
	return b.Actions[0]
}
