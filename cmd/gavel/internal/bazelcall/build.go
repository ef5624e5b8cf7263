package bazelcall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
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

	isOld bool // the query has shown a Bazel that keeps no remote files in its action cache, and has no regex for downloads
}

const eventsOption = "--build_event_json_file="

func (b *Bazel) eventsFile() string { return filepath.Join(b.Dir, "events.json") }

func (b *Bazel) arguments(more ...string) []string {
	// With path conversion, Bazel would upload each output that the events name.
	events := []string{eventsOption + b.eventsFile(), "--nobuild_event_json_file_path_conversion"}
	return b.Line.arguments(b.Defaults, slices.Concat(b.Forced, events, more))
}

// Build runs the command line with the user's terminal, and returns Bazel's exit status.
func (b *Bazel) Build(ctx context.Context) (status int, _ error) {
	return b.build(ctx, b.arguments(), b.Stdin, b.Stdout, b.Stderr)
}

// exitLostFile is Bazel's exit status if the farm lacks a file that Bazel has not downloaded. The farm may have deleted the file, or
// another account or farm has built it. Bazel then forgets all such files, so a second try builds them again.
const exitLostFile = 39

func (b *Bazel) build(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) (status int, err error) {
	for range 2 {
		if err := os.Remove(b.eventsFile()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		if status, err = b.call(ctx, args, stdin, stdout, stderr); status != exitLostFile {
			break
		}
	}
	return status, err
}

// Events reads the events of the last build.
func (b *Bazel) Events() (*Events, error) {
	f, err := os.Open(b.eventsFile())
	if err != nil {
		return nil, fmt.Errorf("reading Bazel's events: %w", err)
	}
	defer f.Close()
	return ReadEvents(f)
}

// CopyEvents copies the events of the last build to the file that the user named with --build_event_json_file, in a
// flag or an rc file. Bazel itself writes only the last file named, which is gavel's.
func (b *Bazel) CopyEvents(e *Events) error {
	name := ""
	for _, o := range e.given {
		if value, ok := strings.CutPrefix(o, eventsOption); ok && strings.Trim(value, "'") != b.eventsFile() {
			name = strings.Trim(value, "'")
		}
	}
	if name == "" {
		return nil
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(e.Run.Workspace, name)
	}
	events, err := os.ReadFile(b.eventsFile())
	if err != nil {
		return err
	}
	return os.WriteFile(name, events, 0o666)
}

// Again describes a repeated Bazel run, in which Bazel must get some outputs from the farm instead of using its local
// copies.
type Again struct {
	// Delete lists the outputs to delete before the run, as paths relative to the execution root.
	Delete []string
	// SkipCache makes the farm run the actions of the deleted outputs again, instead of answering from its cache.
	SkipCache bool
}

// Repeat deletes some outputs, and runs the command line again without a disk cache. It shows Bazel's output only if Bazel fails.
func (b *Bazel) Repeat(ctx context.Context, e *Events, again Again) (status int, _ error) {
	flags := []string{"--disk_cache=", "--bes_backend="} // a service for events has seen this build already
	if again.SkipCache {
		flags = append(flags, "--noremote_accept_cached")
	}
	var built []string // without the reports of tests
	downloaded := true
	for _, name := range again.Delete {
		existed, err := deleteOutput(e.Run.ExecRoot, name)
		if err != nil {
			return 0, err
		}
		if !strings.Contains(name, "/testlogs/") {
			built = append(built, name)
			downloaded = downloaded && existed
		}
	}
	if len(built) > 0 {
		flags = append(flags, b.downloadFlags(built, downloaded)...)
	}
	var said bytes.Buffer
	status, err := b.build(ctx, b.arguments(flags...), nil, &said, &said)
	if status != 0 && status != ExitNoTests {
		_, _ = b.Stderr.Write(said.Bytes()) // the exit status says enough without it
	}
	return status, err
}

// ExitNoTests is Bazel's exit status if all targets were built, but none is a test.
const ExitNoTests = 4

// maxRegexBytes keeps a flag below the system's limit for one argument.
const maxRegexBytes = 100_000

// downloadFlags returns the flags that make Bazel download the given outputs. Without the flags, Bazel would run
// nothing for these outputs, because it would trust its cached record that the farm has them.
func (b *Bazel) downloadFlags(outputs []string, downloaded bool) []string {
	var each []string
	for _, name := range outputs {
		each = append(each, regexp.QuoteMeta(name))
	}
	regex := "(" + strings.Join(each, "|") + ")(/.*)?"
	switch {
	case b.isOld && downloaded:
		return nil
	case b.isOld, len(regex) > maxRegexBytes:
		return []string{"--remote_download_outputs=all"}
	}
	return []string{"--experimental_remote_download_regex=" + regex} // Bazel 6 knows only this name
}

// deleteOutput deletes a file or a directory below bazel-out/. It first makes the directories writable, because Bazel
// makes them read-only.
func deleteOutput(execRoot, name string) (existed bool, _ error) {
	if !filepath.IsLocal(name) || !strings.HasPrefix(filepath.ToSlash(filepath.Clean(name)), "bazel-out/") {
		return false, fmt.Errorf("%q is no output of Bazel", name)
	}
	local := filepath.Join(execRoot, name)
	err := filepath.WalkDir(local, func(at string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Chmod(at, 0o755)
		}
		existed = true
		return nil
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return existed, os.RemoveAll(local)
}
