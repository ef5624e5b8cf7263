package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// sample is one run, in seconds.
type sample struct {
	wall, processor float64 // until Bazel ends; the processor time is the whole machine's
	confirm         float64 // the wall time of gavel confirm after it
}

type cell struct{ way, build string }

// results are the timed runs.
type results map[cell][]sample

func wall(s sample) float64      { return s.wall }
func processor(s sample) float64 { return s.processor }
func confirm(s sample) float64   { return s.confirm }
func confirmed(s sample) float64 { return s.wall + s.confirm }

func median(runs []sample, figure func(sample) float64) float64 {
	var all []float64
	for _, s := range runs {
		all = append(all, figure(s))
	}
	slices.Sort(all)
	return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
}

// print writes a row for each build and way that has run.
func (r results) print(to io.Writer) error {
	table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "build\tway\tratio\taim\twall s\tprocessor s\tconfirm s\tcompared\tratio\taim")
	for _, b := range builds {
		for _, w := range append([]way{local}, ways...) {
			runs := r[cell{w.name, b.name}]
			if len(runs) == 0 {
				continue
			}
			aim, confirming := "-", "-"
			if w.aims != nil {
				aim = fmt.Sprintf("%.1f", w.aims[b.name])
			}
			if w.name != local.name {
				confirming = fmt.Sprintf("%.2f", median(runs, confirm))
			}
			fmt.Fprintf(table, "%s\t%s\t%.2f\t%s\t%.2f\t%.2f\t%s\t%s\n", b, w, median(runs, wall)/median(r[cell{local.name, b.name}], wall),
				aim, median(runs, wall), median(runs, processor), confirming, r.compared(w, b))
		}
	}
	return table.Flush()
}

// compared returns the last three columns: a way's ratio to another way, if that has run too.
func (r results) compared(w way, b build) string {
	other := r[cell{w.against, b.name}]
	if len(other) == 0 {
		return "-\t-\t-"
	}
	what, figure := "to ", wall
	if w.early {
		what, figure = "with confirm, to ", confirmed
	}
	return fmt.Sprintf("%s%s\t%.2f\t%.1f", what, w.against, median(r[cell{w.name, b.name}], figure)/median(other, wall), w.againstAim)
}
