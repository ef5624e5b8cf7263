package native

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
)

// holdMemory makes this test binary a command that fills 128 MiB of one kind of memory, and
// waits until the runner notices.
const holdMemory = "GAVEL_TEST_HOLD_MEMORY"

// kinds are kinds of memory that do not count in any process's own size.
var kinds = map[string]func() ([]byte, error){
	"segment": func() ([]byte, error) {
		id, err := unix.SysvShmGet(unix.IPC_PRIVATE, heldBytes, 0o600)
		if err != nil {
			return nil, err
		}
		return unix.SysvShmAttach(id, 0, 0)
	},
	"mapping": func() ([]byte, error) {
		return unix.Mmap(-1, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_ANON)
	},
	"nameless file": func() ([]byte, error) {
		fd, err := unix.MemfdCreate("x", 0)
		if err == nil {
			err = unix.Ftruncate(fd, heldBytes)
		}
		if err != nil {
			return nil, err
		}
		return unix.Mmap(fd, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	},
	"hidden mapping": func() ([]byte, error) {
		if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
			return nil, err
		}
		return unix.Mmap(-1, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_ANON)
	},
}

// unmapped are kinds of memory that no process maps.
var unmapped = map[string]func(bytes int) error{
	"written nameless file": func(n int) error {
		fd, err := unix.MemfdCreate("x", 0)
		if err != nil {
			return err
		}
		for b := make([]byte, 1<<20); n > 0; n -= len(b) {
			if _, err := unix.Write(fd, b); err != nil {
				return err
			}
		}
		return nil
	},
	"sockets": func(n int) error {
		for b := make([]byte, 1<<16); n > 0; {
			pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
			if err != nil {
				return err
			}
			for _, fd := range pair {
				for m := 0; err == nil; n -= max(m, 0) {
					m, err = unix.Write(fd, b)
				}
				err = nil
			}
		}
		return nil
	},
	"messages": func(n int) error {
		message := make([]byte, 8+8192)
		message[0] = 1
		for n > 0 {
			id, _, errno := unix.Syscall(unix.SYS_MSGGET, unix.IPC_PRIVATE, 0o600|unix.IPC_CREAT, 0)
			for ; errno == 0; n -= 8192 {
				_, _, errno = unix.Syscall6(unix.SYS_MSGSND, id, uintptr(unsafe.Pointer(&message[0])), 8192, unix.IPC_NOWAIT, 0, 0)
			}
			if errno != unix.EAGAIN {
				return errno
			}
		}
		return nil
	},
	"empty files": func(n int) error {
		for i := range n / 1000 {
			fd, err := unix.Open("/tmp/"+strconv.Itoa(i), unix.O_CREAT|unix.O_WRONLY, 0o600)
			if err == unix.ENOSPC { // no more may be made
				break
			}
			if err != nil {
				return err
			}
			unix.Close(fd)
		}
		return nil
	},
}

// mapOutput maps a file in the working directory.
func mapOutput() ([]byte, error) {
	f, err := os.Create("out")
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(heldBytes); err != nil {
		return nil, err
	}
	return unix.Mmap(int(f.Fd()), 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
}

const heldBytes = 128 << 20

// vfork fills memory, and starts a child that runs in it without ever calling exec.
func vfork() ([]byte, error) {
	b, err := unix.Mmap(-1, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_POPULATE)
	if err == nil {
		cloneAndWait(unix.CLONE_VM | unix.CLONE_VFORK)
	}
	return b, err
}

// forks fills memory, and starts four children that share it.
func forks() ([]byte, error) {
	_, err := unix.Mmap(-1, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_POPULATE)
	for range 4 {
		cloneAndWait(0)
	}
	return nil, err
}

// cloneAndWait starts a child, which has no Go runtime and waits until it is killed.
//
//go:nosplit
//go:norace
func cloneAndWait(flags uintptr) {
	if pid, _, _ := syscall.RawSyscall6(unix.SYS_CLONE, flags|uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0); pid == 0 {
		for {
			syscall.RawSyscall6(unix.SYS_PPOLL, 0, 0, 0, 0, 0, 0)
		}
	}
}

// once are kinds of memory that show in several places.
var once = map[string]func() ([]byte, error){"output": mapOutput, "forks": forks, "vfork": vfork}

func beHolder(kind string) {
	fill := kinds[kind]
	if kind == "inputs" {
		fill = mapInputs
	} else if take := unmapped[kind]; take != nil {
		fill = func() ([]byte, error) { return nil, take(heldBytes) }
	} else if fill == nil {
		fill = once[kind]
	}
	b, err := fill()
	if err == nil {
		for i := 0; i < len(b); i += 4096 {
			b[i] = 1
		}
		if kind == "segment" { // it outlives those that are attached to it
			err = unix.SysvShmDetach(b)
		}
	}
	if err != nil {
		os.Stderr.WriteString(err.Error() + "\n")
		os.Exit(2)
	}
	time.Sleep(10 * time.Second) // until it is noticed
	os.Exit(0)
}

// withoutCgroups returns a runner like that of a machine without cgroups.
func withoutCgroups(t testing.TB, c Config) *Runner {
	t.Helper()
	r := openRunner(t, c)
	if err := r.dropSpare(); err != nil {
		t.Error(err)
	}
	if r.cgroups != nil {
		if err := r.cgroups.close(); err != nil {
			t.Error(err)
		}
		r.cgroups = nil
	}
	return r
}

// hold runs a command that holds memory, until the command is killed or gives up.
func hold(t *testing.T, r *Runner, kind string, limit, timeMillis int64) sandbox.Result {
	t.Helper()
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	inputs := t.TempDir()
	if err := os.WriteFile(filepath.Join(inputs, "hold"), self, 0o755); err != nil {
		t.Fatal(err)
	}
	res, err := r.Run(context.Background(), sandbox.Spec{
		Root: sandbox.HostRoot, Argv: []string{"./hold"}, Env: []string{holdMemory + "=" + kind}, InputDir: inputs, OutputDir: t.TempDir(), Log: os.Stderr,
		Limits: sandbox.Limits{MemoryBytes: limit, TimeMillis: timeMillis},
	})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

func TestSharedMemoryCounts(t *testing.T) {
	longtest.Slow(t)
	for name, r := range map[string]*Runner{"as the machine has it": openRunner(t, Config{ScratchDir: t.TempDir()}), "polled": withoutCgroups(t, Config{ScratchDir: t.TempDir()})} {
		for _, kind := range longtest.Some(t, 3, slices.Concat(slices.Sorted(maps.Keys(kinds)), slices.Sorted(maps.Keys(unmapped)))) {
			if res := hold(t, r, kind, heldBytes/2, 60_000); res.Status != sandbox.OOM {
				t.Errorf("%s %s: %+v", name, kind, res)
			}
		}
		if res := hold(t, r, "mapping", 2*heldBytes, 2000); res.Status != sandbox.Timeout {
			t.Errorf("%s, below its limit: %+v", name, res)
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Outputs that a program maps, and pages that it shares with its children, are in memory only once.
func TestSharedPagesCountOnce(t *testing.T) {
	longtest.Slow(t)
	r := withoutCgroups(t, Config{ScratchDir: t.TempDir()})
	defer r.Close()
	for kind := range once {
		if res := hold(t, r, kind, heldBytes*3/2, 2000); res.Status != sandbox.Timeout {
			t.Errorf("%s: %+v", kind, res)
		}
	}
}

// Any failure after many short processes was once blamed on their limit.
func TestAPolledLimitOfProcessesIsNamedOnlyIfReached(t *testing.T) {
	r := withoutCgroups(t, Config{ScratchDir: t.TempDir()})
	defer r.Close()
	for script, reached := range map[string]bool{
		"i=0; while [ $i -lt 100 ]; do (:); i=$((i+1)); done; exit 1":                false,
		"i=0; while [ $i -lt 12 ]; do sleep 1000 & i=$((i+1)); done; exit 1":         false,
		"i=0; while [ $i -lt 100 ]; do sleep 1000 & i=$((i+1)); done; echo too many": true,
	} {
		res, err := r.Run(t.Context(), sandbox.Spec{
			Root: sandbox.HostRoot, Argv: []string{"sh", "-c", script}, InputDir: t.TempDir(), OutputDir: t.TempDir(), Limits: sandbox.Limits{Pids: 20},
		})
		if err != nil || res.ExitCode == 0 || strings.Contains(res.Detail, "the command reached its limit of 20 processes") != reached || !reached && res.Detail != "" {
			t.Errorf("%s: %+v, %v", script, res, err)
		}
	}
}
