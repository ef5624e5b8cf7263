// Runtests runs the tests of some packages for make test, and counts what has run and what was skipped.
//
// The packages without farms run first, by go test. Then the programs with farms run, so no compiler runs beside a farm.
//
// Go's cache answers for a package whose code and files have not changed. That cache sees neither the kernel nor what a
// child process reads, but it compares the variables that a test has read. So each run gets another PATH, and a package
// runs again if one of its tests has looked for a program or has called package machineneeds. Sandboxes and farms
// always run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// timeout only ends a test program that hangs.
const timeout = "60m"

// runner has the settings and the results of one run.
type runner struct {
	goCommand    string
	tags         string
	farmPatterns string
	outputDir    string
	short        bool
	quick        bool
	uncached     bool

	tempDir string // a temporary directory, which is also the last one in PATH
	report  *report
}

func main() {
	r := &runner{report: newReport(os.Stdout)}
	flag.StringVar(&r.goCommand, "go", "go", "the go command")
	flag.StringVar(&r.tags, "tags", "", "the build tags")
	flag.StringVar(&r.farmPatterns, "farms", "", "the patterns of the packages whose tests start farms")
	flag.StringVar(&r.outputDir, "dir", "bin", "the directory that gets the list of skipped tests, and keeps the programs with farms")
	flag.BoolVar(&r.short, "short", false, "pass -short to the tests")
	flag.BoolVar(&r.quick, "quick", false, "most farms are skipped, so run each program with farms as one process")
	flag.BoolVar(&r.uncached, "uncached", false, "take no result from Go's cache")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := r.run(ctx, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "runtests:", err)
		os.Exit(1)
	}
}

func (r *runner) run(ctx context.Context, patterns []string) (err error) {
	if r.tempDir, err = os.MkdirTemp("", "gavel-tests-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.tempDir)
	if err := os.MkdirAll(r.outputDir, 0o755); err != nil {
		return err
	}
	all, err := r.list(ctx, patterns)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return fmt.Errorf("%q have no tests", patterns)
	}
	withFarms, err := r.list(ctx, strings.Fields(r.farmPatterns))
	if err != nil {
		return err
	}
	farms := slices.DeleteFunc(withFarms, func(p testPackage) bool { return !slices.Contains(all, p) })
	var sandboxes, others []testPackage
	for _, p := range all {
		switch {
		case slices.Contains(farms, p):
		case strings.HasPrefix(p.path+"/", "gavel/sandbox/"):
			sandboxes = append(sandboxes, p)
		default:
			others = append(others, p)
		}
	}

	// Tests of sandboxes fill the machine and measure what is left of it, so they run one package at a time. The others
	// wait for a part of their time, so more packages than processors run at once.
	var both sync.WaitGroup
	both.Go(func() { r.goTest(ctx, sandboxes, 1, true) })
	both.Go(func() { r.goTest(ctx, others, runtime.NumCPU()+1, r.uncached) })
	both.Wait()
	err = r.testFarms(ctx, farms)
	return errors.Join(err, ctx.Err(), r.report.end(filepath.Join(r.outputDir, "skipped")))
}

// testPackage is a package with tests.
type testPackage struct{ path, dir string }

func paths(packages []testPackage) (all []string) {
	for _, p := range packages {
		all = append(all, p.path)
	}
	return all
}

// list returns the packages with tests that the patterns name, in the patterns' order.
func (r *runner) list(ctx context.Context, patterns []string) ([]testPackage, error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	const format = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}"
	out, err := r.command(ctx, r.goCommand, slices.Concat([]string{"list", "-find", "-tags", r.tags, "-f", format}, patterns)...).Output()
	if err != nil {
		return nil, fmt.Errorf("listing the packages: %w", err)
	}
	var packages []testPackage
	for line := range strings.Lines(string(out)) {
		path, dir, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		packages = append(packages, testPackage{path, dir})
	}
	return packages, nil
}

// goTest lets go test run the packages, so many at a time.
func (r *runner) goTest(ctx context.Context, packages []testPackage, atOnce int, uncached bool) {
	if len(packages) == 0 {
		return
	}
	args := []string{"test", "-json", "-vet=off", "-tags", r.tags, "-timeout", timeout, fmt.Sprint("-p=", atOnce), fmt.Sprint("-short=", r.short)}
	if uncached {
		args = append(args, "-count=1")
	}
	r.report.follow(r.command(ctx, r.goCommand, append(args, paths(packages)...)...), nil)
}

// command returns a command with the PATH of this run.
func (r *runner) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+string(os.PathListSeparator)+r.tempDir)
	c.Stderr = os.Stderr
	return c
}
