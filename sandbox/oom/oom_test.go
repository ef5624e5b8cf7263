package oom

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// If a machine has too little memory, the kernel kills processes in any group. Earlier,
// that was taken for the command's own limit, and the requester got a verdict that other
// builds on the worker had caused.
func TestWhichLimitWasReached(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  Kills
		fails bool
	}{
		"version 2, none":       {map[string]string{"memory.events": "low 0\nhigh 0\nmax 3\noom 1\noom_kill 0\n"}, None, false},
		"version 2, own":        {map[string]string{"memory.events": "low 0\nhigh 0\nmax 3\noom 1\noom_kill 2\noom_group_kill 1\n"}, Own, false},
		"version 2, above":      {map[string]string{"memory.events": "low 0\nhigh 0\nmax 3\noom 0\noom_kill 1\n"}, Above, false},
		"version 2, old":        {map[string]string{"memory.events": "oom_kill 1\n"}, Own, false},
		"version 1, none":       {version1(0, 64, 64, 0, 0), None, false},
		"version 1, own":        {version1(1, 64, 64, 0, 0), Own, false},
		"version 1, huge page":  {version1(1, 62, 64, 0, 0), Own, false},
		"version 1, with swap":  {version1(1, 30, 64, 64, 64), Own, false},
		"version 1, above":      {version1(1, 30, 64, 0, 0), Above, false},
		"version 1, all above":  {version1(1, 30, 64, 40, 64), Above, false},
		"version 1, no counter": {map[string]string{"memory.oom_control": "oom_kill 1\n"}, Own, false},
		"no count":              {map[string]string{"memory.events": "oom 1\n"}, None, true},
		"nonsense":              {map[string]string{"memory.events": "oom_kill x\n"}, None, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range c.files {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if got, err := In(dir); got != c.want || (err != nil) != c.fails {
				t.Errorf("%v %v, want %v", got, err, c.want)
			}
		})
	}
	if _, err := In(t.TempDir()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("no group: %v", err)
	}
}

// version1 returns the files of a group in version 1: how often the kernel killed, and the
// most memory that the group had and its limit, in MiB. The last two are the same with
// swap, if that has a limit.
func version1(kills, maximum, limit, maxSwap, limitSwap int) map[string]string {
	mebibytes := func(n int) string { return fmt.Sprintln(n << 20) }
	files := map[string]string{
		"memory.oom_control":    fmt.Sprintf("oom_kill_disable 0\nunder_oom 0\noom_kill %d\n", kills),
		"memory.limit_in_bytes": mebibytes(limit), "memory.max_usage_in_bytes": mebibytes(maximum),
	}
	if limitSwap > 0 {
		files["memory.memsw.limit_in_bytes"], files["memory.memsw.max_usage_in_bytes"] = mebibytes(limitSwap), mebibytes(maxSwap)
	}
	return files
}

// After Forget, only what happens later counts.
func TestForget(t *testing.T) {
	for name, c := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"version 2":              {map[string]string{"memory.events": "max 3\noom 0\noom_kill 0\n"}, true},
		"version 2, refused":     {map[string]string{"memory.events": "oom 1\noom_kill 0\n"}, false},
		"version 2, killed":      {map[string]string{"memory.events": "oom 0\noom_kill 1\n"}, false},
		"version 1":              {version1(0, 64, 64, 0, 0), true},
		"version 1, with swap":   {version1(0, 30, 64, 64, 64), true},
		"version 1, killed":      {version1(1, 64, 64, 0, 0), false},
		"version 1, no counters": {map[string]string{"memory.oom_control": "oom_kill 0\n"}, false},
		"no group":               {nil, false},
	} {
		dir := t.TempDir()
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := Forget(dir); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A kept sandbox asks after each command, through the files that it opened for the first.
func TestAGroupSeesLaterKills(t *testing.T) {
	for _, file := range []string{"memory.events", "memory.oom_control"} {
		g := Group{Dir: t.TempDir()}
		for kills, want := range []Kills{None, Own} {
			if err := os.WriteFile(filepath.Join(g.Dir, file), fmt.Appendf(nil, "oom %d\noom_kill %[1]d\n", kills), 0o644); err != nil {
				t.Fatal(err)
			}
			if got, err := g.Kills(); got != want || err != nil {
				t.Errorf("%s with %d kills: %v, %v", file, kills, got, err)
			}
		}
		g.Close()
	}
}
