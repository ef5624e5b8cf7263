package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// farmsAtOnce is how many tests with a farm run side by side. Farms wait for most of their time, but bids and fines have
// real deadlines, so more farms would fail by chance.
const farmsAtOnce = 3

// testFarms links the programs of the packages, and runs each test as a process of its own. So tests of all programs
// share the machine, also those that change their process's directory or variables.
func (r *runner) testFarms(ctx context.Context, packages []testPackage) error {
	if len(packages) == 0 {
		return nil
	}
	// Go does not link a program again that is up to date.
	linked := filepath.Join(r.outputDir, "tests") + string(filepath.Separator)
	link := []string{"test", "-c", "-vet=off", "-tags", r.tags, "-ldflags", "-s -w", "-o", linked}
	if err := r.command(ctx, r.goCommand, append(link, paths(packages)...)...).Run(); err != nil {
		return fmt.Errorf("linking the tests with farms: %w", err)
	}
	converter, err := r.command(ctx, r.goCommand, "tool", "-n", "test2json").Output()
	if err != nil {
		return fmt.Errorf("finding test2json: %w", err)
	}

	var queue []farmTest
	for _, p := range packages {
		tests, err := r.listTests(ctx, p, linked+path.Base(p.path)+".test")
		if err != nil {
			return err
		}
		queue = append(queue, tests...)
	}

	var running errgroup.Group
	running.SetLimit(farmsAtOnce)
	for _, test := range queue {
		running.Go(func() error { return r.runFarmTest(ctx, test, strings.TrimSpace(string(converter))) })
	}
	return running.Wait()
}

// farmTest is the part of a program's tests that one process runs.
type farmTest struct {
	testPackage
	program       string
	name, pattern string // the name is empty for all tests of the program
}

// runFarmTest runs a test, and then lets the converter turn its output into events. The converter must not start the
// test, because its children ignore SIGINT.
func (r *runner) runFarmTest(ctx context.Context, test farmTest, converter string) error {
	if ctx.Err() != nil {
		return nil // run reports the interruption once
	}
	output, err := os.CreateTemp(r.tempDir, "output-")
	if err != nil {
		return err
	}
	defer output.Close()
	c := r.command(ctx, test.program, "-test.v=test2json", "-test.paniconexit0", "-test.run", test.pattern, "-test.parallel=1",
		"-test.timeout", timeout, fmt.Sprint("-test.short=", r.short))
	c.Dir = test.dir
	c.Stdout = output
	c.Stderr = output
	began := time.Now()
	err = c.Run()
	ended := &process{name: test.name, took: time.Since(began), err: err}

	convert := r.command(ctx, converter, "-p", test.path)
	convert.Stdin = io.NewSectionReader(output, 0, math.MaxInt64)
	r.report.follow(convert, ended)
	return nil
}

// publish copies a program to where every user can run it, because some tests start their program as another user.
func (r *runner) publish(program string) (string, error) {
	content, err := os.ReadFile(program)
	if err != nil {
		return "", err
	}
	public := filepath.Join(r.tempDir, filepath.Base(program))
	return public, errors.Join(os.WriteFile(public, content, 0o755), os.Chmod(public, 0o755), os.Chmod(r.tempDir, 0o755))
}

// listTests divides the tests of a program among processes. Its examples share the farm that their TestMain starts.
func (r *runner) listTests(ctx context.Context, p testPackage, linked string) ([]farmTest, error) {
	program, err := r.publish(linked)
	if err != nil {
		return nil, err
	}
	if r.quick {
		return []farmTest{{p, program, "", "."}}, nil
	}
	list := r.command(ctx, program, "-test.list", "^(Test|Fuzz|Example)")
	list.Dir = p.dir
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("listing the tests of %s: %w", p.path, err)
	}
	var all []farmTest
	for name := range strings.FieldsSeq(string(out)) {
		if strings.HasPrefix(name, "Example") {
			all = append(all, farmTest{p, program, "Examples", "^Example"})
		} else {
			all = append(all, farmTest{p, program, name, "^" + name + "$"})
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s lists no test", p.path)
	}
	return slices.Compact(all), nil
}
