// Package junit counts the tests in a JUnit report, and lists those that failed. The format has no specification, so
// the package accepts the output of the common tools. It never fetches XML entities, and keeps only the counts and some
// test names.
package junit

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/printable"
	"gavel/internal/base/userinput"
)

const (
	// MaxBytes limits the size of a report, which is read into memory. It is enough for 200,000 tests.
	MaxBytes = 32 << 20
	// MaxFailing is the maximum number of failed tests whose names are kept. Further failures are only counted.
	MaxFailing = 100
	// maxName limits the length of a test's name, in characters.
	maxName = 300
	// maxDepth limits the nesting depth of XML elements. Real reports need five levels.
	maxDepth = 100
)

// ErrOther says that a file is XML, but no JUnit report.
var ErrOther = errors.New("it is not a JUnit report")

// Counts holds the numbers of tests in one or more JUnit reports.
type Counts struct {
	Total   int `json:"total"`
	Failed  int `json:"failed"` // failures and errors
	Skipped int `json:"skipped"`
	// Failing are the names of the first MaxFailing failed tests, without control characters.
	Failing []string `json:"failing,omitempty"`
}

// Add adds the counts of another report.
func (c *Counts) Add(more Counts) {
	c.Total, c.Failed, c.Skipped = c.Total+more.Total, c.Failed+more.Failed, c.Skipped+more.Skipped
	c.Failing = append(c.Failing, more.Failing[:min(len(more.Failing), MaxFailing-len(c.Failing))]...)
}

// element is an XML element whose end tag has not been read yet, with the counts of the tests inside it so far.
type element struct {
	xml.StartElement
	Counts
	failed, skipped bool // by a child of its own
	expected        bool // a child says that the test is expected to fail
	// excused counts the failures inside the element that fail no further test: those of other tries, and expected ones. A
	// suite's attributes may count them.
	excused int
	retries bool            // a property shows that the suite is from gotestsum, which writes a case for each try of a test
	failing map[testID]bool // the element's own test cases whose last try so far has failed
}

// testID is what the tries of one test in one suite have in common.
type testID struct{ file, class, name string }

var (
	// failedWords are the values of a test case's status or result that mean a failure.
	failedWords = []string{"fail", "failed", "failure", "error", "errored"}
	// expectedFailure matches the type and message of an element "skipped" that excuses a failure beside it. Node.js writes
	// that for a test with todo, and Catch2 for one with !mayfail or !shouldfail.
	expectedFailure = lazyregexp.New(`(?i)^(todo|xfail) |!mayfail|!shouldfail|\bexpected (failure|to fail)`)
)

// Read counts the test cases in a JUnit report. For a suite that lists no test cases, it uses the numbers in the
// suite's attributes. It also takes a suite's failures from there if none of its cases has failed.
//
// In a suite of gotestsum, cases with one name are tries of one test. That test has not failed if a later try has passed.
// Other tools, such as Mocha, give different tests one name.
func Read(raw []byte) (Counts, error) {
	if len(raw) > MaxBytes {
		return Counts{}, fmt.Errorf("it has %d bytes, but gavel reads at most %d", len(raw), MaxBytes)
	}
	text, err := userinput.Text(raw)
	if err != nil {
		return Counts{}, err
	}
	if text, err = toUTF8(text); err != nil {
		return Counts{}, err
	}
	d := xml.NewDecoder(bytes.NewReader(asXML(text)))
	d.Strict = false // tools copy what tests print, also a bare &
	open, seen := []element{{}}, false
	for {
		token, err := d.Token()
		switch {
		case errors.Is(err, io.EOF) && seen:
			return open[0].Counts, nil
		case errors.Is(err, io.EOF):
			return Counts{}, errors.New("it has no XML element")
		case err != nil:
			return Counts{}, err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if name := t.Name.Local; !seen && name != "testsuites" && name != "testsuite" {
				return Counts{}, ErrOther
			}
			if len(open) > maxDepth {
				return Counts{}, fmt.Errorf("its elements nest deeper than %d levels", maxDepth)
			}
			open, seen = append(open, element{StartElement: t}), true
		case xml.EndElement:
			last := len(open) - 1
			open[last].end(&open[last-1])
			open = open[:last]
		}
	}
}

// end adds the counts or the outcome of a finished element to its parent.
func (e *element) end(parent *element) {
	switch e.Name.Local {
	case "failure", "error", "rerunFailure", "rerunError":
		parent.failed = true
	case "flakyFailure", "flakyError": // Surefire's earlier try of a test that has passed
		parent.excused++
	case "skipped":
		parent.skipped = true
		parent.expected = parent.expected || expectedFailure.MatchString(e.attribute("type")+" "+e.attribute("message"))
	case "property":
		parent.retries = parent.retries || e.attribute("name") == "go.version"
	case "properties":
		parent.retries = parent.retries || e.retries
	case "testcase":
		parent.addCase(e)
	case "testsuite", "testsuites":
		if e.Total == 0 {
			e.Skipped = e.number("skipped")
			e.Total = e.number("tests")
		}
		// A suite can fail outside its cases, for example while it is loaded.
		if e.Failed == 0 {
			e.Failed = max(0, e.number("failures")+e.number("errors")-e.excused)
		}
		if e.Failed == 0 && e.failed {
			e.Failed = 1
		}
		e.Total = max(e.Total, e.Failed+e.Skipped)
	}
	parent.Add(e.Counts) // any element may have test cases
	parent.excused += e.excused
}

// addCase counts one try of a test in a suite.
func (e *element) addCase(c *element) {
	status, result := strings.ToLower(c.attribute("status")), strings.ToLower(c.attribute("result"))
	failed := c.failed || slices.Contains(failedWords, status) || slices.Contains(failedWords, result)
	id := testID{c.attribute("file"), c.attribute("classname"), c.attribute("name")}
	switch {
	case failed && c.expected:
		e.excused++
		e.Add(Counts{Total: 1, Skipped: 1})
	case failed && e.failing[id]:
		e.excused++
	case failed:
		e.Add(Counts{Total: 1, Failed: 1, Failing: []string{c.title()}})
		if e.failing == nil {
			e.failing = map[testID]bool{}
		}
		e.failing[id] = e.retries && id.name != ""
	case c.skipped || slices.Contains([]string{"notrun", "disabled", "skipped"}, status): // GoogleTest and CTest
		e.Add(Counts{Total: 1, Skipped: 1})
	case e.failing[id]:
		delete(e.failing, id)
		e.Failed--
		e.excused++
		if at := slices.Index(e.Failing, c.title()); at >= 0 {
			e.Failing = slices.Delete(e.Failing, at, at+1)
		}
	default:
		e.Add(Counts{Total: 1})
	}
}

func (e *element) attribute(name string) string {
	for _, a := range e.Attr {
		if a.Name.Local == name {
			return strings.TrimSpace(a.Value)
		}
	}
	return ""
}

// number returns the value of a count attribute, or 0 if the value is not a valid count. Counts are limited to 30 bits,
// so that their sums cannot overflow.
func (e *element) number(name string) int {
	n, err := strconv.ParseUint(e.attribute(name), 10, 30)
	if err != nil {
		return 0
	}
	return int(n)
}

// title returns a test case's name, prefixed with its class name, in a form that is safe to print on a terminal.
func (e *element) title() string {
	name := e.attribute("name")
	if class := e.attribute("classname"); class != "" && !strings.HasPrefix(name, class) {
		name = strings.TrimSuffix(class+"."+name, ".")
	}
	return printable.Spaced(fmt.Sprintf("%.*s", maxName, name))
}
