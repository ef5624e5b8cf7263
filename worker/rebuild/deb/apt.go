package deb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Apt runs the machine's apt with a separate state directory.
type Apt struct {
	dir      string
	progress func(string)
}

// Open prepares apt's state in dir, which must exist. It fetches the archive's lists of
// packages and sources, and apt checks their signatures. The machine's own configuration is
// read but not changed.
func Open(ctx context.Context, dir string, progress func(string)) (*Apt, error) {
	return open(ctx, "/", dir, progress)
}

// open is like Open, but reads the machine's apt configuration below root.
func open(ctx context.Context, root, dir string, progress func(string)) (*Apt, error) {
	for _, tool := range []string{"apt-get", "apt-cache"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("rebuilding a Debian package needs apt: %w", err)
		}
	}
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	a := &Apt{dir: abs, progress: progress}
	for _, d := range []string{"state/lists/partial", "cache/archives/partial", "source"} {
		if err := os.MkdirAll(filepath.Join(abs, d), 0o755); err != nil {
			return nil, fmt.Errorf("preparing apt's state: %w", err)
		}
	}
	// The empty status file tells apt that nothing is installed, so it lists all build
	// dependencies.
	if err := os.WriteFile(filepath.Join(abs, "status"), nil, 0o644); err != nil {
		return nil, fmt.Errorf("preparing apt's state: %w", err)
	}
	if err := copySources(root, abs); err != nil {
		return nil, fmt.Errorf("reading the machine's apt sources: %w", err)
	}
	progress("fetching the archive's lists of packages and sources")
	if _, err := a.run(ctx, "", "apt-get", "update", "--error-on=any"); err != nil {
		return nil, fmt.Errorf("reading the archives in this machine's apt sources: %w; if an archive no longer exists, remove it from /etc/apt/sources.list or sources.list.d (archive.debian.org keeps Debian's old releases)", err)
	}
	return a, nil
}

// options returns the arguments that make apt use its separate state and accept only signed archives.
func (a *Apt) options() []string {
	var out []string
	for _, o := range []string{
		"Dir::Etc::sourcelist=" + filepath.Join(a.dir, "sources.list"), "Dir::Etc::sourceparts=" + filepath.Join(a.dir, "sources.list.d"),
		"Dir::State=" + filepath.Join(a.dir, "state"), "Dir::State::status=" + filepath.Join(a.dir, "status"), "Dir::Cache=" + filepath.Join(a.dir, "cache"),
		"APT::Sandbox::User=", "Acquire::Languages=none", "APT::Get::AllowUnauthenticated=false", "Acquire::AllowInsecureRepositories=false",
		"APT::Update::Post-Invoke::=true", "Dpkg::Use-Pty=false", "APT::Get::Assume-Yes=true",
	} {
		out = append(out, "-o", o)
	}
	return out
}

// run runs a tool in dir and returns what it printed.
func (a *Apt) run(ctx context.Context, dir, tool string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, tool, append(a.options(), args...)...)
	c.Dir, c.Env = dir, append(os.Environ(), "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive")
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.WaitDelay = stopGrace
	var out, failed bytes.Buffer
	c.Stdout, c.Stderr = &limitedWriter{w: &out, left: maxIndexBytes}, &limitedWriter{w: &failed, left: maxIndexBytes}
	err := c.Run()
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", tool, strings.Join(args, " "), err, failureReason(failed.String()+out.String()))
	}
	return out.String(), nil
}

// limitedWriter forwards a limited number of bytes to a writer, and then fails.
type limitedWriter struct {
	w    io.Writer
	left int
}

func (b *limitedWriter) Write(p []byte) (int, error) {
	if b.left -= len(p); b.left < 0 {
		return 0, errors.New("the program's output exceeds the size limit")
	}
	return b.w.Write(p)
}

// lastLines returns the last lines that a failed tool printed, in one line.
func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-shownErrorLines):], "; ")
}
