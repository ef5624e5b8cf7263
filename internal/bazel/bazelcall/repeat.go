package bazelcall

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/internal/bazel/resultcheck"
)

// Again describes a repair, in which Bazel must get some outputs from the farm instead of using its local copies.
type Again struct {
	// Delete lists the outputs to delete before the run, as paths relative to the execution root.
	Delete []string
	// SkipCache makes the farm run the actions of the deleted outputs again, instead of answering from its cache.
	SkipCache bool
}

// Repeated is the outcome of a repair.
type Repeated struct {
	// Status is 0, or the exit status of the call of Bazel that has failed.
	Status int
	// Readers are the tests that ran again although their reports were not deleted, because an input has changed.
	Readers []string
}

// Repeat deletes some outputs, and lets Bazel make them again without a disk cache. Of the tests, it runs only those whose reports
// it has deleted, and those whose inputs have changed. It shows Bazel's output only if Bazel fails.
func (b *Bazel) Repeat(ctx context.Context, made *Made, again Again) (r Repeated, err error) {
	var files, reports []string
	before := map[string]string{}
	for _, name := range again.Delete {
		if made.graph.IsReport(name) {
			reports = append(reports, name)
		} else {
			files = append(files, name)
			before[name] = resultcheck.Fingerprint(made.Run.ExecRoot, name)
		}
	}
	// Without its check of output files, Bazel's server would not notice the deletion.
	flags := []string{"--disk_cache=", "--experimental_check_output_files"}
	if again.SkipCache {
		flags = append(flags, "--noremote_accept_cached")
	}
	downloaded, err := deleteOutputs(made.Run.ExecRoot, files)
	if err != nil {
		return r, err
	}
	if len(files) > 0 {
		flags = append(flags, b.downloadFlags(files, downloaded)...)
		if r.Status, err = b.buildAgain(ctx, made, flags); err != nil || r.Status != 0 {
			return r, err
		}
	}
	changed := slices.DeleteFunc(files, func(name string) bool {
		now := resultcheck.Fingerprint(made.Run.ExecRoot, name)
		return now != "" && (before[name] == now || before[name] == "") // a file that only a test needs is still missing
	})
	tests := made.graph.TestsWith(&made.Run, slices.Concat(reports, changed))
	if len(tests) == 0 {
		return r, nil
	}
	if _, err := deleteOutputs(made.Run.ExecRoot, reports); err != nil {
		return r, err
	}
	deleted := made.graph.TestsWith(&made.Run, reports)
	r.Readers = slices.DeleteFunc(slices.Clone(tests), func(label string) bool {
		_, found := slices.BinarySearch(deleted, label)
		return found
	})
	// A merged report of only these tests would replace that of all tests.
	r.Status, err = b.callFor(ctx, made.Events, b.Line.Command, tests, append(flags, "--combined_report=none"))
	return r, err
}

// buildAgain builds the run's targets without running a test, and updates the digests of their outputs.
func (b *Bazel) buildAgain(ctx context.Context, made *Made, flags []string) (status int, err error) {
	if b.Line.runsTests() {
		status, err = b.callFor(ctx, made.Events, "build", made.Targets, flags)
	} else {
		status, err = b.buildQuietly(ctx, b.arguments(slices.Concat(b.overrides(made.Events), flags)...))
	}
	if err != nil || status != 0 {
		return status, err
	}
	events, err := b.Events()
	if err != nil {
		return 0, err
	}
	made.Run.Outputs = slices.Concat(events.Run.Outputs, made.hidden)
	return 0, nil
}

// callFor runs a command of Bazel for some targets, with the options of the build.
func (b *Bazel) callFor(ctx context.Context, e *Events, command string, targets, flags []string) (status int, _ error) {
	args, err := b.likeTheBuild(e, command)
	if err != nil {
		return 0, err
	}
	list := filepath.Join(b.Dir, "targets")
	if err := os.WriteFile(list, []byte(strings.Join(targets, "\n")+"\n"), 0o600); err != nil {
		return 0, err
	}
	return b.buildQuietly(ctx, slices.Concat(args, b.ownFiles(), flags, []string{"--target_pattern_file=" + list}))
}

func (b *Bazel) buildQuietly(ctx context.Context, args []string) (status int, _ error) {
	var said bytes.Buffer
	status, err := b.build(ctx, args, nil, &said, &said)
	if status != 0 {
		_, _ = b.Stderr.Write(said.Bytes()) // the exit status says enough without it
	}
	return status, err
}

// deleteOutputs deletes some outputs, and reports whether all of them were on disk.
func deleteOutputs(execRoot string, names []string) (allExisted bool, _ error) {
	allExisted = true
	for _, name := range names {
		existed, err := deleteOutput(execRoot, name)
		if err != nil {
			return false, err
		}
		allExisted = allExisted && existed
	}
	return allExisted, nil
}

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
