// Package compare compares a published file with the file that a job has built. It reports whether they have the same
// bytes, the same contents packed differently, or different contents. For different contents it names the files,
// functions or lines that differ, within the limits in limits.go.
//
// Only equal bytes count as equal; everything else is just an explanation. The package runs nothing that it reads.
package compare

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/atomicdir"
	"gavel/verify/attest"
	"gavel/verify/diff"
)

// Result says how a published file relates to the jobs' outputs.
type Result string

// The results, from the worst to the best.
const (
	NotBuilt     Result = "not built"
	Different    Result = "different"
	SameContents Result = "same contents"
	SameBytes    Result = "same bytes"
)

// Comparison is the result for one file.
type Comparison struct {
	Result Result `json:"result"`
	// Causes are sentences that explain the differences, the most severe first. Any text from the files is quoted.
	Causes []string `json:"causes,omitempty"`
}

// Compare compares two regular files. An error means that one of them cannot be read.
func Compare(ctx context.Context, published, built string) (Comparison, error) {
	theirs, err := sumOf(published)
	if err != nil {
		return Comparison{}, err
	}
	if ours, err := sumOf(built); err != nil {
		return Comparison{}, err
	} else if ours == theirs {
		return Comparison{Result: SameBytes}, nil
	}
	ourFiles, unread := contentsOf(ctx, built)
	if unread != nil {
		cause, err := explain(ctx, published, built)
		return Comparison{Different, []string{cause}}, err
	}
	theirFiles, unread := contentsOf(ctx, published)
	if unread != nil {
		return Comparison{Different, []string{"the published file cannot be unpacked: " + diff.Quote(unread.Error())}}, ctx.Err()
	}
	if causes, err := compareContents(ctx, theirFiles, ourFiles); err != nil || len(causes) > 0 {
		return Comparison{Different, causes}, err
	}
	return comparePacking(ctx, published, built, len(ourFiles.members))
}

func sumOf(name string) ([32]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return [32]byte{}, err
	}
	defer f.Close()
	return attest.DigestOf(f)
}

// listings are the names of index files in packages, such as a wheel's RECORD. They are derived from the other files,
// so they differ whenever another file does.
var listings = []string{"RECORD", "SOURCES.txt", "MANIFEST.MF", "md5sums"}

// compareContents returns a sentence for each kind of difference between the files of two archives, and for each changed file.
func compareContents(ctx context.Context, theirs, ours *contents) (causes []string, _ error) {
	var added, lacking, changed, derived []string
	for _, name := range slices.Sorted(maps.Keys(theirs.members)) {
		switch our, has := ours.members[name]; {
		case !has:
			added = append(added, name)
		case our == theirs.members[name]:
		case slices.Contains(listings, path.Base(name)):
			derived = append(derived, name)
		default:
			changed = append(changed, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ours.members)) {
		if _, has := theirs.members[name]; !has {
			lacking = append(lacking, name)
		}
	}
	if len(added) > 0 {
		causes = append(causes, "only the published archive has "+quoteAll(added))
	}
	causes = append(causes, compareFaults(theirs, ours)...)
	changed = append(changed, derived...)
	explained, err := explainMembers(ctx, theirs, ours, changed[:min(len(changed), maxExplained)])
	if err != nil {
		return nil, err
	}
	causes = append(causes, explained...)
	if len(changed) > maxExplained {
		causes = append(causes, "these files differ too: "+quoteAll(changed[maxExplained:]))
	}
	if len(lacking) > 0 {
		causes = append(causes, "the published archive lacks "+quoteAll(lacking))
	}
	return causes, nil
}

// compareFaults returns a sentence for each fault that only one of two archives has. A fault that both share, such as a
// hard link, is reported only if the published archive is ambiguous.
func compareFaults(theirs, ours *contents) (causes []string) {
	added := theirs.faults
	if !theirs.ambiguous {
		added = onlyIn(theirs.faults, ours.faults)
	}
	for _, fault := range added {
		causes = append(causes, "in the published archive, "+fault)
	}
	for _, fault := range onlyIn(ours.faults, theirs.faults) {
		causes = append(causes, "in the built archive, "+fault)
	}
	return causes
}

// explainMembers returns a sentence for each of some changed members.
func explainMembers(ctx context.Context, theirs, ours *contents, names []string) (causes []string, _ error) {
	dir, err := atomicdir.Scratch("gavel-contents")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if err := errors.Join(theirs.copyOut(ctx, names, dir), ours.copyOut(ctx, names, dir)); err != nil {
		return nil, err
	}
	for _, name := range names {
		cause, err := explainMember(ctx, theirs.members[name], ours.members[name], dir)
		if err != nil {
			return nil, err
		}
		causes = append(causes, diff.QuoteWhole(name)+": "+cause)
	}
	return causes, nil
}

func explainMember(ctx context.Context, theirs, ours member, dir string) (string, error) {
	if theirs.sum == ours.sum || !theirs.isFile || !ours.isFile {
		return fmt.Sprintf("it was published as %s, and built as %s", theirs.kind, ours.kind), nil
	}
	cause, err := explain(ctx, copyPath(dir, theirs.sum), copyPath(dir, ours.sum))
	if errors.Is(err, fs.ErrNotExist) { // it was too large for a copy
		return fmt.Sprintf("its bytes differ: %d were published, and %d built", theirs.sizeBytes, ours.sizeBytes), nil
	}
	return cause, err
}

// quoteAll quotes and joins file names. It never shortens the list, because a planted file may be the last of many.
func quoteAll(names []string) string {
	var shown []string
	for _, name := range names {
		shown = append(shown, diff.QuoteWhole(name))
	}
	return strings.Join(shown, ", ")
}

// quoteSome quotes and joins the first maxNamed names of functions or settings, and appends the number of the remaining
// ones.
func quoteSome(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxNamed)] {
		shown = append(shown, diff.Quote(name))
	}
	if more := len(names) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}

// comparePacking explains why two archives with the same files have different bytes. The result is Different, not
// SameContents, if data is hidden between the files.
func comparePacking(ctx context.Context, published, built string, files int) (Comparison, error) {
	report, err := diffOf(ctx, published, built)
	if err != nil {
		return Comparison{}, err
	}
	var causes []string
	for _, leaf := range report.Leaves() {
		switch f := leaf.Finding; {
		case f == nil || f.Cause == diff.Unknown || f.Cause == diff.Content || f.Cause == diff.Toolchain: // such as the entry of a directory, or the form of a header
		case f.Cause == diff.Forged:
			return Comparison{Different, []string{"the files in it are the same, but " + f.String()}}, nil
		case !slices.Contains(causes, string(f.Cause)):
			causes = append(causes, string(f.Cause))
		}
	}
	cause := fmt.Sprintf("its %d files have the same bytes, and are packed otherwise", files)
	if files == 1 {
		cause = "its file has the same bytes, and is packed otherwise"
	}
	if len(causes) > 0 {
		cause += " (" + strings.Join(causes, ", ") + ")"
	}
	return Comparison{SameContents, []string{cause}}, nil
}

// diffOf compares two files as gavel diff does.
func diffOf(ctx context.Context, published, built string) (*diff.Report, error) {
	var blobs []diff.Blob
	for _, name := range []string{published, built} {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		blobs = append(blobs, io.NewSectionReader(f, 0, info.Size()))
	}
	d, err := diff.Files(ctx, "the file", "the file", blobs[0], blobs[1], diff.Options{})
	if d == nil {
		return &diff.Report{}, err
	}
	return &diff.Report{Differences: []*diff.Difference{d}}, err
}

// explain says in one sentence how two files differ.
func explain(ctx context.Context, published, built string) (string, error) {
	theirs, err := readSmall(published)
	if err != nil {
		return "", err
	}
	ours, err := readSmall(built)
	if err != nil {
		return "", err
	}
	causes := explainText(theirs, ours)
	if len(causes) == 0 {
		causes = explainProgram(theirs, ours)
	}
	if len(causes) > 0 {
		return strings.Join(causes, "; "), nil
	}
	report, err := diffOf(ctx, published, built)
	if err != nil {
		return "", err
	}
	return strings.TrimPrefix(strings.TrimPrefix(report.Sentence(), "the file → "), "the file: ") + " (published / built)", nil
}

// readSmall returns the content of a file, or nil if that is too large to be explained in memory.
func readSmall(name string) ([]byte, error) {
	if info, err := os.Stat(name); err != nil || info.Size() > maxFileBytes {
		return nil, err
	}
	return os.ReadFile(name)
}
