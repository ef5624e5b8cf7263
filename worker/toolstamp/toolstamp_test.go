package toolstamp

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// machine is a small root with a Watcher on it.
type machine struct {
	t     *testing.T
	root  string
	times Times
	*Watcher
}

var installed = time.Unix(1_700_000_000, 0)

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir()}
	for _, name := range []string{
		"usr/bin/cc", "usr/lib/gcc/12/bin/ld", "usr/lib/libc.so", "usr/include/a/b/deep.h", "usr/include/a/b/other.h", "var/packages",
		"usr/local/farm/mark", "usr/local/farm/store/blob", "usr/local/worker.log", "usr/local/secret/key",
	} {
		m.write(name, "one")
	}
	m.must(os.Symlink("../lib/gcc/12/bin/ld", m.at("usr/bin/ld")))
	m.must(os.Symlink("usr/bin", m.at("bin")))
	m.must(os.Chmod(m.at("usr/local/secret"), 0o700))
	m.open()
	t.Cleanup(func() { m.Close() })
	return m
}

func (m *machine) at(name string) string { return filepath.Join(m.root, name) }

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// write keeps a file's modification time, as an archive with fixed times does.
func (m *machine) write(name, text string) {
	m.t.Helper()
	path := m.at(name)
	m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755), os.Chtimes(path, installed, installed)))
}

func (m *machine) open() {
	m.t.Helper()
	var err error
	m.Watcher, err = Open(Config{
		Trees: []string{m.at("usr"), m.at("bin"), m.at("lib32")}, Path: []string{m.at("usr/local/bin"), m.at("usr/bin"), m.at("bin")},
		Quick: map[string]int{m.at("usr"): 2, m.at("var/packages"): 0}, Marks: []string{"mark"}, Skip: []string{m.at("usr/local/worker.log")},
		Save: func(t Times) error { m.times = t; return nil }, Log: slog.New(slog.DiscardHandler),
	}, m.times)
	m.must(err)
	m.tick()
}

// tick waits until files get later times than now. Their clock is coarse.
func (m *machine) tick() {
	var coarse unix.Timespec
	for now := time.Now().UnixNano(); coarse.Nano() <= now; time.Sleep(time.Millisecond) {
		m.must(unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &coarse))
	}
}

func (m *machine) walked() string {
	m.walk(func() bool { return true })
	return m.Stamp()
}

func TestChanges(t *testing.T) {
	const never, atOnce, byWalk = "never", "at once", "by the walk"
	for _, c := range []struct {
		name, noticed string
		change        func(m *machine)
	}{
		{"a tool with the same size and time", atOnce, func(m *machine) { m.write("usr/bin/cc", "two") }},
		{"a new tool", atOnce, func(m *machine) { m.write("usr/bin/as", "one") }},
		{"a new directory of tools", atOnce, func(m *machine) { m.write("usr/local/bin/as", "one") }},
		{"a removed tool", atOnce, func(m *machine) { m.must(os.Remove(m.at("usr/bin/cc"))) }},
		{"a tool's mode", atOnce, func(m *machine) { m.must(os.Chmod(m.at("usr/bin/cc"), 0o644)) }},
		{"a link's target", atOnce, func(m *machine) { m.write("usr/lib/gcc/12/bin/ld", "two") }},
		{"a library", atOnce, func(m *machine) { m.write("usr/lib/libc.so", "two") }},
		{"the packages", atOnce, func(m *machine) { m.write("var/packages", "two") }},
		{"a deep header", byWalk, func(m *machine) { m.write("usr/include/a/b/deep.h", "two") }},
		{"a removed deep header", byWalk, func(m *machine) { m.must(os.Remove(m.at("usr/include/a/b/deep.h"))) }},
		{"reading", never, func(m *machine) { _, err := os.ReadFile(m.at("usr/bin/cc")); m.must(err) }},
		{"a farm's data", never, func(m *machine) { m.write("usr/local/farm/new", "two"); m.write("usr/local/farm/store/blob", "two") }},
		{"the worker's log", never, func(m *machine) { m.write("usr/local/worker.log", "two lines") }},
		{"a private directory", map[bool]string{true: never, false: byWalk}[os.Geteuid() == 0], func(m *machine) { m.write("usr/local/secret/key", "two") }},
	} {
		for _, down := range []bool{false, true} {
			t.Run(c.name+map[bool]string{true: " while down"}[down], func(t *testing.T) {
				t.Parallel()
				m := newMachine(t)
				before := m.Stamp()
				if down {
					m.Close()
				}
				c.change(m)
				if down {
					m.open()
				} else if m.blind { // this machine has no inotify instance left
					m.scanned = m.scanned.Add(-scanBlindEvery)
				}
				noticed := never
				if m.Stamp() != before {
					noticed = atOnce
				} else if m.walked() != before {
					noticed = byWalk
				}
				if noticed != c.noticed {
					t.Errorf("noticed %s, want %s", noticed, c.noticed)
				}
				after := m.walked()
				m.Close()
				m.open()
				if m.Stamp() != after || m.walked() != after {
					t.Error("a restart changes the stamp")
				}
			})
		}
	}
}

func TestCopiesOfAnImageHaveOneStamp(t *testing.T) {
	m := newMachine(t)
	first := m.walked()
	m.Close()
	m.write("usr/bin/cc", "one") // a copy has other change times
	m.times = Times{}
	m.open()
	if m.walked() != first {
		t.Error("a copy has another stamp")
	}
	m.Close()
	m.write("usr/bin/cc", "another")
	m.times = Times{}
	m.open()
	if m.Stamp() == first {
		t.Error("an image with another tool has the same stamp")
	}
}

// A package manager writes its database last. The walk must not empty the caches a second time.
func TestAnUpgradeIsOneChange(t *testing.T) {
	m := newMachine(t)
	m.write("usr/include/a/b/deep.h", "two")
	m.write("var/packages", "two")
	m.scanned = time.Time{}
	if upgraded := m.Stamp(); m.walked() != upgraded {
		t.Error("the walk changes the stamp again")
	}
}

func TestWaitReturnsAtAChange(t *testing.T) {
	m := newMachine(t)
	ctx, cancel := context.WithTimeout(t.Context(), scanEvery/2)
	defer cancel()
	for _, name := range []string{"usr/bin/cc", "usr/bin/cc", "usr/include/a/b/deep.h"} {
		before := m.Stamp()
		for len(m.wake) > 0 {
			<-m.wake
		}
		m.tick()
		m.write(name, "two")
		if name != "usr/bin/cc" {
			m.walk(func() bool { return true })
		}
		if !m.Wait(ctx) || m.Stamp() == before {
			t.Fatalf("the change of %s is not noticed", name)
		}
	}
}

func TestWithoutInotify(t *testing.T) {
	m := newMachine(t)
	m.Close()
	m.scan()
	before := m.Stamp()
	m.write("usr/bin/cc", "two")
	m.scanned = m.scanned.Add(-scanBlindEvery)
	if m.Stamp() == before {
		t.Error("the change is not noticed")
	}
}

func TestClockSetBack(t *testing.T) {
	m := newMachine(t)
	m.Close()
	m.times.Since = time.Now().Add(time.Hour).UnixNano()
	m.open()
	before := m.walked()
	m.write("usr/include/a/b/deep.h", "two")
	if m.walked() == before {
		t.Error("a change before the stored time is not noticed")
	}
}
