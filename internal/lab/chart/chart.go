// Package chart draws the laboratory's numbers as charts: grouped bars with the intervals of
// estimates, and lines with marked points. It knows nothing about mechanisms, farms or money,
// computes nothing but positions, and never changes its input. A chart is SVG or PNG, depending on
// the file's name. Equal numbers give equal charts. A new chart replaces an older file only when
// it is complete.
package chart

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/durable"
)

// ErrChart is wrapped by every refusal: the file's name or the numbers are wrong.
var ErrChart = errors.New("cannot draw this chart")

const (
	// MaxPoints limits the points of a line and the bars of a panel. More could not be
	// distinguished on a page.
	MaxPoints = 2000

	// MaxSeries limits the lines or groups of bars of a panel. There are no more distinct colours.
	MaxSeries = 8
)

// Figure is one chart: panels from the top left, row by row.
type Figure struct {
	Title   string
	Columns int // of panels; 0 is 1
	Panels  []Panel
}

// Panel is one plot with its axes. With Names it has horizontal bars, grouped by name; without, it
// has lines.
type Panel struct {
	Title string
	X, Y  string   // axis labels, with units; for bars, X is the label of their lengths
	Names []string // names of the groups of bars, the first on top

	// Series are drawn in order, each in a colour of its own.
	Series []Series
	Marks  []Mark

	// LogX and LogY make an axis logarithmic. All its values must be above 0.
	LogX, LogY bool
}

// Series is one line, or one bar for each name.
type Series struct {
	Name string
	X    []float64 // of lines, ascending
	Y    []float64 // for bars, NaN draws none
	// Low and High are the ends of an interval around each bar; nil is none.
	Low, High []float64
}

// Mark is a marked point, with a line down to the axis.
type Mark struct {
	Name string
	X, Y float64
}

// Format returns the format for a file's name: svg or png.
func Format(path string) (string, error) {
	switch ext := strings.ToLower(filepath.Ext(path)); ext {
	case ".svg", ".png":
		return ext[1:], nil
	}
	return "", fmt.Errorf("%w: %q: want a file that ends in .svg or .png", ErrChart, path)
}

// Write draws a figure into a file, as SVG or PNG depending on its name. A crash leaves the old
// file unchanged, and perhaps a temporary one beside it whose name starts with a dot.
func Write(path string, f *Figure) error {
	format, err := Format(path)
	if err != nil {
		return err
	}
	if err := f.validate(); err != nil {
		return err
	}
	if err := f.replace(path, format); err != nil {
		return fmt.Errorf("drawing %s: %w", path, withoutPath(err))
	}
	return nil
}

// replace draws into a temporary file and then renames it.
func (f *Figure) replace(path, format string) error {
	file := durable.File{Temp: ".chart-*", Mode: durable.Ordinary, Sync: durable.SyncContent}
	return file.Stream(path, func(w io.Writer) error { return f.draw(w, format) })
}

// withoutPath removes the path from a file error. That path names the temporary file, which the user never
// gave.
func withoutPath(err error) error {
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &path):
		return path.Err
	case errors.As(err, &link):
		return link.Err
	}
	return err
}

// validate returns an error if a figure cannot be drawn.
func (f *Figure) validate() error {
	if len(f.Panels) == 0 || f.Columns < 0 {
		return fmt.Errorf("%w: the chart has %d panels and %d columns, want at least 1 panel and 0 or more columns", ErrChart, len(f.Panels), f.Columns)
	}
	for i := range f.Panels {
		if err := f.Panels[i].validate(); err != nil {
			return fmt.Errorf("panel %q: %w", f.Panels[i].Title, err)
		}
	}
	return nil
}

func (p *Panel) validate() error {
	if len(p.Series) == 0 || len(p.Series) > MaxSeries {
		return fmt.Errorf("%w: %d series, want 1 to %d", ErrChart, len(p.Series), MaxSeries)
	}
	for _, s := range p.Series {
		n := len(p.Names)
		if n == 0 {
			n = len(s.X)
		}
		switch {
		case n == 0 || n*len(p.Series) > MaxPoints:
			return fmt.Errorf("%w: series %q has %d points, want at least 1, and at most %d in all series together", ErrChart, s.Name, n, MaxPoints)
		case len(s.Y) != n || len(s.Low) != len(s.High) || s.Low != nil && len(s.Low) != n:
			return fmt.Errorf("%w: the value lists of series %q differ in length", ErrChart, s.Name)
		}
		for i, y := range s.Y {
			if len(p.Names) > 0 && math.IsNaN(y) {
				continue
			}
			if !drawable(y, p.LogY) || len(p.Names) == 0 && !drawable(s.X[i], p.LogX) || s.Low != nil && !(drawable(s.Low[i], false) && drawable(s.High[i], false)) {
				return fmt.Errorf("%w: point %d of %q is outside the range of the axes", ErrChart, i+1, s.Name)
			}
		}
	}
	for _, m := range p.Marks {
		if !drawable(m.X, p.LogX) || !drawable(m.Y, p.LogY) {
			return fmt.Errorf("%w: mark %q is outside the range of the axes", ErrChart, m.Name)
		}
	}
	return nil
}

// drawable reports whether a number can be shown on an axis.
func drawable(x float64, log bool) bool {
	return !math.IsNaN(x) && math.Abs(x) <= 1e18 && (!log || x > 1e-18)
}
