package bazelcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/bazel/resultcheck"
)

// Bazel runs Bazel with one command line, and makes the further Bazel calls that are needed to check that build.
type Bazel struct {
	Program string
	Line    Line
	// Defaults and Forced are flags that gavel adds. The user's flags override Defaults, and Forced overrides the user's
	// flags.
	Defaults, Forced []string
	// Dir is a private directory for temporary files.
	Dir            string
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	isOld bool // a query has shown a Bazel such as 4: its graph has no texts, and it has no regex for downloads
	// missing caches missingFromWrapper, by command.
	missing     map[string][]string
	hasAnswered bool // a query has ended, so isOld is known
}

// Bazel's exit statuses that gavel reacts to.
const (
	ExitCommandLine = 2 // the command line is wrong
	ExitNoTests     = 4 // all targets were built, but none is a test
)

// EventsFile returns the file into which Bazel writes the events of a build. Each build deletes it first.
func (b *Bazel) EventsFile() string { return filepath.Join(b.Dir, "events.json") }

// eventsFlags returns the flags that make Bazel write EventsFile. With path conversion, Bazel would upload each output that the
// events name.
func (b *Bazel) eventsFlags() []string {
	return []string{"--build_event_json_file=" + b.EventsFile(), "--nobuild_event_json_file_path_conversion"}
}

// ownFiles returns the flags that make Bazel write the files that gavel reads.
func (b *Bazel) ownFiles() []string {
	flags := b.eventsFlags()
	if b.Line.Command == "run" {
		flags = append(flags, "--script_path="+b.scriptFile())
	}
	return flags
}

// PassOn runs the command line unchanged with the user's terminal, and returns Bazel's exit status.
func (b *Bazel) PassOn(ctx context.Context) (status int, _ error) {
	args := slices.Clone(b.Line.Startup)
	if b.Line.Command != "" {
		args = append(args, b.Line.Command)
	}
	return call(ctx, b.Program, append(args, b.Line.Rest...), b.Stdin, b.Stdout, b.Stderr)
}

// Build runs the command line with the user's terminal, and returns Bazel's exit status. The command run only builds its
// program, and RunProgram starts it.
func (b *Bazel) Build(ctx context.Context) (status int, _ error) {
	return b.build(ctx, b.arguments(), b.Stdin, b.Stdout, b.Stderr)
}

// arguments returns the user's command line with gavel's flags. The flags in `more` override the user's.
func (b *Bazel) arguments(more ...string) []string {
	forced := slices.Concat(b.Forced, more, b.ownFiles())
	if b.Line.Command == "run" { // with other output groups, Bazel would start a program that an earlier build has left
		forced = append(forced, "--output_groups=+default,+"+resultcheck.RunfilesGroup)
	}
	return b.Line.arguments(b.Defaults, forced)
}

// exitLostFile is Bazel's exit status if the farm lacks a file that Bazel has not downloaded. The farm may have deleted the file, or
// another account or farm has built it. Bazel then forgets all such files, so a second try builds them again.
const exitLostFile = 39

func (b *Bazel) build(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (status int, err error) {
	for range 2 {
		if err := os.Remove(b.EventsFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		if status, err = call(ctx, b.Program, args, stdin, stdout, stderr); status != exitLostFile {
			break
		}
	}
	return status, err
}

// Events reads the events of the last build.
func (b *Bazel) Events() (*Events, error) {
	f, err := os.Open(b.EventsFile())
	if err != nil {
		return nil, fmt.Errorf("reading Bazel's events: %w", err)
	}
	defer f.Close()
	return ReadEvents(f)
}

// CopyEvents copies the events of the last build to the file that the user named with --build_event_json_file.
func (b *Bazel) CopyEvents(e *Events) error {
	name := e.usersFile("build_event_json_file", b.EventsFile(), e.Run.Workspace)
	if name == "" {
		return nil
	}
	return copyFile(b.EventsFile(), name, 0o666)
}

// usersFile returns the file that the user has named with an option, in a flag or an rc file, or "". Bazel itself writes only
// the last file named, which is gavel's own. A relative name starts at dir.
func (e *Events) usersFile(option, own, dir string) (name string) {
	for _, o := range e.given {
		value, found := strings.CutPrefix(resultcheck.FromBazel(o), "--"+option+"=")
		if value = strings.Trim(value, "'"); found && value != own {
			name = value
		}
	}
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

func copyFile(from, to string, mode fs.FileMode) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, mode)
}
