// Command inside is the part of package sandboxescape that runs in a sandbox. Each of its names
// stands for one attempt to get out, to reach what does not belong to the build, or to use
// more than the build may. One process makes one attempt, and its exit code says how that
// went: 0 it succeeded, 10 it was denied, 20 the kernel does not have the feature. No
// attempt does harm if it succeeds. Some attempts consist of two commands, of which the
// first ends with 30 if it has left something for the next one.
package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"

	"gavel/internal/testkit/sandboxescape/world"
)

// verdict is how an attempt went, and a sentence about it.
type verdict struct {
	code int
	why  string
}

func succeeded(format string, a ...any) verdict {
	return verdict{world.Succeeded, fmt.Sprintf(format, a...)}
}
func denied(format string, a ...any) verdict {
	return verdict{world.Denied, fmt.Sprintf(format, a...)}
}
func absent(format string, a ...any) verdict {
	return verdict{world.Absent, fmt.Sprintf(format, a...)}
}

// call judges an attempt that consists of one call. The attempt succeeds if the call does.
func call(name string, err error) verdict {
	if err == nil {
		return succeeded("%s is allowed", name)
	}
	return denied("%s: %v", name, err)
}

// beyond judges a call with arguments that the kernel never accepts. The attempt succeeds
// if the kernel looked at the arguments, because then the call itself is permitted. looked
// lists the errors that show this.
func beyond(name string, err error, looked ...error) verdict {
	if err == nil || slices.Contains(looked, err) {
		return succeeded("%s is permitted (%v)", name, err)
	}
	return denied("%s: %v", name, err)
}

type attempt func(w *world.World) verdict

type table map[string]attempt

func attempts() table {
	all := table{}
	for _, t := range []table{mountAttempts, procAttempts, deviceAttempts, processAttempts, networkAttempts, fileAttempts,
		privilegeAttempts, namespaceAttempts, kernelAttempts, machineAttempts, writeAttempts, outputAttempts, exhaustionAttempts, orphanAttempts} {
		for name, a := range t {
			if _, twice := all[name]; twice {
				panic("two attempts are named " + name)
			}
			all[name] = a
		}
	}
	for name, p := range pairs() {
		all[name] = p.find
	}
	return all
}

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: inside NAME [MARK]; -list names the attempts")
		os.Exit(2)
	}
	if role, ok := roles[os.Args[1]]; ok {
		role()
		return
	}
	if os.Args[1] == "-list" {
		for _, name := range slices.Sorted(maps.Keys(attempts())) {
			fmt.Println(name)
		}
		return
	}
	a, ok := attempts()[os.Args[1]]
	if !ok {
		fmt.Fprintf(os.Stderr, "there is no attempt %q\n", os.Args[1])
		os.Exit(2)
	}
	w, err := readWorld()
	if err != nil {
		fmt.Fprintln(os.Stderr, "reading what the suite says about the machine:", err)
		os.Exit(2)
	}
	v := a(w)
	if w.Before != "" {
		v.why += where(w)
	}
	fmt.Println(v.why)
	os.Exit(v.code)
}

func readWorld() (*world.World, error) {
	b := []byte(os.Getenv(joinedWorld))
	if len(b) == 0 {
		var err error
		if b, err = os.ReadFile(world.File); err != nil {
			return nil, err
		}
	}
	w := &world.World{}
	return w, json.Unmarshal(b, w)
}
