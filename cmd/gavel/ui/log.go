package ui

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"os"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/protocol/buildlog"
)

// If a build's log has not begun yet, it is requested up to lateLogTries times, with lateLogPause between the tries.
// The pause is longer than the 200 ms after which a worker resends a chunk of its log that was refused.
const (
	lateLogTries = 5
	lateLogPause = 300 * time.Millisecond
)

// Log prints a build's log. If the output is a pipe, the bytes are written unfiltered.
type Log struct {
	// Strict makes Print fail for a finished build whose log is lost or cut off.
	Strict bool

	term       *cli.Terminal
	prefix     string             // names the build among several
	filter     *filter            // nil for a pipe
	write      func(string) error // gets what the filter returns
	unfinished func(line string)  // gets the line that has no end yet; it may be nil
	block      *cli.CISource      // nil unless the log is written in blocks

	next    map[[32]byte]uint64 // for each assignment, the offset of the first part that was not read
	builder [32]byte            // the assignment of the last part
	marks   buildlog.Marks
	shown   bool
}

// NewLog returns the Log that gavel logs uses. It does not wrap long lines.
func NewLog(term *cli.Terminal) *Log {
	l := &Log{term: term, write: func(text string) error {
		_, err := io.WriteString(term.Out, text)
		return err
	}}
	if cli.IsTerminal(term.Out) {
		l.filter = newFilter(term)
	}
	return l
}

func newFilter(term *cli.Terminal) *filter { return &filter{colour: term.Paint(cli.Bold, "") != ""} }

// filtered is text whose control sequences have already been filtered. The separate type keeps cli.Terminal from
// escaping its colours, as it would in a string.
type filtered string

// Stream describes where a build's output is shown, among gavel's own lines and the output of other builds. A terminal
// gets each line at once. If standard output is not a terminal, as in a CI job, the lines go to standard error in
// blocks.
type Stream struct {
	Term   *cli.Terminal
	Prefix string // stands before each line on a terminal, and before gavel's remarks
	// Title is the heading of each block of output. It is "" for a terminal.
	Title string
	// OnlyNew leaves out the output of a build that comes from the cache.
	OnlyNew bool
}

// Log returns a Log that writes whole lines to the stream. It passes the current incomplete line, without colours, to
// unfinished. The caller must call the Log's Print or PrintText exactly once.
func (s *Stream) Log(unfinished func(line string)) *Log {
	if s.Title != "" {
		return s.blockLog(unfinished)
	}
	return s.terminalLog(unfinished)
}

// Remark prints a note about the stream's output, between two logs.
func (s *Stream) Remark(text string) { s.Term.Say("%s-- %s --", filtered(s.Prefix), text) }

func (s *Stream) blockLog(unfinished func(line string)) *Log {
	block := s.Term.Blocks().Add(Plain(strings.ReplaceAll(s.Title, "\n", " ")))
	colour := os.Getenv("NO_COLOR") == "" && (s.Term.Live || cli.CIShowsColours())
	return &Log{term: s.Term, prefix: s.Prefix, filter: &filter{colour: colour}, unfinished: unfinished, block: block, write: func(text string) error {
		block.Write(cli.Redact(text)) // more people read a CI log than a terminal
		return nil
	}}
}

// terminalLog returns a log that breaks long lines between words.
func (s *Stream) terminalLog(unfinished func(line string)) *Log {
	term, prefix := s.Term, s.Prefix
	return &Log{term: term, prefix: prefix, filter: newFilter(term), unfinished: unfinished, write: func(text string) error {
		var b strings.Builder
		columns := cli.Columns(term.Out)
		for line := range strings.Lines(text) {
			line = prefix + line
			if wide := expandTabs(line); cli.ShownWidth(wide) > columns {
				line = wide // or the line would be broken at the wrong place
			}
			b.WriteString(line)
		}
		if text != "" {
			term.Print("%s", filtered(strings.TrimSuffix(b.String(), "\n")))
		}
		return nil
	}}
}

func expandTabs(line string) string {
	const stop = 8
	cells := strings.Split(line, "\t")
	for i, cell := range cells[:len(cells)-1] {
		cells[i] += strings.Repeat(" ", stop-cli.ShownWidth(cell)%stop)
	}
	return strings.Join(cells, "")
}

// Print writes the log of build id. With follow it continues until the log is complete. If tail is not negative, it
// prints only the last tail lines of the existing text.
//
// If a part of the log is missing, Print adds a remark. If Log.Strict is set, a lost or truncated log of a finished
// build is an error instead.
func (l *Log) Print(ctx context.Context, f *client.Farm, id [32]byte, follow bool, tail int) (err error) {
	if l.block != nil {
		defer l.block.Close()
	}
	if tail >= 0 {
		end := logTail{lines: tail}
		if err = l.read(f.OpenLog(ctx, id, false), end.add); err == nil {
			err = l.show(client.LogPart{Text: lastLines(end.text, tail)}, follow)
		}
	}
	if err == nil && (tail < 0 || follow) {
		err = l.read(f.OpenLog(ctx, id, follow), func(part client.LogPart) error { return l.show(part, follow) })
	}
	var b *gavelv1.Build
	if err == nil && !l.marks.Whole() {
		b, _ = f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}) // without it, the log counts as unfinished
	}
	if missing(l.marks.Lack(b)) {
		err = l.readLate(ctx, f, id, follow)
	}
	if err := cmp.Or(err, l.endLine()); err != nil {
		return err
	}
	lack := l.marks.Lack(b)
	if l.Strict && missing(lack) {
		return lack
	}
	if lack != nil {
		l.remark(lack.Error())
	}
	return nil
}

// PrintText is like Print, for a whole log that the caller has already read.
func (l *Log) PrintText(text []byte, tail int) error {
	if l.block != nil {
		defer l.block.Close()
	}
	if tail >= 0 {
		text = lastLines(text, tail)
	}
	for part := range slices.Chunk(text, seal.MaxLogChunkBytes) {
		if err := l.show(client.LogPart{Text: part}, false); err != nil {
			return err
		}
	}
	return l.endLine()
}

// readLate reads the parts of the log that arrived after the first read. The build may have ended meanwhile, and a
// quick build's verdict can arrive before its log. readLate retries until the log has begun; the coordinator itself
// waits for the end of a log that has begun.
func (l *Log) readLate(ctx context.Context, f *client.Farm, id [32]byte, follow bool) error {
	for tries := 1; ; tries++ {
		err := l.read(f.OpenLog(ctx, id, false), func(part client.LogPart) error { return l.show(part, follow) })
		if err != nil || l.marks.Some() || tries == lateLogTries || !retry.Pause(ctx, lateLogPause) {
			return cmp.Or(err, ctx.Err())
		}
	}
}

func missing(lack error) bool {
	return errors.Is(lack, buildlog.ErrLost) || errors.Is(lack, buildlog.ErrCutOff)
}

// remark prints a note about the log, after flushing the log text read so far.
func (l *Log) remark(text string) {
	if l.block != nil {
		l.block.Flush()
	}
	l.term.Say("%s-- %s --", filtered(l.prefix), text)
}

// Shown reports whether Print has written any text.
func (l *Log) Shown() bool { return l.shown }

// read calls use for each part of the log that no earlier call has read.
func (l *Log) read(parts iter.Seq2[client.LogPart, error], use func(client.LogPart) error) error {
	if l.next == nil {
		l.next = make(map[[32]byte]uint64)
	}
	for part, err := range parts {
		if err != nil {
			return err
		}
		if part.Offset < l.next[part.Assignment] {
			continue
		}
		part.Anew = len(l.next) > 0 && part.Assignment != l.builder
		l.builder, l.next[part.Assignment] = part.Assignment, part.Offset+1
		l.marks.See(part.Offset, part.Text, part.Superseded)
		if err := use(part); err != nil {
			return err
		}
	}
	return nil
}

// logTail keeps at least the last lines of a log, in memory that is proportional to those lines.
type logTail struct {
	lines   int
	text    []byte
	trimmed int // the length of text after the last trim
}

// add appends a part of the log. It discards the text when another builder's log begins. It trims the text only when
// that has doubled, so that a long tail takes linear time.
func (t *logTail) add(part client.LogPart) error {
	if part.Anew {
		*t = logTail{lines: t.lines}
	}
	t.text = append(t.text, part.Text...)
	if len(t.text) > 2*t.trimmed {
		t.text = append(t.text[:0], lastLines(t.text, t.lines)...)
		t.trimmed = len(t.text)
	}
	return nil
}

func (l *Log) show(part client.LogPart, follow bool) error {
	if part.Anew {
		if err := l.endLine(); err != nil {
			return err
		}
		l.remark("another worker took over the build and started it again")
	}
	l.shown = l.shown || len(part.Text) > 0
	if l.filter == nil {
		return l.write(string(part.Text))
	}
	text := l.filter.lines(part.Text)
	if l.unfinished != nil {
		l.unfinished(Plain(string(l.filter.line)))
	} else if follow {
		text += l.filter.flush()
	}
	return l.write(text)
}

func (l *Log) endLine() error {
	if l.filter == nil {
		return nil
	}
	if l.unfinished != nil {
		l.unfinished("")
	}
	return l.write(l.filter.end())
}

// lastLines returns the last n lines of text. The last line need not end in a newline.
func lastLines(text []byte, n int) []byte {
	from := len(text)
	for ; n > 0 && from > 0; n-- {
		from = 1 + bytes.LastIndexByte(text[:from-1], '\n')
	}
	return text[from:]
}
