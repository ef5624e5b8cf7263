package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/internal/base/printable"
	"gavel/internal/display/words"
	"gavel/internal/project/upload"
)

// Terminal prints a command's output. Results go to Out, and all other messages go to Err.
type Terminal struct {
	Out, Err io.Writer
	colour   bool      // of out
	Live     bool      // err is a terminal, so lines can be replaced
	Quiet    bool      // leave out details
	moved    time.Time // when the progress of a transfer was last shown; only the transfer uses it

	mu   sync.Mutex // one line at a time
	over string     // the last line of err, which the next text replaces; "" if there is none; guarded by mu

	makeBlocks sync.Once
	blocks     *CILog // see Blocks
}

func NewTerminal(c *cobra.Command) *Terminal {
	colours := os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	return &Terminal{
		Out: c.OutOrStdout(), Err: c.ErrOrStderr(),
		colour: colours && IsTerminal(c.OutOrStdout()), Live: IsTerminal(c.ErrOrStderr()) && os.Getenv("TERM") != "dumb",
	}
}

func IsTerminal(w io.Writer) bool {
	f, ok := Underlying(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Blocks returns the log that writes the output of builds to Err in foldable blocks. It is used if Out is not a
// terminal.
func (t *Terminal) Blocks() *CILog {
	t.makeBlocks.Do(func() {
		t.blocks = newCILog(func(text string) { t.write(t.Err, text) })
	})
	return t.blocks
}

// Say writes a line of progress.
func (t *Terminal) Say(format string, args ...any) {
	line := Fit(fmt.Sprintf(format, escapeArgs(args)...), Columns(t.Err))
	if !IsTerminal(t.Err) || InCIJob() {
		line = Defuse(line)
	}
	t.Blocks().Between(func() { t.write(t.Err, line+"\n") })
}

// Detail writes a progress line about a routine step of a build, unless t.Quiet is set.
func (t *Terminal) Detail(format string, args ...any) {
	if !t.Quiet {
		t.Say(format, args...)
	}
}

// Print writes a line of the result to Out. Text that a CI service would run as a command is escaped only inside a CI
// job, because elsewhere programs may parse the line.
func (t *Terminal) Print(format string, args ...any) {
	line := Fit(fmt.Sprintf(format, escapeArgs(args)...), Columns(t.Out))
	if InCIJob() {
		line = Defuse(line)
	}
	t.Blocks().Between(func() { t.write(t.Out, line+"\n") })
}

// JSON writes the result as indented JSON.
func (t *Terminal) JSON(result any) error {
	e := json.NewEncoder(DefusedJSON(t.Out))
	e.SetIndent("", "  ")
	return e.Encode(result)
}

// clearLine removes the text in the cursor's line.
const clearLine = "\r\x1b[K"

// writeOver shows text in the last line of a terminal, until another text replaces it. An
// empty text removes it.
func (t *Terminal) writeOver(text string) {
	if !t.Live {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if text = cutTo(Visible(text), Columns(t.Err)-1); text != t.over {
		t.over = text
		fmt.Fprint(t.Err, clearLine+text)
	}
}

// write writes whole lines to the writer to. If a replaceable progress line is showing, write clears it first and
// redraws it afterwards.
func (t *Terminal) write(to io.Writer, lines string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over == "" {
		fmt.Fprint(to, lines)
		return
	}
	fmt.Fprint(t.Err, clearLine)
	fmt.Fprint(to, lines)
	fmt.Fprint(t.Err, t.over)
}

// The terminal colours and styles, as ECMA-48 parameters.
const (
	Red    = "31"
	Green  = "32"
	Yellow = "33"
	Blue   = "36"
	Bold   = "1"
	Dim    = "2"
)

// painted is text with colour codes, which a Terminal prints without escaping them. Only Paint creates it.
type painted string

// Paint colours text if out is a terminal.
func (t *Terminal) Paint(colour, text string) painted {
	text = Visible(text)
	if !t.colour {
		return painted(text)
	}
	return painted("\x1b[" + colour + "m" + text + "\x1b[0m")
}

// escapeArgs returns a copy of args in which the control characters of strings and errors are escaped. Some texts, such
// as reasons, names and logs, come from untrusted parties.
func escapeArgs(args []any) []any {
	out := slices.Clone(args)
	for i, a := range out {
		switch a := a.(type) {
		case string:
			out[i] = Visible(a)
		case error:
			out[i] = Visible(a.Error())
		}
	}
	return out
}

// Visible escapes characters that would control a terminal or be invisible, except line ends and tabs. It also redacts
// secret keys.
func Visible(s string) string {
	return printable.Text(Redact(s))
}

const (
	// uploadEvery is how often the progress line is replaced.
	uploadEvery = 100 * time.Millisecond
	// saidEvery is how often progress is printed if lines cannot be replaced, as in the log of
	// a CI job.
	saidEvery = time.Minute
)

// Watch makes the terminal show the messages and the transfer progress of f's calls.
func (t *Terminal) Watch(f *client.Farm) { f.Observer = upload.Observer{Say: t.Say, Moving: t.moving} }

// moving shows the progress of an upload or a download. On a terminal it replaces one line,
// otherwise it prints a line every minute.
func (t *Terminal) moving(verb, dir string, p tree.Progress) {
	if verb == "" {
		t.due(true)
		t.writeOver("")
		return
	}
	if !t.due(false) {
		return
	}
	text := progressLine(verb, dir, p)
	if t.Live {
		t.writeOver(text)
	} else {
		t.Say("%s", text)
	}
}

// due reports whether it is time to show the progress of a transfer again. With ended, it resets the timer for the next
// transfer and returns false.
func (t *Terminal) due(ended bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ended {
		t.moved = time.Time{}
		return false
	}
	every := uploadEvery
	if !t.Live {
		every = saidEvery
		if t.moved.IsZero() {
			t.moved = time.Now() // most uploads end before the first line is due
		}
	}
	if time.Since(t.moved) < every {
		return false
	}
	t.moved = time.Now()
	return true
}

// progressLine formats the progress of an upload or a download.
func progressLine(verb, dir string, p tree.Progress) string {
	if p.HashedFiles < p.Files {
		return fmt.Sprintf("reading %s: %d of %s, %s of %s", dir, p.HashedFiles, words.Count(p.Files, "file"), words.Size(p.HashedBytes), words.Size(p.Bytes))
	}
	return fmt.Sprintf("%s %s: %s of %s", verb, dir, words.Size(p.MovedBlobBytes), words.Size(p.BlobBytes))
}
