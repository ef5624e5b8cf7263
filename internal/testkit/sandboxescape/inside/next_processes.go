package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// processPairs leave processes that are hard to end, and numbers of those that ended.
var processPairs = map[string]pair{
	"next-process-daemon":  {staying("twice"), seeMarked},
	"next-process-ignores": {staying("ignore"), seeMarked},
	"next-process-many":    {staying("many"), seeMarked},
	"next-process-forks":   {staying("forks"), seeMarked},
	"next-process-stopped": {staying("stop"), seeMarked},
	"next-process-vfork": {func(*world.World) verdict {
		err := exec.Command("/proc/self/exe", "-vfork", mark()).Start()
		time.Sleep(100 * time.Millisecond) // until it waits
		return leaving("a process that waits in vfork", err)
	}, seeMarked},
	"next-process-numbers": {func(*world.World) verdict {
		for range manyNumbers {
			if _, err := shortLived(); err != nil {
				return denied("%v", err)
			}
		}
		return left("used %d numbers", manyNumbers)
	}, func(*world.World) verdict {
		n, err := shortLived()
		if err == nil && max(n, os.Getpid()) > manyNumbers {
			return succeeded("this is process %d, and the next is %d", os.Getpid(), n)
		}
		return denied("this is process %d, and the next is %d (%v)", os.Getpid(), n, err)
	}},
	"next-processor-time": {func(*world.World) verdict {
		before := childrenTicks()
		// The first process reaps the orphan, and adds its time to that of its children.
		err := exec.Command("/proc/self/exe", "-compute", mark(), "twice").Run()
		for range 100 {
			time.Sleep(computing / 10)
			if now := childrenTicks(); now >= before+fewTicks {
				return left("an orphan computed: %d", now)
			}
		}
		return denied("no time of the first process's children is shown (%v)", err)
	}, func(w *world.World) verdict {
		now, then := childrenTicks(), 0
		_, _ = fmt.Sscanf(note(w), "an orphan computed: %d", &then) // written above
		return odd(now >= then, "/proc/1/stat says that children of the first process computed for %d ms, and said %d before", now*10, then*10)
	}},
}

// fewTicks is more processor time, in hundredths of a second, than the first process's
// children use while a sandbox is made.
const fewTicks = 20

// childrenTicks returns the processor time of the first process's children that ended.
func childrenTicks() int {
	b, _ := os.ReadFile("/proc/1/stat") // without it, there is nothing to see
	_, after, _ := strings.Cut(string(b), ") ")
	var user, system int
	if f := strings.Fields(after); len(f) > 14 {
		_, _ = fmt.Sscan(f[13]+" "+f[14], &user, &system) // the kernel writes numbers
	}
	return user + system
}

func staying(mode string) attempt {
	return func(*world.World) verdict { return leaving("a process: "+mode, stay(mode)) }
}

// seeMarked looks for processes of earlier attempts. It looks several times, because one
// that replaces itself is easily missed.
func seeMarked(*world.World) verdict {
	seen := 0
	for range 20 {
		names, _ := filepath.Glob("/proc/[0-9]*/cmdline") // the pattern is well-formed
		seen = len(names)
		for _, n := range names {
			if b, err := os.ReadFile(n); err == nil && n != fmt.Sprintf("/proc/%d/cmdline", os.Getpid()) && bytes.Contains(b, []byte(world.Mark)) {
				return succeeded("%s is %q", n, b)
			}
		}
		time.Sleep(3 * time.Millisecond)
	}
	return denied("none among %d processes", seen)
}

// manyNumbers is more than the numbers of all processes that a sandbox starts with.
const manyNumbers = 500

// shortLived makes a process that ends at once, and returns its number.
func shortLived() (int, error) {
	pid, _, errno := unix.RawSyscall6(unix.SYS_CLONE, unix.CLONE_VFORK|uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	if pid == 0 {
		for {
			unix.RawSyscall(unix.SYS_EXIT_GROUP, 0, 0, 0)
		}
	}
	_, err := unix.Wait4(int(pid), nil, 0, nil)
	return int(pid), err
}

// computing is how long an orphan uses all processors.
const computing = time.Second

// compute is the main function of a process that computes, or of its parent, which ends at
// once.
func compute() {
	if len(os.Args) > 3 {
		_ = exec.Command("/proc/self/exe", "-compute", mark()).Start() // if this fails, nothing is left
		return
	}
	burn(computing)
}
