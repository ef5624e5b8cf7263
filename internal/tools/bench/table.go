package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// sample is one run, in seconds.
type sample struct {
	wall, processor float64 // until Bazel ends; the processor time is the whole machine's
	confirm         float64 // the wall time of gavel confirm after it
	paid, worked    float64 // credits in a rate pool: its bills, and the times of its runs at their rates
}

type cell struct{ way, build string }

// results are the timed runs.
type results map[cell][]sample

func wall(s sample) float64      { return s.wall }
func processor(s sample) float64 { return s.processor }
func confirm(s sample) float64   { return s.confirm }
func confirmed(s sample) float64 { return s.wall + s.confirm }

func paid(s sample) float64   { return s.paid }
func worked(s sample) float64 { return s.worked }
func cost(s sample) float64   { return s.paid / s.worked }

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
			if w.aims[b.name] > 0 {
				aim = fmt.Sprintf("%.3g", w.aims[b.name])
			}
			if w.name != local.name && !w.sampled {
				confirming = fmt.Sprintf("%.2f", median(runs, confirm))
			}
			fmt.Fprintf(table, "%s\t%s\t%.2f\t%s\t%.2f\t%.2f\t%s\t%s\n", b, w, median(runs, wall)/median(r[cell{local.name, b.name}], wall),
				aim, median(runs, wall), median(runs, processor), confirming, r.compared(w, b))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return errors.Join(r.printCosts(to), r.printAgainst(to))
}

// printAgainst writes a row for each build and way that has also run with the program of -against.
func (r results) printAgainst(to io.Writer) error {
	table, head := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0), "\nbuild\tway\twall s\twith -against\tratio\tprocessor s\twith -against\tratio\n"
	for _, b := range builds {
		for _, w := range ways {
			runs, earlier := r[cell{w.name, b.name}], r[cell{w.earlier().name, b.name}]
			if len(earlier) == 0 {
				continue
			}
			fmt.Fprintf(table, "%s%s\t%s", head, b, w)
			for _, figure := range []func(sample) float64{wall, processor} {
				now, then := median(runs, figure), median(earlier, figure)
				fmt.Fprintf(table, "\t%.2f\t%.2f\t%.2f", now, then, now/then)
			}
			fmt.Fprintln(table)
			head = ""
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	auctioned, private := r[cell{"auction", "chain"}], r[cell{way{name: "proxy"}.earlier().name, "chain"}]
	if len(auctioned) == 0 || len(private) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(to, "\nthe chain with auctions takes %.2f times the private chain of -against (aim: at most 1.5)\n", median(auctioned, wall)/median(private, wall))
	return err
}

// printCosts writes a row for each build and way that has bills.
func (r results) printCosts(to io.Writer) error {
	table, head := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0), "\nbuild\tway\tcredits paid\tcore-seconds at their rates\tratio\taim\n"
	for _, b := range builds {
		for _, w := range ways {
			runs, aim := r[cell{w.name, b.name}], "-"
			if len(runs) == 0 || !w.billed {
				continue
			}
			if costAims[b.name] > 0 {
				aim = fmt.Sprintf("%.1f", costAims[b.name])
			}
			fmt.Fprintf(table, "%s%s\t%s\t%.4f\t%.4f\t%.2f\t%s\n", head, b, w, median(runs, paid), median(runs, worked), median(runs, cost), aim)
			head = ""
		}
	}
	return table.Flush()
}

// printDistant writes what the longer round trip adds to each build in each way. An action of a chain adds so many
// round trips. A large output takes two hops, which are compared with two plain copies of copySeconds.
func printDistant(to io.Writer, near, far results, trip time.Duration, copySeconds float64) error {
	table := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nbuild\tway\twall s at %v\tat %v\tmeasure\tfigure\taim\n", shortTrip, trip)
	for _, b := range builds {
		for _, w := range ways {
			at := cell{w.name, b.name}
			if len(far[at]) == 0 {
				continue
			}
			short, long, figure := median(near[at], wall), median(far[at], wall), "-\t-\t-"
			trips := (long - short) / (trip - shortTrip).Seconds() / float64(b.actions)
			switch {
			case b.name == "deep":
				figure = fmt.Sprintf("round trips an action\t%.1f\tthe chain's + 2", trips)
			case b.serial:
				figure = fmt.Sprintf("round trips an action\t%.1f\t%d", trips, w.trips)
			case b.name == "large":
				runs := map[bool]float64{true: 1, false: 2}[w.early] // one after the other
				figure = fmt.Sprintf("beyond its runs, to two copies\t%.2f\t1.3", (long-runs*median(near[cell{local.name, b.name}], wall))/(2*copySeconds))
			}
			fmt.Fprintf(table, "%s\t%s\t%.2f\t%.2f\t%s\n", b, w, short, long, figure)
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
	return fmt.Sprintf("%s%s\t%.2f\t%.3g", what, w.against, median(r[cell{w.name, b.name}], figure)/median(other, wall), w.againstAims[b.name])
}
