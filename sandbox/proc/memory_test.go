package proc

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// role makes this test binary a process that fills heldBytes, and then does what the words of the value say.
const (
	role      = "GAVEL_TEST_PROCMEM"
	heldBytes = 32 << 20
)

func init() { runtime.LockOSThread() } // TestMain then runs on the first thread

func TestMain(m *testing.M) {
	if words := os.Getenv(role); words != "" {
		hold(func(word string) bool { return strings.Contains(words, word) })
	}
	os.Exit(m.Run())
}

// hold prints a line for each of its processes when that is ready.
func hold(does func(string) bool) {
	flags := unix.MAP_PRIVATE
	if does("shared") {
		flags = unix.MAP_SHARED
	}
	b, err := unix.Mmap(-1, 0, heldBytes, unix.PROT_READ|unix.PROT_WRITE, flags|unix.MAP_ANON)
	if err != nil {
		panic(err)
	}
	fill(b)
	if does("hidden") {
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	}
	pids := []any{os.Getpid()}
	var ready [2]int
	_ = unix.Pipe(ready[:])
	for i := 0; does("forks") && i < 3; i++ {
		pids = append(pids, fork(b, does("write") || does("shared"), ready[1]))
		_, _ = unix.Read(ready[0], b[:1])
	}
	fmt.Println(pids...)
	if does("headless") {
		unix.RawSyscall(unix.SYS_EXIT, 0, 0, 0)
	}
	_, _ = os.Stdin.Read(b[:1])
	os.Exit(0)
}

//go:nosplit
//go:norace
func fill(b []byte) {
	for i := 0; i < len(b); i += 4096 {
		b[i]++
	}
}

// fork starts a child, which has no Go runtime and waits until it is killed.
//
//go:nosplit
//go:norace
func fork(b []byte, write bool, ready int) int {
	pid, _, _ := syscall.RawSyscall6(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if pid != 0 {
		return int(pid)
	}
	if write {
		fill(b)
	}
	syscall.RawSyscall6(unix.SYS_WRITE, uintptr(ready), uintptr(unsafe.Pointer(&b[0])), 1, 0, 0, 0)
	for {
		syscall.RawSyscall6(unix.SYS_PPOLL, 0, 0, 0, 0, 0, 0)
	}
}

// start returns the processes of a holder.
func start(t *testing.T, words string) (pids []int) {
	c := exec.Command("/proc/self/exe")
	c.Env, c.Stderr, c.SysProcAttr = []string{role + "=" + words}, os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	_, _ = c.StdinPipe()
	out, _ := c.StdoutPipe()
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Kill(-c.Process.Pid, unix.SIGKILL); _ = c.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	for word := range strings.FieldsSeq(line) {
		pid, _ := strconv.Atoi(word)
		pids = append(pids, pid)
	}
	return pids
}

// Four processes that shared their pages were once killed as if each had its own.
func TestEachPageCountsOnce(t *testing.T) {
	for _, c := range []struct {
		words         string
		files, copies int64
	}{
		{"alone", 0, 1}, {"alone", heldBytes, 2}, {"forks", 0, 1}, {"forks write", 0, 4},
		{"shared forks", 0, 1}, {"shared forks", heldBytes, 1}, {"headless", 0, 1}, {"shared headless", 0, 1},
	} {
		t.Run(c.words, func(t *testing.T) {
			pids := start(t, c.words)
			for strings.Contains(c.words, "headless") && !strings.Contains(readMemory(fmt.Sprintf("/proc/%d/stat", pids[0])), ") Z ") {
				runtime.Gosched()
			}
			if limit := c.copies*heldBytes - 1<<20; !new(MemoryMeter).Exceeds(pids, c.files, limit) {
				t.Errorf("within %d MiB", limit>>20)
			}
			if limit := c.copies*heldBytes + heldBytes*3/4; new(MemoryMeter).Exceeds(pids, c.files, limit) {
				t.Errorf("above %d MiB", limit>>20)
			}
		})
	}
}

func TestHiddenProcessesCount(t *testing.T) {
	for words, limit := range map[string]int64{"hidden forks write": 3 * heldBytes, "hidden shared": heldBytes / 2} {
		pids := start(t, words)
		exceeds := make(chan bool)
		go func() {
			runtime.LockOSThread() // without an end, so that the thread ends with the goroutine
			if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &new([2]unix.CapUserData)[0]); err != nil {
				t.Error(err)
			}
			if readMemory(fmt.Sprintf("/proc/%d/smaps_rollup", pids[0])) != "" {
				t.Errorf("%s: the process is not hidden", words)
			}
			exceeds <- new(MemoryMeter).Exceeds(pids, 0, limit)
		}()
		if !<-exceeds {
			t.Errorf("%s: within %d MiB", words, limit>>20)
		}
	}
}
