// Package jvm gives advice for a build whose JVM has run out of memory. A JVM reads its memory limit from a cgroup. The
// sandbox shows no cgroup, so the JVM takes a quarter of the worker's memory as its heap. The package guesses from a
// build's command, log and inputs, and runs nothing.
package jvm

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/api/action"
	"gavel/internal/base/lazyregexp"
)

// Flag returns the option that tells a JVM its memory limit.
func Flag(limitBytes int64) string {
	if limitBytes%(1<<30) == 0 {
		return fmt.Sprintf("-XX:MaxRAM=%dg", limitBytes>>30)
	}
	return fmt.Sprintf("-XX:MaxRAM=%dm", limitBytes>>20)
}

// Variable is the environment variable from which every JVM except Bazel's own reads additional options.
const Variable = "JAVA_TOOL_OPTIONS"

// Failure is a build whose command has failed.
type Failure struct {
	Action     *action.Action
	LimitBytes int64    // of its memory
	Killed     bool     // at that limit, or by SIGKILL
	Log        []string // the lines that a report shows
}

// Advice returns a sentence about the JVM's memory, or "" if none would help.
func Advice(ctx context.Context, store Store, f Failure) string {
	told, flag := maxRAMBytes(f.Action), Flag(f.LimitBytes)
	if !f.Killed {
		return heapAdvice(f, told)
	}
	switch {
	case told > f.LimitBytes:
		return fmt.Sprintf("the JVM is told that it has more memory than the limit: change its flag to %s", flag)
	case told > 0:
		return "raise -XX:MaxRAM only if the heap must grow too. An -Xmx overrides it, also one in gradle.properties or .mvn/jvm.config"
	}
	const cause = "a JVM cannot see the limit, and chooses its heap by the worker's memory. "
	switch guessJVM(ctx, store, f) {
	case bazel:
		return cause + "Give Bazel the startup option --host_jvm_args=" + flag
	case java:
		return cause + "If the command starts one, add --env " + Variable + "=" + flag
	}
	return ""
}

// heapAdvice returns advice for a JVM that has filled the heap that -XX:MaxRAM gave it, or "". In that case, raising
// only the job's memory does not help.
func heapAdvice(f Failure, told int64) string {
	if told == 0 || !slices.ContainsFunc(f.Log, heapFull.MatchString) {
		return ""
	}
	if told < f.LimitBytes {
		return fmt.Sprintf("the JVM is told that it has less memory than the limit: change its flag to %s", Flag(f.LimitBytes))
	}
	return "the JVM's heap is a quarter of -XX:MaxRAM: raise that flag, and --memory with it"
}

var (
	heapFull = lazyregexp.New(`Java heap space|GC overhead limit exceeded`)
	maxRAM   = lazyregexp.New(`-XX:MaxRAM=(\d{1,15})([kKmMgG]?)\b`)
)

// maxRAMBytes returns the last value of -XX:MaxRAM in an action's environment and command, or 0.
func maxRAMBytes(a *action.Action) int64 {
	var texts []string
	for _, v := range a.Env {
		texts = append(texts, v.Value)
	}
	all := maxRAM.FindAllStringSubmatch(strings.Join(append(texts, a.Argv...), " "), -1)
	if len(all) == 0 {
		return 0
	}
	last := all[len(all)-1]
	n, _ := strconv.ParseInt(last[1], 10, 64) // 15 digits fit
	shift := map[string]int{"k": 10, "m": 20, "g": 30}[strings.ToLower(last[2])]
	return min(n, 1<<62>>shift) << shift
}
