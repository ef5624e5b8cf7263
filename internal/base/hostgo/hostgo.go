// Package hostgo locates this machine's Go installation, which is given to builds that have no image. It downloads
// nothing, and no project's files influence the result.
package hostgo

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// goCommandTimeout limits one call of the go command. A Go that is installed as a snap takes some seconds at its first start.
const goCommandTimeout = 10 * time.Second

var root = sync.OnceValue(func() string { return find(goCommandTimeout) })

// Root returns the machine's GOROOT with symbolic links resolved, or "" if Go is not installed. It tries $GOROOT, then
// the go command in PATH, then the usual install directories of go.dev's archive and of distributions. The result is
// cached for the life of the process.
func Root() string { return root() }

// First reports whether the bin directory of this machine's Go installation (see Root) must come first in a build's
// PATH. That is so if the user has chosen a Go outside /usr, and a directory in searchPath has another go command that
// would hide it.
func First(searchPath string) bool { return hidden(Root(), searchPath) }

// Path returns the PATH for builds, as directories of this machine: searchPath with the bin directory of Root added.
func Path(searchPath string) string {
	bin := filepath.Join(Root(), "bin")
	switch {
	case Root() == "":
		return searchPath
	case First(searchPath):
		return bin + ":" + searchPath
	default:
		return searchPath + ":" + bin
	}
}

func hidden(root, searchPath string) bool {
	if root == "" || strings.HasPrefix(root, "/usr/") {
		return false
	}
	for _, dir := range filepath.SplitList(searchPath) {
		if other, err := filepath.EvalSymlinks(filepath.Join(dir, "go")); err == nil {
			return other != filepath.Join(root, "bin", "go")
		}
	}
	return false
}

func find(timeout time.Duration) string {
	if dir := resolve(os.Getenv("GOROOT")); dir != "" {
		return dir
	}
	if dir := rootOfGoCommand(timeout); dir != "" {
		return dir
	}
	distributed, _ := filepath.Glob("/usr/lib/go-*") // the pattern is constant and well-formed
	slices.Reverse(distributed)
	for _, place := range append([]string{"/usr/local/go", "/usr/lib/go"}, distributed...) {
		if dir := resolve(place); dir != "" {
			return dir
		}
	}
	return ""
}

// resolve returns dir with symbolic links resolved if dir is a GOROOT, and otherwise "". A file bin/go is not enough:
// with a launcher in ~/bin, builds would see the whole home directory. If this process is root, a GOROOT that other
// users cannot enter is rejected, because the builds run as a user that owns nothing.
func resolve(dir string) string {
	if dir == "" {
		return ""
	}
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return ""
	}
	for _, part := range []string{".", "bin/go", "pkg/tool"} {
		if info, err := os.Stat(filepath.Join(dir, part)); err != nil || os.Geteuid() == 0 && info.Mode()&0o001 == 0 {
			return ""
		}
	}
	return dir
}

// rootOfGoCommand returns the GOROOT of the go command in PATH. It runs the command only if the command is a launcher, or may
// switch to another toolchain.
func rootOfGoCommand(timeout time.Duration) string {
	command, err := exec.LookPath("go")
	if err != nil {
		return ""
	}
	if switchesToolchain() {
		if dir := queryGOROOT(command, timeout); dir != "" {
			return dir
		}
	}
	if file, err := filepath.EvalSymlinks(command); err == nil {
		if dir := resolve(filepath.Dir(filepath.Dir(file))); dir != "" {
			return dir
		}
	}
	return queryGOROOT(command, timeout, "GOTOOLCHAIN=local")
}

// switchesToolchain reports whether the environment or go env -w names a toolchain.
func switchesToolchain() bool {
	if name := os.Getenv("GOTOOLCHAIN"); name != "" {
		return strings.HasPrefix(name, "go")
	}
	file := os.Getenv("GOENV")
	if dir, err := os.UserConfigDir(); file == "" && err == nil {
		file = filepath.Join(dir, "go", "env")
	}
	settings, _ := os.ReadFile(file) // most users have none
	return strings.Contains("\n"+string(settings), "\nGOTOOLCHAIN=go")
}

// queryGOROOT runs `command env GOROOT` and returns the directory that it prints, or "" if that is not a usable GOROOT.
func queryGOROOT(command string, timeout time.Duration, env ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c := exec.CommandContext(ctx, command, "env", "GOROOT")
	c.Dir, c.WaitDelay = "/", timeout/10 // a launcher's child may hold the output open
	c.Env = slices.Concat(os.Environ(), []string{"PWD=/", "GOROOT=", "GOFLAGS=-mod=mod", "GOWORK=off", "GOPROXY=off", "MISE_OFFLINE=1"}, env)
	out, _ := c.Output() // a command that fails names no GOROOT
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return resolve(lines[len(lines)-1]) // a launcher may print a notice first
}
