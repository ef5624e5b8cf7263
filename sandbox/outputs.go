//go:build linux

package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/internal/base/symlinks"
	"gavel/sandbox/limithit"
)

// CollectOutputs copies the declared outputs of s from `work` to s.OutputDir. `work` is the open WorkRoot
// directory, as the command left it. The command must have ended. Symlinks are not followed. An output is
// refused, and counts as not made, in three cases: its path contains a symlink; it is a device, fifo, socket
// or a symlink that leaves the tree; or the outputs exceed Limits.DiskBytes (a sparse file counts with its
// full size). Copied files have mode 0755 if their owner could execute them, and otherwise 0644. Hard links
// become copies.
//
// missing lists the outputs that were not made, in Spec order. detail says why an existing output
// was refused. err reports a problem with s.OutputDir or work, or is ctx's error. After an error,
// the caller removes the partial copy.
func CollectOutputs(ctx context.Context, work *os.File, s Spec) (missing []string, detail string, err error) {
	var res Result
	s.InlineBytes = 0
	err = res.collect(ctx, work, s)
	return res.Missing, res.Detail, err
}

// HasOutputs reports whether outputs are collected for a command with this result.
func (res *Result) HasOutputs(s Spec) bool {
	return res.Status == Exited || res.Status == Signaled || res.Status == Timeout && s.Grace > 0
}

// Collect copies the outputs of a command, like CollectOutputs, and
// records the missing outputs in res. It does nothing if HasOutputs is false. An error is either
// ctx's error or wraps ErrUnavailable.
func (res *Result) Collect(ctx context.Context, work *os.File, s Spec) error {
	if !res.HasOutputs(s) {
		return nil
	}
	before := res.Detail
	res.Detail = ""
	err := res.collect(ctx, work, s)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	failed := slices.ContainsFunc(res.Missing, s.required)
	if s.Optional {
		failed = res.Detail != "" // Detail lists only outputs that were refused
	}
	if before != "" && res.Detail != "" {
		before += "; "
	}
	res.Detail = before + res.Detail
	if failed && !s.Test && res.Status == Exited && res.ExitCode == 0 {
		res.Status = MissingOutput
	}
	return nil
}

func (res *Result) collect(ctx context.Context, work *os.File, s Spec) error {
	c := collector{ctx: ctx, spec: s, root: s.OutputDir, bytesLeft: s.Limits.WithDefaults().DiskBytes, entriesLeft: maxOutputEntries}
	if res.Status != Timeout && !nested(s.Outputs) {
		c.inlineLeft = s.InlineBytes
	}
	base := int(work.Fd())
	defer runtime.KeepAlive(work)
	if s.outputBase() != "" {
		fd, err := openEnterable(base, s.WorkDir)
		if err != nil {
			res.Missing = slices.Clone(s.Outputs)
			if !s.Optional || !errors.Is(err, unix.ENOENT) {
				res.Detail = fmt.Sprintf("working directory %q is gone", s.WorkDir)
			}
			return nil
		}
		defer unix.Close(fd)
		base = fd
	}
	c.links = linksBelow(base)
	// Sort shorter paths first, so that a directory comes before the outputs inside it.
	// Those outputs are then copied with the directory, or separately if the directory
	// was refused.
	order := slices.Clone(s.Outputs)
	slices.SortFunc(order, func(a, b string) int { return cmp.Compare(outputSortKey(a), outputSortKey(b)) })
	const made, untouched, refused = 1, 2, 3
	became := make(map[string]int, len(order))
	for _, out := range order {
		c.left = LeftOut{Output: out}
		switch err := c.collect(base, out); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			became[out] = made
			if c.left.Files > 0 {
				res.LeftOut = append(res.LeftOut, c.left)
			}
		case errors.Is(err, errUntouched):
			became[out] = untouched
		case errors.As(err, new(refusal)):
			became[out] = refused
			c.refuse(err)
		case !errors.Is(err, unix.ENOENT):
			return fmt.Errorf("collecting output %q: %w", out, err)
		}
	}
	res.Inline = c.inline
	details := c.refused
	if c.refusals > maxNamed {
		details = append(details, fmt.Sprintf("%d more outputs were refused", c.refusals-maxNamed))
	}
	var absent []string
	for _, out := range s.Outputs {
		if became[out] != made {
			res.Missing = append(res.Missing, out)
		}
		if became[out] == 0 && s.required(out) {
			absent = append(absent, out)
		}
		if became[out] == untouched {
			res.Untouched = append(res.Untouched, out)
		}
	}
	if len(absent) > 0 && !s.Optional && res.Status == Exited && res.ExitCode == 0 { // if the command failed, its log says more
		details = append(details, c.nameMissing(base, absent)...)
	}
	res.Detail = strings.Join(details, "; ")
	return nil
}

// required reports whether an output is mandatory, which means that it is not in Reports.
func (s Spec) required(out string) bool { return !slices.Contains(s.Reports, out) }

// outputBase returns the base directory of Outputs, relative to WorkRoot.
func (s Spec) outputBase() string {
	if s.OutputsAtRoot {
		return ""
	}
	return s.WorkDir
}

// outputSortKey returns the length of an output's path, or 0 for ".", so that "." sorts first.
func outputSortKey(out string) int {
	if out == "." {
		return 0
	}
	return len(out)
}

// refusal says why something that the command made is not accepted as an output.
type refusal struct{ path, why string }

func (r refusal) Error() string { return fmt.Sprintf("%q %s", r.path, r.why) }

// collector copies trees into root and tracks how many bytes and entries it may still copy. It
// makes system calls itself because package os also tries to register each file with the poller,
// which is slow for many small files.
type collector struct {
	ctx                    context.Context // the context of one call to CollectOutputs
	spec                   Spec
	left                   LeftOut // untouched files of the output that is being copied
	root                   string
	links                  *symlinks.Walker[string]
	bytesLeft, entriesLeft int64
	buffer                 []byte   // for copying; allocated at the first copy
	refused                []string // the first reasons
	refusals               int
	inline                 []InlineFile
	inlineLeft             int64
}

// refuse notes why an entry is not copied.
func (c *collector) refuse(why error) {
	if c.refusals++; c.refusals <= maxNamed {
		c.refused = append(c.refused, why.Error())
	}
}

// copyBytes is how much is copied at a time. The context is checked after each step.
const copyBytes = 1 << 20

func (c *collector) collect(base int, out string) error {
	dir, name := path.Split(out)
	parent, err := openEnterable(base, path.Clean(dir))
	switch {
	case errors.Is(err, unix.ELOOP) || errors.Is(err, unix.EXDEV):
		return refusal{out, "lies behind a symlink"}
	case errors.Is(err, unix.ENOTDIR):
		return unix.ENOENT
	case errors.Is(err, unix.EACCES):
		return refusal{out, "lies in a directory that cannot be entered"}
	case err != nil:
		return err
	}
	defer unix.Close(parent)
	if st := new(unix.Stat_t); unix.Fstatat(parent, name, st, unix.AT_SYMLINK_NOFOLLOW) == nil && c.reserveInline(st) { // it needs no directory
		return c.entry(parent, toInline, name, out, 0)
	}
	above := filepath.Join(c.root, filepath.FromSlash(dir))
	if err := os.MkdirAll(above, 0o755); err != nil {
		return err
	}
	to, err := unix.Open(above, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("opening %s: %w", above, err)
	}
	defer unix.Close(to)
	if c.spec.Wide && out != "." && unix.Fstatat(to, name, new(unix.Stat_t), unix.AT_SYMLINK_NOFOLLOW) == nil {
		return nil // the output was copied with its directory, and must not count against the limits twice
	}
	earlier := len(c.inline)
	err = c.entry(parent, to, name, out, 0)
	if errors.As(err, new(refusal)) {
		c.inline = c.inline[:earlier]
		return cmp.Or(c.remove(out), err)
	}
	return err
}

// remove deletes the partial copy of an output. The output directory itself stays.
func (c *collector) remove(out string) error {
	if out != "." {
		return os.RemoveAll(filepath.Join(c.root, filepath.FromSlash(out)))
	}
	entries, err := os.ReadDir(c.root)
	for _, e := range entries {
		err = cmp.Or(err, c.remove(e.Name()))
	}
	return err
}

// entry copies the named entry from its parent directory to the target directory. rel
// is the entry's path relative to the outputs' base.
func (c *collector) entry(parent, to int, name, rel string, depth int) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstatat(parent, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		if errors.Is(err, unix.EACCES) {
			return refusal{rel, "lies in a directory that cannot be entered"}
		}
		return err
	}
	if c.entriesLeft--; c.entriesLeft < 0 {
		return refusal{rel, fmt.Sprintf("exceeds %d output files", maxOutputEntries)}
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return c.directory(parent, to, name, rel, &st, depth)
	}
	if same, err := c.isUnchanged(parent, name, rel, &st); err != nil || same {
		if same {
			c.left.Files++
			c.left.One = rel
			err = errUntouched
		}
		return err
	}
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFREG:
		if depth > 0 && c.reserveInline(&st) {
			to = toInline
		}
		return c.file(parent, to, name, rel, st.Mode)
	case unix.S_IFLNK:
		return c.symlink(parent, to, name, rel)
	}
	return refusal{rel, "is " + kindOf(st.Mode) + ", not a file, directory or symlink"}
}

func kindOf(mode uint32) string {
	switch mode & unix.S_IFMT {
	case unix.S_IFIFO:
		return "a fifo"
	case unix.S_IFSOCK:
		return "a socket"
	}
	return "a device"
}

func (c *collector) file(parent, dst int, name, rel string, srcMode uint32) error {
	src, err := openReadable(parent, name, rel, srcMode, 0)
	if err != nil {
		return err
	}
	defer unix.Close(src)
	var st unix.Stat_t
	if err := unix.Fstat(src, &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG {
		return refusal{rel, "changed its type while it was read"}
	}
	// A copied file counts against the limit even if its output is refused and removed later. So the limit
	// caps the total bytes copied, and not only the bytes kept.
	if st.Size > c.bytesLeft {
		return refusal{rel, "exceeds the disk limit together with the outputs before it: " + limithit.Advice("disk")}
	}
	c.bytesLeft -= st.Size
	if dst == toInline {
		return c.readInline(src, rel, &st)
	}
	mode := uint32(0o644)
	if srcMode&0o100 != 0 {
		mode = 0o755
	}
	to, err := unix.Openat(dst, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, mode)
	if errors.Is(err, unix.EEXIST) { // copied before, as a part of another output
		return nil
	}
	if err != nil {
		return fmt.Errorf("creating %q: %w", rel, err)
	}
	if err = c.content(to, src, st.Size); err == nil {
		err = unix.Fchmod(to, mode) // independent of this process's umask
	}
	return errors.Join(err, unix.Close(to))
}

// content copies size bytes, or fewer if the file ends earlier.
func (c *collector) content(to, from int, size int64) error {
	if want := min(size, copyBytes); int64(len(c.buffer)) < want { // most outputs are small, and allocating a large buffer would cost more than copying them
		c.buffer = make([]byte, want)
	}
	for size > 0 {
		n, err := unix.Read(from, c.buffer[:min(size, int64(len(c.buffer)))])
		if err == unix.EINTR {
			continue
		}
		if n == 0 || err != nil {
			return err
		}
		size -= int64(n)
		for rest := c.buffer[:n]; len(rest) > 0; {
			m, err := unix.Write(to, rest)
			if err != nil && err != unix.EINTR {
				return err
			}
			rest = rest[max(m, 0):]
		}
		if err := c.ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// directory copies a directory. A directory that existed before counts as untouched if the command
// touched none of its entries and did not empty the directory.
func (c *collector) directory(parent, dst int, name, rel string, st *unix.Stat_t, depth int) error {
	if depth >= maxOutputDepth {
		return refusal{rel, fmt.Sprintf("is nested deeper than %d directories", maxOutputDepth)}
	}
	fd, err := openReadable(parent, name, rel, st.Mode, unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	src := os.NewFile(uintptr(fd), rel)
	defer src.Close()
	err = unix.Mkdirat(dst, name, 0o755)
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("creating %q: %w", rel, err)
	}
	before := c.spec.before[rel]
	stood := before.dir && err == nil
	listed, made := 0, 0
	to, err := unix.Openat(dst, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("opening %q: %w", rel, err)
	}
	defer unix.Close(to)
	if err := unix.Fchmod(to, 0o755); err != nil {
		return fmt.Errorf("opening %q: %w", rel, err)
	}
	for {
		names, err := src.Readdirnames(1024)
		for _, n := range names {
			if len(rel)+1+len(n) > maxPathBytes {
				return refusal{rel, "contains a path that is too long"}
			}
			listed++
			err := c.entry(fd, to, n, path.Join(rel, n), depth+1)
			if err == nil {
				made++
			} else if c.spec.Test && errors.As(err, new(refusal)) {
				c.refuse(err)
			} else if !errors.Is(err, errUntouched) {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			if stood && made == 0 && (listed > 0 || before.changed == st.Ctim.Nano()) {
				return cmp.Or(unix.Unlinkat(dst, name, unix.AT_REMOVEDIR), errUntouched)
			}
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (c *collector) symlink(parent, to int, name, rel string) error {
	buf := make([]byte, maxPathBytes+1)
	n, err := unix.Readlinkat(parent, name, buf)
	if err != nil {
		return err
	}
	target := string(buf[:n])
	if err := c.checkLink(rel, target); err != nil {
		return err
	}
	if err := unix.Symlinkat(target, to, name); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("creating %q: %w", rel, err)
	}
	return nil
}

// openReadable opens a file or directory for reading; mode is its current mode. The command may have removed
// the owner's read permission, and then only root could read the entry. So openReadable restores the
// permission first, which is safe because the command has ended.
func openReadable(parent int, name, rel string, mode uint32, flags int) (int, error) {
	need := uint32(0o400)
	if flags&unix.O_DIRECTORY != 0 {
		need = 0o500
	}
	if mode&need != need {
		if err := unix.Fchmodat(parent, name, mode&0o777|need, 0); err != nil {
			return -1, refusal{rel, "cannot be read"}
		}
	}
	fd, err := openBeneath(parent, name, flags|unix.O_RDONLY|unix.O_NONBLOCK)
	if errors.Is(err, unix.EACCES) {
		return -1, refusal{rel, "cannot be read"}
	}
	return fd, err
}

// openEnterable opens the directory p below dir with O_PATH. The command may have removed the permission to enter p or
// a parent, and then only root could enter. So openEnterable restores the owner's permission, like openReadable.
func openEnterable(dir int, p string) (int, error) {
	const flags = unix.O_PATH | unix.O_DIRECTORY
	fd, err := openBeneath(dir, p+"/.", flags) // the last lookup needs the permission to enter p
	if !errors.Is(err, unix.EACCES) {
		return fd, err
	}
	if p == "." {
		if err := unix.Chmod(fmt.Sprint("/proc/self/fd/", dir), 0o700); err != nil {
			return -1, unix.EACCES
		}
		return openBeneath(dir, p, flags)
	}
	above, err := openEnterable(dir, path.Dir(p))
	if err != nil {
		return -1, err
	}
	defer unix.Close(above)
	if fd, err = openBeneath(above, path.Base(p), flags); err != nil {
		return -1, err
	}
	defer unix.Close(fd)
	return openEnterable(fd, ".")
}

// openBeneath opens p below dir without following any symlink or crossing a mount.
func openBeneath(dir int, p string, flags int) (int, error) {
	how := unix.OpenHow{
		Flags:   uint64(flags | unix.O_CLOEXEC),
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS | unix.RESOLVE_NO_XDEV,
	}
	for {
		fd, err := unix.Openat2(dir, p, &how)
		if err != unix.EINTR && err != unix.EAGAIN {
			return fd, err
		}
	}
}
