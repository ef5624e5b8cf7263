package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/machinefault"
	"gavel/internal/base/userinput"
	"gavel/verify/tlog"
)

// sumsName is the file in an export that lists the SHA-256 of every other file, in sha256sum format. The
// list is not signed, and serves only to detect lost files.
const sumsName = "SHA256SUMS"

// maxSumsBytes limits the size of the checksum list, which takes about a hundred bytes per file.
const maxSumsBytes = 256 << 20

func writeSums(dir string) error {
	paths, err := ListDir(dir)
	if err != nil {
		return fmt.Errorf("exporting: %w", err)
	}
	var out bytes.Buffer
	for _, path := range paths {
		raw, err := os.ReadFile(filepath.Join(dir, filepath.FromSlash(path)))
		if err != nil {
			return fmt.Errorf("exporting: %w", err)
		}
		fmt.Fprintf(&out, "%x  %s\n", sha256.Sum256(raw), path)
	}
	return write(dir, sumsName, out.Bytes())
}

func readSumsFile(dir string) ([]byte, error) {
	name := filepath.Join(dir, sumsName)
	info, err := os.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: %s is not a regular file", ErrUnusable, name)
	}
	return readFile(name, maxSumsBytes)
}

// readSums parses a checksum list in any common text encoding, and returns the digests by path.
func readSums(raw []byte) (map[string][32]byte, error) {
	list, err := userinput.Sums(raw)
	if err != nil {
		return nil, err
	}
	out := make(map[string][32]byte, len(list))
	for _, s := range list {
		out[s.Path] = s.Digest
	}
	return out, nil
}

// checkSums compares the files in a copy of the log with the copy's checksum list.
func (a *auditor) checkSums(ctx context.Context, all []string) error {
	if a.o.Sums == nil {
		return nil
	}
	raw, err := a.o.Sums()
	if errors.Is(err, fs.ErrNotExist) {
		a.report.warn("the copy has no %s, so the audit cannot tell whether files at the log's end were removed", sumsName)
		return nil
	}
	if err != nil {
		return err
	}
	a.known[sumsName] = true
	sums, err := readSums(raw)
	if err != nil {
		a.report.deviateOutsideLeaves(sumsName, "a list of the copy's files", err.Error())
		return nil
	}
	clean := a.report.noViolation() // after a violation, skip changed and missing files: other checks have reported them
	for _, path := range all {
		want, ok := sums[path]
		switch got, read := a.digests[path]; {
		case path == sumsName, strings.HasSuffix(path, "/"):
		case !ok:
			a.report.deviateOutsideLeaves(path, "no such file ("+sumsName+" does not list it)", "a file")
		case !clean:
		case !read:
			raw, err := a.src.Read(ctx, path, tlog.MaxFileBytes)
			if machinefault.Is(err) {
				return err
			} else if err != nil {
				a.report.deviateOutsideLeaves(path, "SHA-256 "+hexOf(want), err.Error())
			} else if got = sha256.Sum256(raw); got != want {
				a.report.deviateOutsideLeaves(path, "SHA-256 "+hexOf(want), hexOf(got))
			}
		case got != want:
			a.report.deviateOutsideLeaves(path, "SHA-256 "+hexOf(want), hexOf(got))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(sums)) {
		if _, found := slices.BinarySearch(all, path); !found && clean {
			a.report.deviateOutsideLeaves(path, "the file that "+sumsName+" lists", "no such file")
		}
	}
	return nil
}
