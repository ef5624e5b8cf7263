//go:build linux

package examples_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/api/client/release"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/audit"
	"gavel/verify/dossier"
)

// The examples run in a directory with a farm in ./farm and a project in ./src, as a user's
// program does.
func TestMain(m *testing.M) {
	farmtest.Beside(m, map[string]string{"src/Makefile": "app: main.txt\n\tcp main.txt app\n", "src/main.txt": "hello\n"}, "--coordinators", "1", "--workers", "6")
}

// Submit a directory, wait for the build, and download its output.
func Example() {
	ctx := context.Background()
	farm, err := client.Connect(ctx, "farm")
	if err != nil {
		log.Fatal(err)
	}
	defer farm.Close()
	order, err := client.NewOrder("src", []string{"make"}, "app")
	if err != nil {
		log.Fatal(err)
	}
	id, err := farm.Submit(ctx, order)
	if err != nil {
		log.Fatal(err)
	}
	report, err := farm.Wait(ctx, id, nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Verdict, report.Outputs[0].Path, report.ExitStatus(false))
	if err := farm.Download(ctx, id, "example"); err != nil {
		log.Fatal(err)
	}
	// Output: agreed app 0
}

// See each step of a build while it goes on.
func Example_wait() {
	ctx := context.Background()
	farm, err := client.Connect(ctx, "farm")
	if err != nil {
		log.Fatal(err)
	}
	defer farm.Close()
	order, err := client.NewOrder("src", []string{"sh", "-c", "echo no such member >&2; exit 3"}, "app")
	if err != nil {
		log.Fatal(err)
	}
	id, err := farm.Submit(ctx, order)
	if err != nil {
		log.Fatal(err)
	}
	var states []string
	report, err := farm.Wait(ctx, id, func(b *gavelv1.Build) { states = append(states, b.State) })
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(states[len(states)-1], report.ExitCode, report.LogEnd)
	// Output: settled 3 [no such member]
}

// Check a downloaded release against a clone of its project. This needs no farm.
func Example_checkRelease() {
	folder, clone := downloadRelease()
	file := dossier.Request{File: folder, AllowTrial: true} // a trial farm made this release; for a real farm, leave AllowTrial out
	report, err := release.Check(context.Background(), release.Request{Request: file, Clone: clone, Tag: "image"})
	if err != nil {
		log.Fatal(err) // no check was possible
	}
	fmt.Println(report.Verified(), report.Files, report.Failures)
	// Output: true [hello] []
}

// publishedRelease has the folder that gavel release wrote for the tag "image", and the project's repository. The path
// is resolved before TestMain changes the directory.
var publishedRelease, _ = filepath.Abs("../../testdata/released/folders/0b7fcf57.tar.xz")

// downloadRelease puts the release's folder and a clone of its project into the working directory.
func downloadRelease() (folder, clone string) {
	for _, command := range [][]string{{"tar", "--no-same-owner", "-xJf", publishedRelease}, {"git", "clone", "-q", "app.git", "clone"}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			log.Fatalf("%s: %v: %s", command[0], err, out)
		}
	}
	return "image", "clone"
}

// Audit a farm: replay its log, and check every auction, draw, verdict and payment.
func Example_audit() {
	ctx := context.Background()
	farm, err := client.Connect(ctx, "farm")
	if err != nil {
		log.Fatal(err)
	}
	defer farm.Close()
	order, err := client.NewOrder("src", []string{"make"}, "app")
	if err != nil {
		log.Fatal(err)
	}
	if _, err := farm.Run(ctx, order, client.Watch{}); err != nil { // so that the log has a build
		log.Fatal(err)
	}
	source, err := farm.TransparencyLog(ctx)
	if err != nil {
		log.Fatal(err)
	}
	cluster := farm.Cluster() // an outside auditor gets this id from somebody they trust
	report, err := audit.Run(ctx, source, audit.Options{Cluster: &cluster})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(report.Clean(), report.Deviations)
	// Output: true []
}

// A request that cannot be carried out is refused before anything is sent.
func Example_refusal() {
	_, err := client.NewOrder("src", []string{"make"}, "../app")
	var r *refusal.Error
	fmt.Println(errors.As(err, &r), err)
	// Output: true --output "../app": want a path inside DIR, relative to DIR
}

// The program in the manual is the one that is compiled here, and does what it says.
func TestProgramOfTheManual(t *testing.T) {
	root := farmtest.Root(t)
	program, err := os.ReadFile(filepath.Join(root, "docs", "examples", "submit", "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "guides", "CLIENT.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, shown, _ := strings.Cut(string(program), "package main")
	if !strings.Contains(string(page), "package main"+shown) {
		t.Error("docs/guides/CLIENT.md shows another program than docs/examples/submit/main.go")
	}
	binary := filepath.Join(t.TempDir(), "submit")
	build := exec.Command("go", "build", "-o", binary, "./docs/examples/submit")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := exec.Command(binary).CombinedOutput(); err != nil || !strings.HasSuffix(string(out), " is confirmed\n") {
		t.Errorf("it printed %q (%v)", out, err)
	}
	farm, err := filepath.Abs("farm")
	if err != nil {
		t.Fatal(err)
	}
	for recipe, want := range map[string]string{"touch app; false": "the command failed", "head -c 16 /dev/urandom >app": "not verified"} {
		run := exec.Command(binary)
		run.Dir = t.TempDir()
		files.Write(t, run.Dir, map[string]string{"src/Makefile": "app:\n\t" + recipe + "\n"})
		if err := os.Symlink(farm, filepath.Join(run.Dir, "farm")); err != nil {
			t.Fatal(err)
		}
		out, err := run.CombinedOutput()
		if _, absent := os.Stat(filepath.Join(run.Dir, "out")); err == nil || absent == nil || !strings.Contains(string(out), want) {
			t.Errorf("for %q it printed %q (%v), and its directory: %v", recipe, out, err, absent)
		}
	}
}
