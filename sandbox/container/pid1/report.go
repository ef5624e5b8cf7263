package pid1

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Report is what PID 1 reports about the command, one line for each step.
type Report struct {
	Started bool // the command runs, or could not be executed, and then Ended is set, too
	Ended   bool
	// Code is the exit code, if Signal is 0.
	Code int
	// Signal is the signal that killed the command, or 0.
	Signal int
	// OOMKills is how many processes the kernel killed because of the container's memory
	// limit, or -1 if PID 1 could not read that.
	OOMKills int64
	// CPUNanos is the processor time of the command's processes that were waited for.
	CPUNanos int64
	// Refused says that the command could not create a process or thread. Full says that the command filled up its disk
	// space.
	Refused, Full bool
	// Failure says why the command could not be started, if the sandbox is at fault.
	Failure string
	// Unlaunched says why the command could not be executed. It is set only if stdout and stderr are kept separate.
	Unlaunched string
}

// maxReportBytes limits how much of standard error is kept. A report has a few short lines.
const maxReportBytes = 4 << 10

func startedLine() string { return "started\n" }

const refusedLine, fullLine = "reached pids\n", "reached disk\n"

func usedLine(nanos int64) string { return fmt.Sprintf("used %d\n", nanos) }

func endedLine(code, signal int, oomKills int64) string {
	return fmt.Sprintf("ended %d %d %d\n", code, signal, oomKills)
}

func failedLine(err error) string {
	return "failed " + strings.ReplaceAll(err.Error(), "\n", " ") + "\n"
}

func unlaunchedLine(why string) string {
	const maximum = maxReportBytes / 2 // the command's name may be longer than a report
	return "unlaunched " + strings.ReplaceAll(why[max(0, len(why)-maximum):], "\n", " ") + "\n"
}

// ParseReport reads the report lines in text. It ignores lines that are incomplete or
// malformed, because PID 1 may be killed while it writes.
func ParseReport(text string) Report {
	r := Report{OOMKills: -1}
	for {
		line, rest, whole := strings.Cut(text, "\n")
		if !whole {
			return r
		}
		text = rest
		verb, args, _ := strings.Cut(line, " ")
		switch verb {
		case "started":
			r.Started = true
		case "failed":
			r.Failure = args
		case "unlaunched":
			r.Unlaunched = args
		case "reached":
			r.Refused, r.Full = r.Refused || args == "pids", r.Full || args == "disk"
		case "used":
			if nanos, err := strconv.ParseUint(args, 10, 63); err == nil {
				r.CPUNanos = int64(nanos)
			}
		case "ended":
			r.parseEnd(args)
		}
	}
}

func (r *Report) parseEnd(args string) {
	f := strings.Split(args, " ")
	if len(f) != 3 {
		return
	}
	code, errCode := strconv.ParseUint(f[0], 10, 8)
	signal, errSignal := strconv.ParseUint(f[1], 10, 7)
	kills, errKills := strconv.ParseInt(f[2], 10, 64)
	if errCode != nil || errSignal != nil || errKills != nil || kills < -1 {
		return
	}
	r.Ended, r.Code, r.Signal, r.OOMKills = true, int(code), int(signal), kills
}

// ReportReader collects the report lines that are written to it. It keeps up to
// maxReportBytes, and its Write never fails.
type ReportReader struct {
	// OnLine is called from Write, with the Report so far, after each new line.
	OnLine func(Report)

	text  []byte
	lines int
}

// Write accepts all of p and never fails.
func (r *ReportReader) Write(p []byte) (int, error) {
	r.text = append(r.text, p[:min(len(p), maxReportBytes-len(r.text))]...)
	if n := bytes.Count(r.text, []byte("\n")); n > r.lines {
		r.lines = n
		r.OnLine(r.Report())
	}
	return len(p), nil
}

// Report returns what was reported so far. Do not call it at the same time as Write.
func (r *ReportReader) Report() Report { return ParseReport(string(r.text)) }

// Stray returns the lines that are not report lines. Do not call it at the same time as
// Write.
func (r *ReportReader) Stray() string {
	var b strings.Builder
	for line := range strings.Lines(string(r.text)) {
		verb, _, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if verb != "started" && verb != "failed" && verb != "unlaunched" && verb != "used" && verb != "reached" && verb != "ended" {
			b.WriteString(line)
		}
	}
	return b.String()
}
