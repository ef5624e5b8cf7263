package image

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"gavel/internal/base/lazyregexp"
	"gavel/sandbox/rootfs"
)

// bootstrap describes a new root file system for debootstrap to make.
type bootstrap struct {
	suite, variant, mirror string
	include                []string
}

var (
	suiteName   = lazyregexp.New(`^[a-z0-9][a-z0-9.-]*$`)
	packageName = lazyregexp.New(`^[a-z0-9][a-z0-9+.-]*(:[a-z0-9]+)?$`)
)

// parseBootstrap reads SUITE?include=a,b&variant=V&mirror=URL.
func parseBootstrap(rest string) (bootstrap, error) {
	suite, query, _ := strings.Cut(rest, "?")
	b := bootstrap{suite: suite, variant: "minbase"}
	if !suiteName.MatchString(suite) {
		return b, refuse("%q is not a suite name; use a name such as bookworm", suite)
	}
	values, err := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B")) // + stands in package names such as g++ and not for a space
	if err != nil {
		return b, refuse("the options after \"?\" are not of the form KEY=VALUE&KEY=VALUE: %v", err)
	}
	for key, list := range values {
		if len(list) != 1 {
			return b, refuse("option %s is given %d times; give it once", key, len(list))
		}
		value := list[0]
		switch key {
		case "include":
			for p := range strings.SplitSeq(value, ",") {
				if !packageName.MatchString(p) {
					return b, refuse("%q is not a package name", p)
				}
				b.include = append(b.include, p)
			}
		case "variant":
			if value != "minbase" && value != "buildd" {
				return b, refuse("unknown variant %q; use minbase, or buildd to include compilers", value)
			}
			b.variant = value
		case "mirror":
			u, err := url.Parse(value)
			if err != nil || u.Scheme != "http" && u.Scheme != "https" && u.Scheme != "file" {
				return b, refuse("%q is not a mirror URL; use a URL such as http://mirror.example/debian", value)
			}
			b.mirror = value
		default:
			return b, refuse("unknown option %q; use include, variant or mirror", key)
		}
	}
	return b, nil
}

func (b bootstrap) args(dir string) []string {
	args := []string{"--variant=" + b.variant}
	if len(b.include) > 0 {
		args = append(args, "--include="+strings.Join(b.include, ","))
	}
	args = append(args, b.suite, dir)
	if b.mirror != "" {
		args = append(args, b.mirror)
	}
	return args
}

// openDebootstrap makes a new root file system and reads it as an image.
func openDebootstrap(ctx context.Context, r *reader, rest string) error {
	b, err := parseBootstrap(rest)
	if err != nil {
		return err
	}
	if r.arch() != runtime.GOARCH {
		return refuse("debootstrap makes a root for this machine, which is linux/%s, but linux/%s is wanted: run this command on such a machine, or take the image from a registry", runtime.GOARCH, r.arch())
	}
	tool, err := exec.LookPath("debootstrap")
	if err != nil {
		return errors.New("debootstrap is not installed: run apt-get install debootstrap, or create the image on another machine and give it as an archive")
	}
	if os.Geteuid() != 0 {
		return errors.New("debootstrap creates files that belong to other users, and only root may do that: run this command as root, or create the image on another machine and give it as an archive")
	}
	dir := filepath.Join(r.source.temp, "bootstrap")
	if err := b.make(ctx, tool, dir, r.progress); err != nil {
		return err
	}
	if err := removeMachineSpecific(dir); err != nil {
		return fmt.Errorf("cleaning the fresh root file system: %w", err)
	}
	return errors.Join(packDir(ctx, r, dir, nil), rootfs.Remove(dir))
}

// make creates the root file system in dir. debootstrap cannot install every package, because it does not resolve
// virtual packages such as libc-dev. So apt-get installs the missing dependencies afterwards, or all of b.include if
// debootstrap failed.
func (b bootstrap) make(ctx context.Context, tool, dir string, progress func(string)) error {
	var missing []string
	err := b.run(ctx, tool, dir, progress)
	if err != nil && len(b.include) > 0 && ctx.Err() == nil {
		progress("debootstrap cannot install " + strings.Join(b.include, ", ") + ": apt-get does")
		missing = b.include
		if err := rootfs.Remove(dir); err != nil {
			return err
		}
		plain := b
		plain.include = nil
		err = plain.run(ctx, tool, dir, progress)
	}
	if err != nil || len(b.include) == 0 {
		return err
	}
	return b.complete(ctx, dir, missing, progress)
}

// run runs debootstrap to create the root file system in dir, which must not exist.
func (b bootstrap) run(ctx context.Context, tool, dir string, progress func(string)) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil { // independent of this process's umask
		return err
	}
	return runBootstrap(ctx, "debootstrap", tool, b.args(dir), progress)
}

// completion is the shell script that bootstrap.complete runs. Its arguments are the root directory and the packages.
// No package may start a service during the installation. A few packages read /proc while they are configured.
const completion = `set -e
umask 022
root=$1
shift
mount -t proc proc "$root/proc"
if [ $# = 0 ] && chroot "$root" apt-get check >/dev/null 2>&1; then exit; fi
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
export DEBIAN_FRONTEND=noninteractive
install() { chroot "$root" apt-get install -y --fix-broken --no-install-recommends "$@"; }
if ! install "$@"; then
	chroot "$root" apt-get update
	install "$@"
fi
rm "$root/usr/sbin/policy-rc.d"`

// complete installs packages in the root at dir with apt-get, together with any missing dependencies of the installed
// packages.
func (b bootstrap) complete(ctx context.Context, dir string, packages []string, progress func(string)) error {
	if err := runBootstrap(ctx, "apt-get", "/bin/sh", append([]string{"-c", completion, "sh", dir}, packages...), progress); err != nil {
		return fmt.Errorf("installing the dependencies of %s: %w", strings.Join(b.include, ", "), err)
	}
	return nil
}

// runBootstrap runs a tool in its own mount namespace, so that the tool's mounts disappear however it ends. Messages
// refer to the tool as name.
func runBootstrap(ctx context.Context, name, tool string, args []string, progress func(string)) error {
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "TZ=UTC", "HOME=/root"}
	for _, variable := range []string{"http_proxy", "https_proxy", "no_proxy"} {
		if value, ok := os.LookupEnv(variable); ok {
			cmd.Env = append(cmd.Env, variable+"="+value)
		}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	// The kernel kills the child when the thread that started it ends, so this goroutine
	// keeps its thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	out, in := io.Pipe()
	cmd.Stdout, cmd.Stderr = in, in
	var last []string
	told := make(chan struct{})
	go func() {
		defer close(told)
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			progress(name + ": " + lines.Text())
			if last = append(last, lines.Text()); len(last) > 10 {
				last = last[1:]
			}
		}
		_, _ = io.Copy(io.Discard, out) // after a line that is too long for the scanner
	}()
	err := cmd.Run()
	in.Close()
	<-told
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%s failed (%w); its last lines were:\n%s", name, err, strings.Join(last, "\n"))
	}
	return nil
}

// machineOwn are the files that depend on this machine or on the time, relative to a root.
// Directories in emptiedDirs and files in emptiedFiles are emptied. Those in removed are
// removed.
var machineOwn = struct{ emptiedDirs, emptiedFiles, removed []string }{
	emptiedDirs:  []string{"var/cache/apt", "var/lib/apt/lists", "var/log", "tmp", "var/tmp", "run", "dev"},
	emptiedFiles: []string{"etc/machine-id"},
	removed: []string{
		"etc/hostname", "etc/resolv.conf", "var/lib/dbus/machine-id", "var/cache/ldconfig/aux-cache", "var/cache/debconf/*-old", "var/lib/dpkg/*-old",
		"etc/passwd-", "etc/group-", "etc/shadow-", "etc/gshadow-", "debootstrap", "var/lib/systemd/random-seed", "root/.bash_history",
	},
}

// removeMachineSpecific removes or empties the files in a new root that would differ on another machine.
func removeMachineSpecific(dir string) error {
	root, err := os.OpenRoot(dir) // OpenRoot does not follow links out of dir
	if err != nil {
		return err
	}
	defer root.Close()
	removed := machineOwn.removed
	for _, d := range machineOwn.emptiedDirs {
		removed = append(removed, d+"/*", d+"/.[^.]*")
	}
	for _, pattern := range removed {
		names, err := fs.Glob(root.FS(), pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := root.RemoveAll(name); err != nil {
				return err
			}
		}
	}
	for _, name := range machineOwn.emptiedFiles {
		_, missing := root.Lstat(name)
		err := root.WriteFile(name, nil, 0o444)
		if err == nil && missing != nil {
			err = root.Chmod(name, 0o444) // independent of this process's umask
		}
		if err != nil {
			return err
		}
	}
	return clearPasswordDates(root)
}

// changedOn matches the first three fields of a line in shadow(5): the account's name, its password, and the day of the
// last password change.
var changedOn = lazyregexp.New(`(?m)^([^:\n]*:[^:\n]*:)[0-9]+:`)

// clearPasswordDates removes the day of the last password change from all accounts. Their passwords then never expire.
func clearPasswordDates(root *os.Root) error {
	const name = "etc/shadow"
	accounts, err := root.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return root.WriteFile(name, changedOn.ReplaceAll(accounts, []byte("$1:")), 0o640) // it keeps its mode and owner
}
