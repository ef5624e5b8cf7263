package native

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostgo"
	"gavel/internal/base/protecteddirs"
	"gavel/sandbox"
)

// etcWritten are the files of /etc that are the same on every machine.
var etcWritten = map[string]string{
	"passwd":        "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/tmp:/bin/sh\n",
	"group":         "root:x:0:\nnogroup:x:65534:\n",
	"hosts":         "127.0.0.1 localhost gavel\n::1 localhost ip6-localhost ip6-loopback\n",
	"hostname":      "gavel\n",
	"nsswitch.conf": "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\nnetworks: files\nprotocols: files\nservices: files\n",
	"host.conf":     "multi on\n",
	resolvConf:      "",
}

// maxEtcBytes is the largest size of a file that is copied from /etc. The largest usual one
// is the linker's cache, with less than 1 MB.
const maxEtcBytes = 64 << 20

// resolvConf is empty in a sandbox without network. With the machine's network, the sandbox
// gets a copy of the machine's.
const resolvConf = "resolv.conf"

// writeEtc makes the filtered /etc in dir. The directories in protecteddirs.EtcBound stay empty, because
// they are mounted later.
func writeEtc(dir, machineEtc string) error {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(machineEtc)
	if err != nil {
		return err
	}
	for _, e := range entries {
		keep := slices.ContainsFunc(protecteddirs.EtcKept, func(pattern string) bool {
			ok, _ := filepath.Match(pattern, e.Name()) // the patterns are constants and well-formed
			return ok
		})
		if keep {
			if err := copyPublic(machineEtc, dir, e.Name()); err != nil {
				return err
			}
		}
	}
	for name, content := range etcWritten {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	return filepath.WalkDir(dir, func(p string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return unix.Lutimes(p, []unix.Timeval{{Sec: etcEpoch}, {Sec: etcEpoch}})
	})
}

// etcEpoch is the time of the filtered /etc, 1980-01-03. The time of the worker's start would tell machines apart.
const etcEpoch = 315_705_600

// copyPublic copies the files that everybody may read from one entry of /etc. Others, such
// as private keys beside certificates, are left out. Links stay links, and lead to files of
// the sandbox.
func copyPublic(machineEtc, dir, name string) error {
	return filepath.WalkDir(filepath.Join(machineEtc, name), func(p string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrPermission) {
			return nil
		}
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(machineEtc, p)
		if err != nil {
			return err
		}
		to := filepath.Join(dir, rel)
		info, err := e.Info()
		if err != nil {
			return err
		}
		switch {
		case info.Mode()&os.ModeSymlink != 0:
			target, err := os.Readlink(p)
			if err != nil {
				return err
			}
			return os.Symlink(target, to)
		case info.IsDir() && info.Mode()&0o005 != 0o005:
			return fs.SkipDir
		case info.IsDir():
			if err := os.Mkdir(to, 0o755); err != nil || !slices.Contains(protecteddirs.EtcBound, rel) {
				return err
			}
			return fs.SkipDir
		case info.Mode().IsRegular() && info.Mode()&0o004 != 0 && info.Size() <= maxEtcBytes:
			return copyFile(p, to)
		}
		return nil
	})
}

func copyFile(src, dst string) error {
	from, err := os.Open(src)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.OpenFile(dst, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if _, err := io.Copy(to, from); err != nil {
		to.Close()
		return fmt.Errorf("copying %s: %w", src, err)
	}
	return to.Close()
}

// goroot says where the machine has Go, and where the sandbox shows it.
type goroot struct {
	outside string // path on the machine; empty if there is none
	inside  string
	first   bool // it comes first in PATH, because another go would hide it
}

// shownGoroot is where the sandbox shows a GOROOT that is outside /usr. It is the same on
// every machine, because compilers write paths into their output.
const shownGoroot = "/opt/go"

// findGoroot returns the machine's Go.
func findGoroot() goroot {
	dir := hostgo.Root()
	if dir == "" || strings.HasPrefix(dir, "/usr/") {
		return goroot{outside: dir, inside: dir}
	}
	return goroot{outside: dir, inside: shownGoroot, first: hostgo.First(sandbox.SearchPath)}
}

// environment returns the environment variables of a command that uses the machine's own root instead of an image. Its
// PATH includes this Go installation.
func (g goroot) environment(s sandbox.Spec) []string {
	if g.first {
		s.Env = append([]string{"PATH=" + g.inside + "/bin:" + sandbox.SearchPath}, s.Env...)
	}
	return sandbox.Environment(s, g.pathTail()...)
}

// pathTail returns the directory of Go that HostRoot appends to PATH. It returns nothing if
// there is no Go.
func (g goroot) pathTail() []string {
	if g.outside == "" {
		return nil
	}
	return []string{g.inside + "/bin"}
}
