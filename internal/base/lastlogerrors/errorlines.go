// Package lastlogerrors picks the lines of a failed command's log that show its error. It only chooses what a reader
// sees first: no verdict and no advice depends on it.
package lastlogerrors

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

const (
	// MaxLines is the number of lines that are shown of a log's end, or of an error with its context. After an error, the
	// log's last endLines lines are shown too, because they often contain a summary or the real error.
	MaxLines = 12
	endLines = 3
	// maxLineBytes is how much of a line is read.
	maxLineBytes = 1000
	// maxTests limits the number of unfinished Go tests whose messages are buffered.
	maxTests = 256
)

// The ranks of lines. A passing test may print any error, so the word of a test framework ranks highest.
const (
	complaint = iota + 1 // the last one counts, since a script goes on after a harmless one
	anyError
	exception // the last one counts
	toolError
	failedTest
	testMessage // a failed test with what it said elsewhere
)

// kinds lists the patterns of lines that look like errors. For speed, a regular expression is tried only on lines that
// contain the substring in the field has, in upper or lower case. A substring has at least two bytes.
var kinds = []struct {
	rank, before int // before is the context above the line
	has          string
	line         *lazyregexp.Regexp
}{
	{failedTest, 1, ": failure", lazyregexp.New(`^(\S+:\d+|unknown file): Failure$`)}, // googletest
	{failedTest, 0, "--- fail: ", lazyregexp.New(`^\s*--- FAIL: `)},                   // go test
	{failedTest, 3, "e   ", lazyregexp.New(`^E   `)},                                  // pytest
	{failedTest, 0, " (", unittest},
	{failedTest, 0, " stdout ----", lazyregexp.New(`^---- `)},                    // cargo test
	{failedTest, 0, ") ", lazyregexp.New(`^1\) \S+\([\w.$]+\)$`)},                // JUnit
	{failedTest, 0, "not ok ", lazyregexp.New(`^not ok [^#]*$`)},                 // TAP
	{toolError, 1, "error", lazyregexp.New(`^\S+:\d+: (fatal )?error\b`)},        // gcc, clang, javac
	{toolError, 0, "error", lazyregexp.New(`^error\[E\d+\]|^\S+\): error \w+:`)}, // rustc, tsc
	{toolError, 1, ".go:", lazyregexp.New(`^\S+\.go:\d+:\d+: `)},
	{toolError, 1, "undefined ", lazyregexp.New(`undefined reference to |error: undefined symbol|^Undefined symbols`)},
	{toolError, 1, "multiple definition of ", nil},
	{toolError, 0, ": cannot find ", lazyregexp.New(`^\S*\bld\S*: `)},
	{toolError, 1, "panic", lazyregexp.New(`^panic: |^thread .* panicked at `)},
	{toolError, 1, "sanitizer: ", lazyregexp.New(`ERROR: \w+Sanitizer: `)},
	{exception, 4, "error", thrown},
	{exception, 4, "exception", thrown},
	{anyError, 2, "error", lazyregexp.New(`(?i)(^|: )(fatal )?error:|^(\[ERROR\]|ERROR |Error in |CMake Error|npm error)`)},
	{anyError, 2, "fatal", lazyregexp.New(`^(fatal:|FATAL\b)`)},
	{anyError, 2, "fail", lazyregexp.New(`^\W*FAIL(ED)?($|\W+[^\W0])|\bFAILED$|Assertion .* failed`)},
	{anyError, 5, ": *** ", lazyregexp.New(`^g?make`)},
	{complaint, 3, "not found", lazyregexp.New(`: (command )?not found$`)},
	{complaint, 3, "no such file or directory", nil},
	{complaint, 3, "permission denied", nil},
	{complaint, 3, "segmentation fault", nil},
	{complaint, 3, "failed", lazyregexp.New(`(?i)(^|[a-z:] )failed( to |:|\.?$)`)},
}

var (
	unittest = lazyregexp.New(`^(FAIL|ERROR): \w+ \([\w.]+\)`)
	thrown   = lazyregexp.New(`^(Exception in thread .* )?[\w.]*(\wError|Exception)(: |$)`)
	colours  = lazyregexp.New(`\x1b\[[0-9;]*[mK]`)
)

// Line is a line of a log, or a placeholder for omitted lines.
type Line struct {
	Text   string
	Number int  // from 1; 0 if it stands for others
	Error  bool // it is the line that looks most like the error
}

// IsError returns l.Error.
func IsError(l Line) bool { return l.Error }

// Finder reads a log of any length in bounded memory. The zero value is ready.
type Finder struct {
	rest   []byte // the line that has not ended yet
	count  int
	recent []Line
	best   []Line
	rank   int
	open   bool // best takes the next lines

	heading []Line            // of unittest's first failure, until its exception
	test    string            // for which go test -v prints now
	said    map[string][]Line // by the tests of go test -v, which tells only later that one has failed
}

// In returns the lines that a Finder selects from a complete log.
func In(log []byte) []Line {
	var f Finder
	_, _ = f.Write(log) // never fails
	return f.Lines()
}

// Write implements io.Writer.
func (f *Finder) Write(p []byte) (int, error) {
	for line := range bytes.Lines(p) {
		line, ended := bytes.CutSuffix(line, []byte("\n"))
		f.rest = append(f.rest, line[:min(len(line), maxLineBytes-len(f.rest))]...)
		if ended {
			f.endLine()
		}
	}
	return len(p), nil
}

func last(lines []Line, n int) []Line { return lines[max(0, len(lines)-n):] }

func (f *Finder) endLine() {
	f.count++
	l := Line{Text: string(f.rest), Number: f.count}
	f.rest = f.rest[:0]
	plain := strings.TrimRight(l.Text, "\r ")
	if strings.Contains(plain, "\x1b") {
		plain = colours.ReplaceAllString(plain, "")
	}
	plain = plain[strings.LastIndexByte(plain, '\r')+1:]
	rank, before := rankOf(plain)
	context := last(f.recent, before)
	if said := f.trackGoTest(l, plain); len(said) > 0 {
		rank, context = testMessage, said
	} else if rank == exception && f.heading != nil {
		rank, context = testMessage, append(f.heading, context[min(len(context), max(0, f.heading[0].Number+1-context[0].Number)):]...)
	}
	switch {
	case rank > f.rank, rank == f.rank && (rank == complaint || rank == exception):
		f.rank, f.open, f.heading = rank, true, nil
		if unittest.MatchString(plain) {
			f.heading = []Line{l}
		}
		f.best = append(slices.Clone(context), Line{l.Text, l.Number, true})
	case f.open && len(f.best) < MaxLines && !changesSubject(plain):
		f.best = append(f.best, l)
	default:
		f.open = false
	}
	f.recent = append(last(f.recent, MaxLines-1), l)
}

func rankOf(line string) (rank, before int) {
	for set := kindsIn(line); set != 0; set &= set - 1 {
		if k := &kinds[bits.TrailingZeros64(set)]; k.line == nil || k.line.MatchString(line) {
			return k.rank, k.before
		}
	}
	return 0, 0
}

// kindsIn returns the kinds whose substring a line contains. Bit i of the set stands for kinds[i]. It reads the line
// once, because a search for each substring in turn takes most of a second for a log of 64 MiB.
func kindsIn(line string) (set uint64) {
	for at := range len(line) - 1 {
		for may := kindsByStart[hashOfStart(line[at:])]; may != 0; may &= may - 1 {
			i := bits.TrailingZeros64(may)
			if has := kinds[i].has; strings.EqualFold(line[at:min(len(line), at+len(has))], has) {
				set |= 1 << i
			}
		}
	}
	return set
}

// kindsByStart holds sets of kinds, by the hashOfStart of their substrings.
var kindsByStart = func() (sets [1 << 10]uint64) {
	for i, k := range kinds {
		sets[hashOfStart(k.has)] |= 1 << i
	}
	return sets
}()

// hashOfStart returns the low five bits of the first two bytes. Those bits are equal for both cases of a letter.
func hashOfStart(s string) int { return int(s[0]&31)<<5 | int(s[1]&31) }

// changesSubject reports whether a line begins another test or a warning.
func changesSubject(line string) bool {
	return strings.HasPrefix(line, "=== RUN") || strings.HasPrefix(line, "[ RUN ") ||
		strings.Contains(line, ": warning: ") || strings.Contains(line, ": In function ")
}

// trackGoTest buffers the messages of each test in the output of go test -v. If l reports that a test has failed,
// trackGoTest returns that test's messages.
func (f *Finder) trackGoTest(l Line, plain string) (said []Line) {
	text := strings.TrimLeft(plain, " ")
	if strings.HasPrefix(text, "=== ") || strings.HasPrefix(text, "--- ") {
		switch words := append(strings.Fields(text), ""); words[1] {
		case "RUN", "CONT", "NAME":
			f.test = words[2]
			return nil
		case "FAIL:":
			said = f.said[words[2]]
			fallthrough
		case "PASS:", "SKIP:":
			delete(f.said, words[2])
			f.test = ""
			return said
		}
	}
	if f.test != "" && strings.HasPrefix(plain, "    ") && (len(f.said) < maxTests || f.said[f.test] != nil) {
		if f.said == nil {
			f.said = map[string][]Line{}
		}
		f.said[f.test] = append(last(f.said[f.test], MaxLines-4), l)
	}
	return nil
}

// Lines ends the log, and returns its error with context and its last lines. If no line looks like an error, it
// returns the log's end.
func (f *Finder) Lines() (lines []Line) {
	if len(f.rest) > 0 {
		f.endLine()
	}
	shown, next := f.recent, 1
	if f.best != nil && f.count <= MaxLines/2 { // a short log is shown whole
		shown = slices.Clone(shown)
		shown[f.best[slices.IndexFunc(f.best, IsError)].Number-1].Error = true
	} else if f.best != nil {
		shown = slices.Concat(f.best, last(f.recent, endLines))
	}
	for _, l := range shown {
		if l.Number < next {
			continue
		}
		if left := l.Number - next; left == 1 {
			lines = append(lines, Line{Text: "… 1 line"})
		} else if left > 1 {
			lines = append(lines, Line{Text: fmt.Sprintf("… %d lines", left)})
		}
		next = l.Number + 1
		if strings.TrimSpace(l.Text) != "" {
			lines = append(lines, l)
		}
	}
	return lines
}
