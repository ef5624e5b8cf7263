package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"runtime"
	"strings"

	"gavel/internal/ociimage"
	"gavel/sandbox"
	"gavel/sandbox/rootfs"
)

// Forms lists the ways in which a user can name an image, with their meanings.
const Forms = `  docker-archive:FILE     an archive of docker save, also compressed with gzip, bzip2, xz or zstd
  oci:PATH[@sha256:...]   an OCI layout, directory or archive
  dir:PATH                a directory that is a root file system
  debootstrap:SUITE[?include=a,b&variant=minbase|buildd&mirror=URL]
                          a fresh Debian or Ubuntu
  docker://HOST/NAME:TAG  an image in a registry
A path or a registry's NAME:TAG alone is recognised if possible`

// Options control how sources are opened.
type Options struct {
	// TempDir is an existing directory for temporary files. It needs room for the
	// uncompressed image. If it is empty, the system's directory is used.
	TempDir string
	// Progress, if set, is called with a sentence about each slow step, and about files of
	// a directory that are left out.
	Progress func(string)
	// Arch is the processor that the image must be for, as Go names it. If it is empty, this machine's is used.
	Arch string
	// Select, if set, is called before a directory that the source names is packed. Its map has the paths to leave out, with
	// "", and the paths to replace, with a local directory. done is called after the packing.
	Select func(ctx context.Context, dir string) (instead map[string]string, done func(), err error)
}

// Source is an image that was opened, with its files.
type Source struct {
	// Image has uncompressed layers. Until Close, each can be opened any number of times,
	// also at the same time.
	Image sandbox.Image
	// Manifests are the manifests and indexes of the source that lead to the image.
	Manifests [][]byte

	temp  string // directory for the temporary files of this source
	close []func() error
}

// Size returns the size of all layers together, uncompressed, in bytes.
func (s *Source) Size() int64 {
	var total int64
	for _, l := range s.Image.Layers {
		total += l.Size
	}
	return total
}

// Close removes the temporary files.
func (s *Source) Close() error {
	var failed []error
	for _, c := range s.close {
		failed = append(failed, c())
	}
	s.close = nil
	return errors.Join(append(failed, rootfs.Remove(s.temp))...)
}

// Open opens the image that source names in one of Forms, and reads enough to know its
// layers. The image is for Linux on opts.Arch.
func Open(ctx context.Context, source string, opts Options) (*Source, error) {
	open, err := opener(source)
	if err != nil {
		return nil, err
	}
	return openWith(ctx, source, opts, open)
}

func openWith(ctx context.Context, source string, opts Options, open func(context.Context, *reader) error) (*Source, error) {
	temp, err := os.MkdirTemp(opts.TempDir, "gavel-image-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory for the image's temporary files: %w", err)
	}
	s := &Source{temp: temp}
	r := &reader{source: s, progress: opts.Progress, left: sandbox.MaxImageBytes, wanted: opts.Arch, selectFiles: opts.Select}
	if r.progress == nil {
		r.progress = func(string) {}
	}
	err = open(ctx, r)
	if err == nil {
		err = s.Image.Validate(r.arch())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("reading image %s: %w", source, err), s.Close())
	}
	s.Manifests = r.manifests()
	return s, nil
}

// add adds a layer to the image, if the image stays within its size limit.
func (r *reader) add(l sandbox.Layer) error {
	if l.Size > r.left {
		return refuse("the image's layers total more than %d bytes; remove files that no build needs", int64(sandbox.MaxImageBytes))
	}
	r.left -= l.Size
	r.source.Image.Layers = append(r.source.Image.Layers, l)
	return nil
}

// reader is a source that is being opened.
type reader struct {
	source   *Source
	progress func(string)
	left     int64 // how many bytes further layers may have

	transport  http.RoundTripper // to registries; nil is the usual one
	noted      [][]byte          // manifests and indexes that were read
	notedBytes int
	wanted     string // Options.Arch

	selectFiles func(ctx context.Context, dir string) (map[string]string, func(), error) // Options.Select
}

func (r *reader) arch() string { return cmp.Or(r.wanted, runtime.GOARCH) }

// opener returns the function that opens source. If source has no explicit form, opener
// looks at the file.
func opener(source string) (func(context.Context, *reader) error, error) {
	if source == "" {
		return nil, unknown(source, "it is empty")
	}
	for _, form := range []struct {
		prefix string
		open   func(ctx context.Context, r *reader, rest string) error
	}{
		{"docker-archive:", openDockerArchive},
		{"oci:", openOCI},
		{"dir:", openDir},
		{"debootstrap:", openDebootstrap},
		{"docker://", openRegistry},
	} {
		if rest, ok := strings.CutPrefix(source, form.prefix); ok {
			if rest == "" {
				return nil, unknown(source, "nothing follows the "+form.prefix)
			}
			return func(ctx context.Context, r *reader) error { return form.open(ctx, r, rest) }, nil
		}
	}
	info, err := os.Stat(source)
	switch {
	case err == nil && info.IsDir():
		return openerOfDirectory(source)
	case err == nil && info.Mode().IsRegular():
		return func(ctx context.Context, r *reader) error { return openArchive(ctx, r, source) }, nil
	case err == nil:
		return nil, unknown(source, "it is neither a file nor a directory")
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrInvalid):
		return nil, fmt.Errorf("reading image %s: %w", source, err)
	case looksLikePath(source):
		return nil, unknown(source, "there is no such file")
	case !isReference(source):
		return nil, unknown(source, "there is no such file; if it is an image in a registry, write docker:// in front of it")
	}
	return func(ctx context.Context, r *reader) error { return openRegistry(ctx, r, source) }, nil
}

func unknown(source, why string) error {
	return refuse("%q is not an image: %s; write one of\n%s", source, why, Forms)
}

func looksLikePath(source string) bool {
	for _, prefix := range []string{"/", "./", "../", "~"} {
		if strings.HasPrefix(source, prefix) {
			return true
		}
	}
	for _, suffix := range []string{".tar", ".tar.gz", ".tgz", ".tar.zst", ".tar.xz", ".txz", ".tar.bz2", ".tbz2", ".tbz"} {
		if strings.HasSuffix(source, suffix) {
			return true
		}
	}
	return false
}

// openerOfDirectory finds out whether a directory is a layout or a root file system. It
// refuses others, so that a typing error does not turn a home directory into an image.
func openerOfDirectory(dir string) (func(context.Context, *reader) error, error) {
	has := func(name string) bool {
		_, err := os.Lstat(dir + "/" + name)
		return err == nil
	}
	switch {
	case has(ociIndex):
		return func(ctx context.Context, r *reader) error { return openOCI(ctx, r, dir) }, nil
	case has("bin") && (has("etc") || has("usr") || has("lib")):
		return func(ctx context.Context, r *reader) error { return openDir(ctx, r, dir) }, nil
	}
	return nil, unknown(dir, "the directory is neither an OCI layout nor a root file system; write dir: in front of it to use it anyway")
}

func refuse(format string, args ...any) error { return ociimage.Refuse(format, args...) }
