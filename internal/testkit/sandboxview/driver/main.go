//go:build linux

// Driver runs the program inside as a worker would: with a runner of the engine, and with inputs from the worker's
// cache. It reads a request as JSON, and prints the facts of each run as JSON. The tests also compile this file in the
// source of the last release, so it uses only what that release has.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/opencontainers/go-digest"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/inputcache"
	"gavel/cas/tree"
	"gavel/sandbox"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/native"
	"gavel/sandbox/syscallfilter"
	"gavel/worker/engine"
)

type request struct {
	Runner        engine.RunnerConfig
	Inputs        string // a directory
	Config, Layer string // the files of an image
	// Specs has the fields of sandbox.Spec and inputcache.Options in which each run differs from the usual one.
	// A release ignores those that it lacks.
	Specs []json.RawMessage
}

const (
	epoch  = 1_500_000_000
	script = "mkdir /tmp/first; cat /proc/self/status >/tmp/first/status; for f in limits environ; do cat /proc/$$/$f >/tmp/first/$f; done; ls /proc/self/fd >/tmp/first/fd; exec ./inside"
)

func main() {
	native.MaybeInit()
	pid1.MaybeRun()
	var q request
	check(json.NewDecoder(os.Stdin).Decode(&q))
	check(json.NewEncoder(os.Stdout).Encode(drive(context.Background(), q)))
}

// check panics, so that the runner is closed.
func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func drive(ctx context.Context, q request) (views []map[string]string) {
	dir := q.Runner.Dir
	check(os.Mkdir(filepath.Join(dir, "sandbox"), 0o755))
	q.Runner.Owner, q.Runner.DropImages = digest.FromString(rand.Text()).Encoded()[:32], true
	runner := must(engine.OpenRunner(ctx, q.Runner))
	defer func() { check(runner.Close()) }()
	layer := must(os.ReadFile(q.Layer))
	root := must(runner.(sandbox.ImageTaker).TakeImage(ctx, sandbox.Image{Config: must(os.ReadFile(q.Config)), Layers: []sandbox.Layer{{
		DiffID: digest.FromBytes(layer), Size: int64(len(layer)),
		Open: func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer)), nil },
	}}}))
	store := cas.InProcess{Store: must(disk.Open(filepath.Join(dir, "store"), disk.Options{}))}
	inputRoot, _, err := tree.Upload(ctx, store, q.Inputs, tree.Options{})
	check(err)
	cache := must(inputcache.Open(filepath.Join(dir, "inputs"), inputcache.Config{Volumes: engine.Volumes(ctx, runner, func(string) {})}))
	defer cache.Close()
	d := runner.Describe()
	for _, fields := range q.Specs {
		s := sandbox.Spec{
			Root: root, Argv: []string{"sh", "-c", script}, OutputDir: must(os.MkdirTemp(dir, "out")), SourceDateEpoch: epoch,
			Outputs: []string{"out", "escapes", "fifo", "shut/deep/file", "absent"}, Limits: sandbox.Limits{CPUMillis: 1000, DiskBytes: 64 << 20, MemoryBytes: 256 << 20},
		}
		options := inputcache.Options{UID: d.InputUID, GID: d.InputGID, Epoch: epoch}
		check(json.Unmarshal(fields, &s))
		check(json.Unmarshal(fields, &options))
		checkout := must(cache.Materialise(ctx, inputRoot, store, options))
		defer checkout.Release()
		s.InputDir = checkout.Dir
		views = append(views, view(ctx, runner, s))
	}
	return views
}

// view runs s, and returns the facts that it prints and those of its result.
func view(ctx context.Context, runner sandbox.Runner, s sandbox.Spec) map[string]string {
	var printed strings.Builder
	s.Log = &printed
	res := must(runner.Run(ctx, s))
	facts := map[string]string{"result": fmt.Sprint("status ", res.Status, ", exit code ", res.ExitCode, ", missing ", res.Missing)}
	for line := range strings.Lines(printed.String()) {
		name, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		if _, twice := facts[name]; !ok || twice {
			log.Panicf("the probe printed %q, and ended with %+v", line, res)
		}
		facts[name] = value
	}
	check(filepath.WalkDir(s.OutputDir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == s.OutputDir {
			return err
		}
		value := e.Type().String()
		if e.Type().IsRegular() {
			value = fmt.Sprint(must(e.Info()).Mode(), " ", string(must(os.ReadFile(path))))
		}
		facts["output "+path[len(s.OutputDir)+1:]] = value
		return nil
	}))
	filterFacts(facts)
	return facts
}

// filterFacts adds what the filter decides. Unlike the answers to calls, that does not depend on the kernel.
func filterFacts(facts map[string]string) {
	words := map[syscallfilter.Decision]string{syscallfilter.Absent: "absent", syscallfilter.Denied: "denied", syscallfilter.Allowed: "allowed"}
	name := func(call uint32) string { return fmt.Sprintf("filter %s %03d", runtime.GOARCH, call) }
	for call, decision := range syscallfilter.Calls(false) {
		facts[name(call)] = words[decision]
	}
	for _, j := range syscallfilter.Judgements() {
		facts[name(j.Call)] = fmt.Sprintf("denied is %v if %x", j.Deny, j.Cases)
	}
}
