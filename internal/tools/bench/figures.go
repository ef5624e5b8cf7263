package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// promised are the Go benchmarks that make bench runs. docs/reference/PERFORMANCE.md has the figures that users decide by.
var promised = []struct{ dir, pattern, runs string }{
	{"raftfsm", "Apply", "5x"},
	{"raftfsm", "Batch", "3x"},
	{"raftfsm", "Growth", "10x"},
	{"raftfsm/auction", "Standing", "50x"},
	{"raftfsm/draw", "Domains", "2000x"},
	{"raftfsm/beacon", ".", "0.3s"},
	{"verify/attest", "Bundle", "0.3s"},
	{"verify/audit", "Audit", "3x"},
	{"internal/proof/check", "Check", "10x"},
	{"verify/tlog", "Append", "100x"},
	{"cas/disk", "Put", "0.3s"},
	{"cas/inputcache", "Warm", "10x"},
	{"coordinator/webui", "Page", "15x"},
	{"coordinator/lineageindex", "Recall", "300x"},
	{"sandbox/native", "Start", "150x"},
	{"sandbox/docker", "Start", "10x"},
	{"sandbox/oci", "Start", "20x"},
	{"sandbox/faketime", ".", "10x"},
	{"internal/e2e", "IdleFarm", "20x"},
	{"internal/e2e", "Submits", "1x"},
	{"internal/e2e", "ThousandModules", "2x"},
	{"internal/e2e", "UnchangedJobs", "5x"},
	{"internal/e2e", "WarmEdit", "5x"},
	{"internal/e2e/webui", "Replay", "2x"},
}

// rawFigures is the file that keeps what go test printed.
const rawFigures = "bin/bench.txt"

// figuresCommand runs the promised benchmarks, and prints their figures as one table.
func figuresCommand() runner {
	return func(ctx context.Context, _ *farms) error {
		var raw strings.Builder
		for _, b := range promised {
			fmt.Fprintln(os.Stderr, "measuring", b.dir, b.pattern)
			out, err := output(command(ctx, "go", "test", "-tags", "gavel_init", "-vet=off", "-run", "^$",
				"-bench", b.pattern, "-benchtime", b.runs, "-count=1", "-timeout", "10m", "./"+b.dir))
			if err != nil {
				return err
			}
			fmt.Fprintln(&raw, out)
		}
		fmt.Print(figuresTable(raw.String()))
		return os.WriteFile(rawFigures, []byte(raw.String()), 0o644)
	}
}

var benchmarkName = regexp.MustCompile(`^Benchmark(.+?)(-\d+)?$`)

// figuresTable has a row for each ratio to a limit, whose unit begins with "x-", and then the benchmarks without one.
func figuresTable(raw string) string {
	table := fmt.Sprintf("\n%-15s %-22s %9s %-17s  %s\n", "room", "what", "ratio", "to its limit", "figures")
	var room, rest string
	for line := range strings.Lines(raw) {
		if dir, ok := strings.CutPrefix(line, "pkg: gavel/"); ok {
			room = strings.TrimSpace(dir)
		}
		if i := strings.Index(line, "median ms after the submit"); i >= 0 {
			rest += line[i:]
		}
		words := strings.Fields(line)
		if len(words) < 4 || !benchmarkName.MatchString(words[0]) {
			continue
		}
		head := fmt.Sprintf("%-15s %-22s ", room, benchmarkName.FindStringSubmatch(words[0])[1])
		var ratios []string
		var figures string
		for i := 2; i+1 < len(words); i += 2 {
			value, err := strconv.ParseFloat(words[i], 64)
			switch unit := words[i+1]; {
			case err == nil && strings.HasPrefix(unit, "x-"):
				ratios = append(ratios, fmt.Sprintf("%9.2f %-17s", value, unit))
			case err == nil && unit == "ns/op":
				figures += fmt.Sprintf("  %.1f us", value/1000)
			case unit != "MB/s":
				figures += "  " + words[i] + " " + unit
			}
		}
		if len(ratios) == 0 {
			rest += head + figures + "\n"
		}
		for _, ratio := range ratios {
			table += head + ratio + figures + "\n"
			figures = ""
		}
	}
	return table + "\n" + rest
}
