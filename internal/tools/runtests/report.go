package main

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// event is a line of go test -json. go doc test2json describes it.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// report prints a line for each package or process that has ended, and counts the tests. It is safe for concurrent use.
type report struct {
	out io.Writer

	mu       sync.Mutex
	programs map[string]bool     // the packages that have ended; true if Go's cache has answered
	tests    int                 // that have passed, without subtests
	subtests int                 // that have passed
	skipped  map[string][]string // the tests, by their reasons
	failed   []string
}

func newReport(out io.Writer) *report {
	return &report{out: out, programs: map[string]bool{}, skipped: map[string][]string{}}
}

// process is a test program that runtests has run itself. Its events have neither its time nor its exit status.
type process struct {
	name string // of its test, or empty
	took time.Duration
	err  error
}

// follow runs a command that prints events. They are those of the process, unless that is nil.
func (r *report) follow(c *exec.Cmd, of *process) {
	events, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	reported := false
	if err == nil {
		reported, err = r.read(events, of)
		_, _ = io.Copy(io.Discard, events) // after a line that is no event, the command must still be able to end
		err = errors.Join(err, c.Wait())
	}
	if err != nil && !reported {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.failed = append(r.failed, fmt.Sprintf("%.200s: %v", c, err))
	}
}

// read reports each package of a stream of events, and returns whether one has failed.
func (r *report) read(events io.Reader, of *process) (failed bool, _ error) {
	running, ended := map[string][]event{}, 0
	for decoder := jsontext.NewDecoder(events); ; {
		var e event
		switch err := json.UnmarshalDecode(decoder, &e); {
		case err == io.EOF:
			for name, events := range running { // their programs have crashed
				r.add(event{Action: "fail", Package: name}, events, of)
				failed = true
			}
			if !failed && ended == 0 {
				return false, errors.New("no package has a result")
			}
			return failed, nil
		case err != nil:
			return false, fmt.Errorf("reading the results: %w", err)
		case e.Package == "": // the compiler's
			r.mu.Lock()
			fmt.Fprint(r.out, e.Output)
			r.mu.Unlock()
		case e.Test == "" && isResult(e):
			failed = !r.add(e, running[e.Package], of) || failed
			delete(running, e.Package)
			ended++
		default:
			running[e.Package] = append(running[e.Package], e)
		}
	}
}

func isResult(e event) bool { return e.Action == "pass" || e.Action == "fail" || e.Action == "skip" }

// skipReason finds the reason in a message of the packages machineneeds and longtest.
var skipReason = regexp.MustCompile(`this test ((?:needs|is) [^:]+):`)

// add prints and counts a package that has ended with the event last, and returns whether it has passed.
func (r *report) add(last event, events []event, of *process) (passed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	results, reasons, cached := map[string]string{}, map[string]string{}, false
	for _, e := range events {
		if found := skipReason.FindStringSubmatch(e.Output); found != nil {
			reasons[e.Test] = found[1]
		}
		cached = cached || e.Test == "" && strings.Contains(e.Output, "\t(cached)")
		if !isResult(e) {
			continue
		}
		results[e.Test] = e.Action
		switch {
		case e.Action == "skip":
			reason := cmp.Or(reasons[e.Test], "gives no reason")
			r.skipped[reason] = append(r.skipped[reason], e.Package+"."+e.Test)
		case e.Action == "pass" && strings.Contains(e.Test, "/"):
			r.subtests++
		case e.Action == "pass":
			r.tests++
		}
	}
	r.programs[last.Package] = cached

	if of == nil {
		of = &process{took: time.Duration(last.Elapsed * float64(time.Second))}
	}
	name := strings.TrimSuffix(last.Package+"."+of.name, ".")
	took := fmt.Sprintf("%.1fs", of.took.Seconds())
	switch {
	case last.Action == "fail" || of.err != nil || len(results) == 0:
		for _, e := range events { // a test without a result was running when its program crashed
			if results[e.Test] != "pass" && results[e.Test] != "skip" && !strings.HasPrefix(e.Output, "=== ") {
				fmt.Fprint(r.out, e.Output)
			}
		}
		if of.err != nil {
			fmt.Fprintln(r.out, of.err)
		}
		fmt.Fprintf(r.out, "FAIL\t%s\t%s\n", name, took)
		r.failed = append(r.failed, name)
		return false
	case cached:
		fmt.Fprintf(r.out, "ok\t%s\t(cached)\n", name)
	case results[of.name] != "skip":
		fmt.Fprintf(r.out, "ok\t%s\t%s\n", name, took)
	}
	return true
}

// end prints the counts, writes the names of the skipped tests to a file, and returns an error if a test has failed.
func (r *report) end(skippedFile string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	cached := 0
	for _, is := range r.programs {
		if is {
			cached++
		}
	}
	fmt.Fprintf(r.out, "\nPassed: %d tests and %d subtests, in %d programs. Go's cache has answered for %d of the programs.\n", r.tests, r.subtests, len(r.programs), cached)
	var list strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		fmt.Fprintf(r.out, "Skipped: %d, because the test %s.\n", len(r.skipped[reason]), reason)
		for _, test := range slices.Sorted(slices.Values(r.skipped[reason])) {
			fmt.Fprintf(&list, "%s\t%s\n", reason, test)
		}
	}
	if len(r.skipped) > 0 {
		fmt.Fprintf(r.out, "%s names the skipped tests.\n", skippedFile)
	}
	err := os.WriteFile(skippedFile, []byte(list.String()), 0o644)
	if len(r.failed) > 0 {
		return errors.Join(fmt.Errorf("these have failed:\n\t%s", strings.Join(r.failed, "\n\t")), err)
	}
	return err
}
