//go:build itest

package client_test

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
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/testkit/farmtest"
)

// The examples run in a directory with a farm in ./farm and a project in ./src, as a user's
// program does.
func TestMain(m *testing.M) {
	farmtest.Beside(m, map[string]string{"src/Makefile": "app: main.txt\n\tcp main.txt app\n", "src/main.txt": "hello\n"}, "--coordinators", "1", "--workers", "6")
}

// Have a directory built, and fetch what came out.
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
func ExampleFarm_Wait() {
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

// A request that cannot be carried out is refused before anything is sent.
func ExampleNewOrder() {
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
	if out, err := exec.Command(binary).CombinedOutput(); err != nil || !strings.HasSuffix(string(out), " agreed true\n") {
		t.Errorf("it printed %q (%v)", out, err)
	}
}
