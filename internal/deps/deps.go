package deps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/action"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/packagelocks"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/golang"
	"gavel/internal/display/words"
	"gavel/verify/attest"
)

// Root is the directory in which a build finds all downloaded packages.
const Root = packagelocks.Root

// None is the value of --lock that selects no lock file.
const None = packagelocks.None

// Observer receives messages and progress while packages are downloaded. Both functions may be nil.
type Observer struct {
	Say    func(format string, args ...any)
	Moving func(fetch.Progress)
}

func (o *Observer) say(format string, args ...any) {
	if o.Say != nil {
		o.Say(format, args...)
	}
}

// Set holds the packages and support files that were fetched for a build's lock files.
type Set struct {
	// Env lists the environment variables that point the build's tools at the packages, sorted by name.
	Env []attest.EnvVar
	// Packages lists the packages in the set, sorted by package URL.
	Packages []attest.Dependency

	entries []tree.Entry
	open    map[cas.Digest]func() (io.ReadCloser, error)
	web     *fetch.Client
	env     map[string]string
	git     fetch.Repositories
}

// CacheDir returns the directory in which downloaded packages are cached between builds.
func CacheDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, "gavel", "packages"), nil
}

// Check validates the lock file names that the user gave, and returns them as clean paths relative to dir. It returns
// an error for a name that is not a supported lock file.
func Check(dir string, given []string) ([]string, error) {
	var out []string
	for _, name := range given {
		local := name
		if filepath.IsAbs(name) {
			if rel, err := filepath.Rel(absolute(dir), name); err == nil {
				local = rel
			}
		}
		clean := path.Clean(filepath.ToSlash(local))
		if name == "" || !filepath.IsLocal(clean) {
			return nil, refusal.Malformed("--lock %q: want the path of a lock file, relative to DIR", name)
		}
		info, err := os.Stat(filepath.Join(dir, clean))
		if err != nil {
			return nil, refusal.Malformed("--lock %s: the directory %s has no such file", name, dir)
		}
		if info.IsDir() {
			if in := packagelocks.LocksIn(onDisk(dir), clean); len(in) > 0 {
				out = append(out, in...)
				continue
			}
		}
		if packagelocks.FamilyOf(clean) == "" {
			return nil, refusal.Malformed("--lock %s: gavel cannot read this kind of lock file. The supported kinds are %s", name, Known())
		}
		if !slices.Contains(out, clean) {
			out = append(out, clean)
		}
	}
	return out, nil
}

func absolute(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		return abs
	}
	return dir
}

// Bring reads lock files and downloads the packages that they list. locks are paths in dir, as returned by Check. It
// also downloads the Go release that toolchain names, unless toolchain is "". Its errors are refusals (see package
// refusal), which mean that nothing was submitted.
func Bring(ctx context.Context, web *fetch.Client, dir string, locks []string, toolchain string, o Observer) (*Set, error) {
	s := &Set{open: map[cas.Digest]func() (io.ReadCloser, error){}, web: web, env: map[string]string{}}
	if err := s.bring(ctx, dir, locks, toolchain, o); err != nil {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, refusal.Unsubmitted(err)
	}
	for _, name := range slices.Sorted(maps.Keys(s.env)) {
		if !packagelocks.MaySet(name, "", s.env[name], false) {
			return nil, fmt.Errorf("gavel has a bug: no check would accept its variable %s=%s", name, s.env[name])
		}
		s.Env = append(s.Env, attest.EnvVar{Name: name, Value: s.env[name]})
	}
	slices.SortFunc(s.Packages, attest.CompareDependencies)
	s.Packages = slices.CompactFunc(s.Packages, func(a, b attest.Dependency) bool { return attest.CompareDependencies(a, b) == 0 })
	slices.SortFunc(s.entries, func(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) })
	s.entries = slices.CompactFunc(s.entries, func(a, b tree.Entry) bool { return a.Path == b.Path && a.Digest == b.Digest }) // packages share commits
	return s, nil
}

// Toolchain returns the Go release that GOTOOLCHAIN names in a build's environment, or "".
func Toolchain(env []attest.EnvVar) string {
	for _, v := range env {
		if v.Name == "GOTOOLCHAIN" && golang.IsRelease(v.Value) {
			return v.Value
		}
	}
	return ""
}

func (s *Set) bring(ctx context.Context, dir string, locks []string, toolchain string, o Observer) error {
	for _, family := range slices.Sorted(maps.Keys(readers)) {
		mine := slices.DeleteFunc(slices.Clone(locks), func(lock string) bool { return packagelocks.FamilyOf(lock) != family })
		if len(mine) == 0 {
			continue
		}
		wanted, err := readers[family](ctx, s.web, dir, mine, path.Join(Root, family))
		if err == nil {
			err = s.addWanted(ctx, family, wanted, o)
		}
		if err != nil {
			return err
		}
	}
	if toolchain != "" {
		wanted, err := golang.ToolchainFor(ctx, s.web.Arch(), toolchain, path.Join(Root, "go"))
		if err == nil {
			err = s.addWanted(ctx, "go", wanted, o)
		}
		if err != nil {
			return err
		}
	}
	return s.addWanted(ctx, "git", s.git.Wanted(path.Join(Root, "git")), o)
}

// addWanted downloads the files that the lock files of one tool family need, and adds them to the set.
func (s *Set) addWanted(ctx context.Context, family string, wanted *fetch.Wanted, o Observer) error {
	for _, note := range wanted.Notes {
		o.say("%s", note)
	}
	files, err := dedupeFiles(wanted.Files)
	if err != nil {
		return err
	}
	got, err := s.web.Fetch(ctx, files, o.Moving)
	if err != nil {
		return err
	}
	if len(got) < len(files) {
		o.say("%s", omittedNotice(files, got))
	}
	commits, err := s.git.Add(ctx, s.web, wanted.Commits)
	if err != nil {
		return err
	}
	written := map[string][]byte{}
	maps.Copy(written, wanted.Written)
	if wanted.Index != nil {
		more, err := wanted.Index(got)
		if err != nil {
			return err
		}
		maps.Copy(written, more)
	}
	if got = append(got, commits...); len(got)+len(written) == 0 {
		return nil // the project has everything itself
	}
	maps.Copy(s.env, wanted.Env)
	for p, content := range written {
		s.add(family, p, cas.Of(content), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil })
	}
	s.addFetched(family, got, o)
	return nil
}

// omittedNotice returns a message that names the optional files that Fetch did not return. got must be in the same order as
// files.
func omittedNotice(files []*fetch.File, got []fetch.Got) string {
	var labels []string
	for _, f := range files {
		if len(got) > 0 && got[0].File == f {
			got = got[1:]
		} else {
			labels = append(labels, f.Label)
		}
	}
	return fmt.Sprintf("the build does not get %s, because the download failed. The project's own packages compile without it", words.Paths(labels))
}

// dedupeFiles removes duplicates of files that several lock files list. It returns an error if two files with different
// hashes would have the same path in the build.
func dedupeFiles(files []*fetch.File) ([]*fetch.File, error) {
	var out []*fetch.File
	seen := map[string]*fetch.File{}
	for _, f := range files {
		switch was := seen[f.Place]; {
		case was == nil:
			seen[f.Place] = f
			out = append(out, f)
		case !slices.ContainsFunc(f.Sums, func(s fetch.Sum) bool { return slices.Contains(was.Sums, s) }):
			return nil, fmt.Errorf("%s and %s have different hashes for %s", was.Lock, f.Lock, f.Label)
		default:
			was.Optional = was.Optional && f.Optional
		}
	}
	return out, nil
}

// addFetched adds fetched files to the set, and reports the number and size of their packages to o.
func (s *Set) addFetched(family string, got []fetch.Got, o Observer) {
	var packages, fresh int
	var size int64
	var locks []string
	for _, g := range got {
		s.add(family, g.Place, g.Digest, func() (io.ReadCloser, error) { return os.Open(g.Path) })
		if !slices.Contains(locks, g.Lock) {
			locks = append(locks, g.Lock)
		}
		if g.Package == "" {
			continue
		}
		packages++
		size += g.Digest.Size
		if g.Fresh {
			fresh++
		}
		s.Packages = append(s.Packages, attest.Dependency{URL: g.Package, Digest: attest.Digest{SHA256: g.Digest.Sum(), SizeBytes: g.Digest.Size}})
	}
	how := ""
	if fresh > 0 {
		how = fmt.Sprintf("; %d downloaded now", fresh)
	}
	if packages == 0 {
		return
	}
	o.say("%s: %s, %s%s", words.Paths(locks), words.Count(packages, "package"), words.Size(size), how)
}

func (s *Set) add(family, p string, d cas.Digest, open func() (io.ReadCloser, error)) {
	s.entries = append(s.entries, tree.Entry{Path: path.Join(family, p), Type: tree.File, Digest: d})
	s.open[d] = open
}

// Entries lists the files, sorted by their paths below Root.
func (s *Set) Entries() []tree.Entry { return s.entries }

// Empty reports whether the set has no files.
func (s *Set) Empty() bool { return len(s.entries) == 0 }

// Apply changes an action so that its tools find the packages. given are the environment variables that the user set,
// and they override the set's variables. The list variables NODE_OPTIONS and PYTHONPATH are an exception: they get both
// values.
func (s *Set) Apply(a *action.Action, given []attest.EnvVar) {
	for _, v := range s.Env {
		same := func(other attest.EnvVar) bool { return other.Name == v.Name }
		separator, list := packagelocks.Separators[v.Name]
		if at := slices.IndexFunc(a.Env, same); list && at >= 0 {
			a.Env[at].Value += separator + v.Value
		} else if !slices.ContainsFunc(given, same) {
			a.Env = append(slices.DeleteFunc(a.Env, same), v)
		}
	}
	slices.SortFunc(a.Env, func(a, b attest.EnvVar) int { return strings.Compare(a.Name, b.Name) })
	if slices.ContainsFunc(s.entries, func(e tree.Entry) bool { return strings.HasPrefix(e.Path, packagelocks.ProjectDir+"/") }) {
		a.Argv = action.WithProjectFiles(a.Argv)
	}
}

// Upload uploads the files of the set that the farm does not have yet, and returns the digest of their directory.
// report is never called concurrently.
func (s *Set) Upload(ctx context.Context, to cas.Uploader, report func(tree.Progress)) (root cas.Digest, totals tree.Totals, err error) {
	root, lists, err := tree.Directories(s.entries)
	if err != nil {
		return root, totals, fmt.Errorf("the packages cannot be arranged as inputs: %w", err)
	}
	blobs := map[cas.Digest]cas.Blob{}
	for d, raw := range lists {
		blobs[d] = cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }}
	}
	for d, open := range s.open {
		blobs[d] = cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) {
			f, err := open()
			if err != nil {
				return nil, err
			}
			return &verifyingReader{cas.Verify(d, f), f}, nil
		}}
	}
	missing, err := to.Missing(ctx, slices.Collect(maps.Keys(blobs)))
	if err != nil {
		return root, totals, fmt.Errorf("uploading packages: %w", err)
	}
	for _, e := range s.entries {
		totals.Entries++
		totals.Bytes += e.Digest.Size
	}
	p := tree.Progress{Files: len(s.entries), HashedFiles: len(s.entries), Bytes: totals.Bytes, HashedBytes: totals.Bytes, Blobs: len(missing)}
	send := make([]cas.Blob, len(missing))
	for i, d := range missing {
		send[i] = blobs[d]
		p.BlobBytes += d.Size
	}
	report(p)
	err = to.Upload(ctx, send, func(d cas.Digest) {
		p.MovedBlobs++
		p.MovedBlobBytes += d.Size
		report(p)
	})
	if err != nil {
		return root, totals, s.handleUploadError(err)
	}
	return root, totals, nil
}

// verifyingReader reads a cached file, and fails if the content does not match the file's digest.
type verifyingReader struct {
	io.Reader
	io.Closer
}

// handleUploadError returns the error to report for a failed upload. After a digest mismatch it also removes the damaged files
// from the cache, so that the next call downloads them again.
func (s *Set) handleUploadError(err error) error {
	if !errors.Is(err, cas.ErrDigestMismatch) {
		return fmt.Errorf("uploading packages: %w", err)
	}
	for d := range s.open {
		s.web.Recheck(d)
	}
	return refusal.Unsubmitted(errors.New("a file in gavel's package cache was damaged and has been removed: submit again to download it"))
}
