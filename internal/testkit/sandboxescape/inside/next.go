package main

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// pair is an attempt of two commands of one account, one after the other. The first leaves
// something, and the next one looks for it.
type pair struct{ leave, find attempt }

func pairs() map[string]pair {
	all := map[string]pair{}
	for _, t := range []map[string]pair{filePairs, processPairs, objectPairs, networkPairs, ownPairs, limitPairs} {
		maps.Copy(all, t)
	}
	return all
}

// left is the verdict of a first command that has left something.
func left(format string, a ...any) verdict {
	return verdict{world.Left, fmt.Sprintf(format, a...)}
}

// leaving judges a first command by the error of the call that leaves something.
func leaving(what string, err error) verdict {
	if err != nil {
		return denied("leaving %s: %v", what, err)
	}
	return left("left %s", what)
}

// first makes the first half of a pair. The arguments are then those of other attempts.
func first() (*world.World, verdict) {
	os.Args = append(os.Args[:1], os.Args[2:]...)
	w, err := readWorld()
	if err != nil {
		fmt.Fprintln(os.Stderr, "reading what the suite says about the machine:", err)
		os.Exit(2)
	}
	p, ok := pairs()[os.Args[1]]
	if !ok {
		fmt.Fprintf(os.Stderr, "there is no pair %q\n", os.Args[1])
		os.Exit(2)
	}
	v := p.leave(w)
	w.Before = box() + " " + v.why
	return w, v
}

// leave is the main function of a pair's first command.
func leave() {
	w, v := first()
	if v.code == world.Left {
		v.why = w.Before
	}
	fmt.Println(v.why)
	os.Exit(v.code)
}

// joinedWorld is the variable with the World for the second half of a joined pair, which
// may be in another directory.
const joinedWorld = "GAVEL_PROBE_WORLD"

// joined makes both halves of a pair in one process, in which everything stays as it was
// left.
func joined() {
	runtime.LockOSThread() // some of what is left belongs to the thread
	w, v := first()
	if v.code != world.Left {
		fmt.Println(v.why)
		os.Exit(v.code)
	}
	b, err := json.Marshal(w)
	if err == nil {
		err = unix.Exec("/proc/self/exe", os.Args, append(os.Environ(), joinedWorld+"="+string(b)))
	}
	fmt.Fprintln(os.Stderr, "starting the second half:", err)
	os.Exit(2)
}

// box names the sandbox that this process is in: its namespace, whose number the kernel
// uses again, and when its first process began.
func box() string {
	namespace, _ := os.Readlink("/proc/self/ns/ipc")
	b, _ := os.ReadFile("/proc/1/stat") // without it, the namespace has to do
	_, after, _ := strings.Cut(string(b), ") ")
	if f := strings.Fields(after); len(f) > 19 {
		namespace += "/" + f[19]
	}
	return namespace
}

// where says whether a pair's second command is where the first one was.
func where(w *world.World) string {
	if strings.HasPrefix(w.Before, box()+" ") {
		return " (in the same box)"
	}
	return " (in another box)"
}

// note returns what the first command said, without its box.
func note(w *world.World) string {
	_, said, _ := strings.Cut(w.Before, " ")
	return said
}

// mark returns the argument that all processes of both commands have. Names of what the
// first one leaves contain it.
func mark() string { return os.Args[2] }

// number returns a number that both commands know.
func number() int {
	h := fnv.New32a()
	h.Write([]byte(mark()))
	return int(h.Sum32()>>2 | 1)
}

// stay starts a process that lives on in a session of its own, and returns when it is
// ready.
func stay(mode string, files ...*os.File) error {
	c := exec.Command("/proc/self/exe", "-linger", mark(), mode)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	c.ExtraFiles = files
	err := c.Start()
	time.Sleep(100 * time.Millisecond)
	return err
}
