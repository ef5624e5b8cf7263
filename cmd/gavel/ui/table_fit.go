package ui

import (
	"slices"
	"strings"

	"gavel/cmd/gavel/cli"
)

const (
	// gap separates two columns.
	gap = "  "
	// narrowest is the preferred minimum width of a column, below which it is hard to read. A column with longer cells
	// shrinks below it only if the table does not fit otherwise.
	narrowest = 20
	// tightest is the smallest width to which columns shrink. If the table still does not fit, each row is printed as a
	// paragraph.
	tightest = 12
)

// painter colours text.
type painter func(colour, text string) string

// slot is a column that is shown, with its width and the least width that breaks no word.
type slot struct {
	Column
	index, width, least int
}

// fitted returns the table for a terminal. If the columns do not fit side by side, each row becomes a paragraph.
func (t *Table) fitted(room int, paint painter) string {
	if len(t.rows) == 0 {
		return ""
	}
	rows := t.rows
	if t.headed() {
		rows = slices.Insert(slices.Clone(rows), 0, t.heading())
	}
	all := t.slots(rows, narrowest)
	slots, fits := shrink(slices.Clone(all), room)
	if !fits {
		slots, fits = shrink(t.slots(rows, tightest), room)
	}
	var out strings.Builder
	if !fits {
		for _, row := range t.rows {
			writeParagraph(&out, all, row, room, paint)
		}
		return out.String()
	}
	for _, row := range rows {
		writeRow(&out, slots, row, paint)
	}
	return out.String()
}

// slots measures the columns, and leaves out the empty ones.
func (t *Table) slots(rows [][]Cell, least int) (slots []slot) {
	for i, c := range t.Columns {
		if !slices.ContainsFunc(t.rows, func(row []Cell) bool { return row[i].Shown != "" }) {
			continue
		}
		s := slot{Column: c, index: i}
		for _, row := range rows {
			s.width = max(s.width, cli.ShownWidth(row[i].Shown))
			for word := range strings.FieldsSeq(row[i].Shown) {
				if !c.Cut {
					s.least = max(s.least, cli.ShownWidth(word))
				}
			}
		}
		s.least = max(s.least, min(s.width, least))
		slots = append(slots, s)
	}
	return slots
}

// shrink leaves out optional columns, and then narrows the widest ones, until the table fits.
func shrink(slots []slot, room int) (_ []slot, fits bool) {
	total := func(of func(slot) int) int {
		sum := -len(gap)
		for _, s := range slots {
			sum += len(gap) + of(s)
		}
		return sum
	}
	least, now := func(s slot) int { return s.least }, func(s slot) int { return s.width }
	for i := len(slots) - 1; i >= 0 && total(least) > room; i-- {
		if slots[i].Optional {
			slots = slices.Delete(slots, i, i+1)
		}
	}
	if total(least) > room {
		return nil, false
	}
	for i := range slots {
		slots[i].width = min(slots[i].width, room)
	}
	for total(now) > room {
		widest := -1
		for i, s := range slots {
			if s.width > s.least && (widest < 0 || s.width > slots[widest].width) {
				widest = i
			}
		}
		slots[widest].width--
	}
	return slots, true
}

func writeRow(out *strings.Builder, slots []slot, row []Cell, paint painter) {
	cells, height := make([][]string, len(slots)), 0
	for i, s := range slots {
		text := row[s.index].Shown
		if s.Cut {
			cells[i] = []string{cut(text, s.width)}
		} else {
			cells[i] = wrap(strings.Split(text, " "), " ", s.width)
		}
		height = max(height, len(cells[i]))
	}
	for n := range height {
		parts := make([]string, len(slots))
		for i, s := range slots {
			text := ""
			if n < len(cells[i]) {
				text = cells[i][n]
			}
			pad := strings.Repeat(" ", max(0, s.width-cli.ShownWidth(text)))
			text = painted(paint, row[s.index].Colour, text)
			if s.Right {
				parts[i] = pad + text
			} else {
				parts[i] = text + pad
			}
		}
		out.WriteString(strings.TrimRight(strings.Join(parts, gap), " ") + "\n")
	}
}

// writeParagraph writes a row's first cell, and below it the others with their titles.
func writeParagraph(out *strings.Builder, slots []slot, row []Cell, room int, paint painter) {
	room -= len(gap)
	var fields []string
	for i, s := range slots {
		c, title := row[s.index], ""
		if c.Shown == "" {
			continue
		}
		if i > 0 && s.Title != "" {
			title = strings.ToLower(s.Title) + ": "
		}
		lines := []string{cut(title+c.Shown, room)}
		if !s.Cut {
			lines = wrap(strings.Split(title+c.Shown, " "), " ", room)
		}
		for _, line := range lines {
			line = painted(paint, c.Colour, line)
			if i == 0 {
				out.WriteString(line + "\n")
			} else {
				fields = append(fields, line)
			}
		}
	}
	for _, line := range wrap(fields, gap, room) {
		out.WriteString(gap + line + "\n")
	}
}

func painted(paint painter, colour, text string) string {
	if colour == "" || text == "" {
		return text
	}
	return paint(colour, text)
}

// wrap joins words into lines. A word that is longer than a line stays whole, so that it can be copied.
func wrap(words []string, between string, room int) (lines []string) {
	for _, word := range words {
		if last := len(lines) - 1; last >= 0 && cli.ShownWidth(lines[last]+between+word) <= room {
			lines[last] += between + word
		} else if word != "" {
			lines = append(lines, word)
		}
	}
	return lines
}

func cut(text string, room int) string {
	if cli.ShownWidth(text) <= room {
		return text
	}
	used := 0
	for i, r := range text {
		if used += cli.ShownWidth(string(r)); used >= room {
			return text[:i] + "…"
		}
	}
	return text
}
