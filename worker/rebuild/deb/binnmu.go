package deb

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// binNMUForm matches the version suffix of a binary-only rebuild (binNMU), which the archive built again from an
// unchanged source.
var binNMUForm = lazyregexp.New(`\+b[0-9]+$`)

// changelogForm matches the changelog files of a package. The entry of a rebuild is in a
// file of its own, named after the architecture (dh_installchangelogs).
var changelogForm = lazyregexp.New(`^usr/share/doc/[^/]+/changelog[^/]*\.gz$`)

// entryFile is the name of the file, next to the source, that contains the changelog entry of a binary-only rebuild.
const entryFile = "binary-only-changelog"

// binNMU returns the suffix, such as +b1, of a version that the archive built again from an
// unchanged source. For other versions it returns "".
func (p *Package) binNMU() string {
	if suffix := binNMUForm.FindString(p.Version); !strings.HasSuffix(p.SourceVersion, suffix) {
		return suffix
	}
	return ""
}

// fetchEntry writes the changelog entry that the archive added when it built an unchanged
// source again. The build takes its version and time from this entry. Only the archive's
// binary package contains the entry, so it is read from there. Nothing else of that package
// is used.
func (a *Apt) fetchEntry(ctx context.Context, p *Package, dir string) error {
	a.progress(fmt.Sprintf("%s is the archive's rebuild of %s: fetching its changelog entry", p.Version, p.SourceVersion))
	published := filepath.Join(a.dir, "published")
	if err := a.FetchBinary(ctx, p, published); err != nil {
		return err
	}
	c := exec.CommandContext(ctx, "dpkg-deb", "--fsys-tarfile", filepath.Join(published, p.File))
	var failed bytes.Buffer
	c.Stderr = &limitedWriter{w: &failed, left: maxIndexBytes}
	content, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return fmt.Errorf("reading the archive's %s: %w", p.File, err)
	}
	entry, err := findEntry(content, p.Source+" ("+p.SourceVersion+p.binNMU()+") ")
	_, drained := io.Copy(io.Discard, content)
	if broken := errors.Join(drained, c.Wait()); broken != nil {
		return fmt.Errorf("reading the archive's %s: %w: %s", p.File, broken, lastLines(failed.String()))
	}
	if err != nil {
		return fmt.Errorf("%w: version %s is a binary-only rebuild of version %s, and its changelog entry is required but cannot be read (%w) from %s; choose a version without a suffix such as +b1, or another package built from source package %s",
			ErrPackage, p.Version, p.SourceVersion, err, p.File, p.Source)
	}
	return os.WriteFile(filepath.Join(dir, entryFile), entry, 0o644)
}

// findEntry finds the changelog entry that Debian added for a binary-only rebuild of a package. The argument `files` is
// the tar archive of the package's files. The entry must begin with the text in `head`.
func findEntry(files io.Reader, head string) ([]byte, error) {
	r := tar.NewReader(files)
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("entry not found")
		}
		if err != nil {
			return nil, err
		}
		if h.Typeflag != tar.TypeReg || !changelogForm.MatchString(path.Clean(h.Name)) {
			continue
		}
		text, err := gzip.NewReader(r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", h.Name, err)
		}
		if entry := firstEntry(text); bytes.HasPrefix(entry, []byte(head)) && strings.Contains(firstLine(entry), "binary-only=yes") {
			return entry, nil
		}
	}
}

// firstEntry returns the newest entry of a changelog (deb-changelog(5)) with the empty line
// after it. It returns nil if the entry does not end within maxEntryBytes.
func firstEntry(changelog io.Reader) []byte {
	var entry []byte
	lines := bufio.NewScanner(io.LimitReader(changelog, maxEntryBytes))
	for lines.Scan() {
		entry = append(append(entry, lines.Bytes()...), '\n')
		if bytes.HasPrefix(lines.Bytes(), []byte(" -- ")) {
			return append(entry, '\n')
		}
	}
	return nil
}

func firstLine(text []byte) string {
	line, _, _ := bytes.Cut(text, []byte{'\n'})
	return string(line)
}
