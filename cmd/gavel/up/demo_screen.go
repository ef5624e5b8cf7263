package up

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"gavel/cmd/gavel/cli"
)

// screen prints the demo's output. It writes permanent lines and, on a terminal, a temporary last line with the current
// activity.
type screen struct {
	w      io.Writer
	colour bool
	live   bool // a line may be written over
	width  int  // of the terminal; 0 for a pipe

	mu    sync.Mutex
	shown bool   // the last line is one that will be replaced
	now   string // what happens now
	began time.Time
	wrote time.Time // when the last line that stays was written
}

// newScreen writes to standard output, or to standard error if standard output is for JSON.
func newScreen(term *cli.Terminal, asJSON bool) *screen {
	w := term.Out
	if asJSON {
		w = term.Err
	}
	live := cli.IsTerminal(w) && os.Getenv("TERM") != "dumb"
	return &screen{w: w, colour: live && os.Getenv("NO_COLOR") == "", live: live, width: cli.Columns(w)}
}

// labelWidth is the width of the longest label in the demo's output.
const labelWidth = 9

func (s *screen) paint(colour, text string) string {
	if !s.colour || text == "" {
		return text
	}
	return "\x1b[" + colour + "m" + text + "\x1b[0m"
}

// line writes a permanent line. It ignores write errors, because the exit status reports the demo's outcome.
func (s *screen) line(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write(cli.Fit(strings.TrimRight(text, " "), s.width))
}

// write writes a line as it is. The caller holds mu.
func (s *screen) write(text string) {
	s.clear()
	fmt.Fprintln(s.w, text)
	s.wrote = time.Now()
}

// clear removes the line that can be replaced. The caller holds mu.
func (s *screen) clear() {
	if s.shown {
		fmt.Fprint(s.w, "\r\x1b[K")
		s.shown = false
	}
}

// longestSilence is how long the demo may print nothing before it repeats its current activity. It applies only if the
// output cannot show a temporary last line.
const longestSilence = 4 * time.Second

// beat repeats the current activity whenever nothing was printed for longestSilence, until stop is called. It does
// nothing on a terminal that keeps the activity on its last line.
func (s *screen) beat() (stop func()) {
	if s.live {
		return func() {}
	}
	s.began, s.wrote = time.Now(), time.Now()
	ticks, stopped := time.NewTicker(longestSilence/4), make(chan struct{})
	var beating sync.WaitGroup
	beating.Go(func() {
		for {
			select {
			case now := <-ticks.C:
				s.remind(now)
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		beating.Wait()
	}
}

func (s *screen) remind(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now != "" && now.Sub(s.wrote) >= longestSilence {
		s.write(fmt.Sprintf("%s%s (%.0f s)", spaces(labelWidth+4), s.now, now.Sub(s.began).Seconds()))
	}
}

// showActivity sets the text for the demo's current activity. A terminal shows it in a temporary line, which the next output
// replaces.
func (s *screen) showActivity(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = text
	if !s.live || text == "" {
		return
	}
	s.clear()
	if lines := s.wrap(text); len(lines) > 1 { // only one line can be replaced
		text = lines[0]
	}
	fmt.Fprintf(s.w, "  %*s  %s", labelWidth, "", s.paint(cli.Dim, text))
	s.shown = true
}

func (s *screen) heading(format string, args ...any) {
	s.line("")
	s.line(s.paint(cli.Bold, fmt.Sprintf(format, args...)))
}

// step says what just happened, after a label.
func (s *screen) step(label, format string, args ...any) {
	s.painted(cli.Blue, label, fmt.Sprintf(format, args...))
}

func (s *screen) painted(colour, label, text string) {
	for i, line := range s.wrap(text) {
		if i > 0 {
			label = ""
		}
		s.line("  " + s.paint(colour, label) + spaces(labelWidth-len(label)) + "  " + line)
	}
}

// stepUnwrapped prints a labelled step without wrapping it, because the text may end with a command to copy.
func (s *screen) stepUnwrapped(label, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write("  " + s.paint(cli.Blue, label) + spaces(labelWidth-len(label)) + "  " + text)
}

// because prints an explanation of the previous step, in dim text.
func (s *screen) because(text string) {
	for _, line := range s.wrap(text) {
		s.painted("", "", s.paint(cli.Dim, line))
	}
}

// textWidth is the maximum width of the text beside a label, in columns.
const textWidth = 100

// wrap breaks text between words, to fit beside a label.
func (s *screen) wrap(text string) (lines []string) {
	room := textWidth
	if s.width > 0 {
		room = min(room, s.width-labelWidth-4)
	}
	for i, word := range strings.Split(text, " ") {
		if last := len(lines) - 1; i > 0 && (strings.TrimSpace(lines[last]) == "" || cli.ShownWidth(lines[last]+" "+word) <= room) {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// warn reports something that should not have happened.
func (s *screen) warn(format string, args ...any) {
	s.painted(cli.Yellow, "warning", fmt.Sprintf(format, args...))
}

func spaces(n int) string { return strings.Repeat(" ", max(0, n)) }
