// Package sandboxtest is the contract that every sandbox.Runner keeps, as a test suite. It
// checks what a command sees, how each kind of end is recognised, how outputs are
// collected, and that no process of a command survives. It knows no runner and starts no
// engine; a runner's own tests pass the runner to it. Its commands need only a POSIX shell
// and the tools that busybox and coreutils have in common, so that any image can be used.
package sandboxtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
)

// Config describes the runner under test.
type Config struct {
	// New returns the runner; Contract closes it.
	New func(t testing.TB) sandbox.Runner
	// Root is a root with /bin/sh that the runner has.
	Root string
	// ForeignRoot is a well-formed root that only another kind of runner has.
	// ForeignRootSays is a text that the refusal must contain.
	ForeignRoot, ForeignRootSays string
	// Whole runs every group of the contract, even if tests run only partly.
	Whole bool
	// PathTail are the directories this runner appends to PATH for Root.
	PathTail []string
	// CannotVary are the dimensions (VaryPath and so on) that the runner refuses.
	CannotVary []string
	// Lacks names the groups and tests, as "group" or "group/test", that a weaker runner does not keep. They skip.
	Lacks []string
	// Leftovers returns what the runner still holds on the machine for commands (cgroups,
	// containers, volumes, mounts). It is called when no command runs.
	Leftovers func(t testing.TB) []string
}

// epoch is the SOURCE_DATE_EPOCH of every command and the time of every input.
const epoch = 1_700_000_000

// timeout is the time limit of each command. A command only takes that long if the runner
// is broken.
const timeout = 60 * time.Second

// group is a part of the contract.
type group struct {
	name string
	run  func(*testing.T, *harness)
}

// groupsOfPart is how many groups run if neither Config.Whole is set nor tests run
// completely. Which ones depends on the seed and the test's name.
const groupsOfPart = 4

// Contract runs the suite against one runner.
func Contract(t *testing.T, c Config) {
	r := c.New(t)
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Errorf("closing the runner: %v", err)
		}
	})
	h := &harness{Config: c, r: r}
	groups := []group{
		{"environment", environment},
		{"isolation", isolation},
		{"ends", ends},
		{"limits", limits},
		{"outputs", outputs},
		{"outputs anew", anew},
		{"outputs at the root", atRoot},
		{"streams", streams},
		{"grace", grace},
		{"inputs", inputs},
		{"variation", variation},
		{"lifetime", lifetime},
		{"refusals", refusals},
		{"yielding", yielding},
	}
	n := groupsOfPart
	if c.Whole {
		n = len(groups)
	}
	for _, g := range longtest.Some(t, n, groups) {
		t.Run(g.name, func(t *testing.T) { h.skipIfLacking(t); g.run(t, h) })
	}
	if left := c.Leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

type harness struct {
	Config
	r sandbox.Runner
}

// skipIfLacking skips a test that Config.Lacks names.
func (h *harness) skipIfLacking(t testing.TB) {
	t.Helper()
	if _, name, _ := strings.Cut(t.Name(), "/"); slices.Contains(h.Lacks, strings.ReplaceAll(name, "_", " ")) {
		t.Skip("this test is for other sandboxes: this runner does not promise it")
	}
}

// input is one entry of an input tree: a file with content and mode, a
// directory (path ends in "/"), or a symlink.
type input struct {
	content string
	mode    os.FileMode // 0644 when 0
	link    string
}

// outcome is what one command left.
type outcome struct {
	sandbox.Result
	log string
	out string // its OutputDir
}

// spec returns a Spec that runs a shell script over an input tree.
func (h *harness) spec(t testing.TB, script string, tree map[string]input) sandbox.Spec {
	t.Helper()
	h.skipIfLacking(t)
	return sandbox.Spec{
		Root:            h.Root,
		Argv:            []string{"/bin/sh", "-c", script},
		InputDir:        h.tree(t, tree),
		OutputDir:       t.TempDir(),
		SourceDateEpoch: epoch,
		Limits:          sandbox.Limits{TimeMillis: timeout.Milliseconds()},
	}
}

// tree writes an input tree in the form that Run expects.
func (h *harness) tree(t testing.TB, tree map[string]input) string {
	t.Helper()
	root := t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("writing the input tree: %v", err)
		}
	}
	for p, in := range tree {
		name := filepath.Join(root, p)
		check(os.MkdirAll(filepath.Dir(name), 0o755))
		switch {
		case strings.HasSuffix(p, "/"):
			check(os.MkdirAll(name, 0o755))
		case in.link != "":
			check(os.Symlink(in.link, name))
		default:
			mode := in.mode
			if mode == 0 {
				mode = 0o644
			}
			check(os.WriteFile(name, []byte(in.content), mode))
		}
	}
	d := h.r.Describe()
	var dirs []string
	check(filepath.WalkDir(root, func(p string, e os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.InputUID >= 0 {
			if err := os.Lchown(p, d.InputUID, d.InputGID); err != nil {
				return err
			}
		}
		if e.IsDir() {
			dirs = append(dirs, p)
			return os.Chmod(p, 0o755)
		}
		if e.Type()&os.ModeSymlink != 0 {
			return nil
		}
		return os.Chtimes(p, time.Unix(epoch, 0), time.Unix(epoch, 0))
	}))
	for _, p := range dirs {
		check(os.Chtimes(p, time.Unix(epoch, 0), time.Unix(epoch, 0)))
	}
	return root
}

// run runs s to a Result; an error fails the test.
func (h *harness) run(t testing.TB, s sandbox.Spec) outcome {
	t.Helper()
	if s.Variation.Varies() && slices.Contains(h.Lacks, "variation") {
		t.Skip("this test is for other sandboxes: this runner has no variation")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()
	log := &syncBuffer{}
	s.Log = log
	res, err := h.r.Run(ctx, s)
	if err != nil {
		t.Fatalf("running %q: %v\nlog: %s", s.Argv, err, log)
	}
	return outcome{Result: res, log: log.String(), out: s.OutputDir}
}

// script runs a shell script over an empty tree.
func (h *harness) script(t testing.TB, script string, outputs ...string) outcome {
	t.Helper()
	s := h.spec(t, script, nil)
	s.Outputs = outputs
	return h.run(t, s)
}

func (o outcome) want(t testing.TB, status sandbox.Status, code int) {
	t.Helper()
	if o.Status != status || o.ExitCode != code {
		t.Errorf("status %d code %d signal %d missing %q detail %q, want status %d code %d\nlog: %s",
			o.Status, o.ExitCode, o.Signal, o.Missing, o.Detail, status, code, o.log)
	}
}

func (o outcome) wantLog(t testing.TB, want string) {
	t.Helper()
	if o.log != want {
		t.Errorf("log is\n%s\nwant\n%s", o.log, want)
	}
}

// file reads an output.
func (o outcome) file(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(o.out, name))
	if err != nil {
		t.Fatalf("output: %v", err)
	}
	return string(b)
}

// syncBuffer is a bytes.Buffer for one writer and concurrent readers.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
	// seen is closed when text was written, once.
	text string
	seen chan struct{}
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n, err := b.b.Write(p)
	if b.seen != nil && bytes.Contains(b.b.Bytes(), []byte(b.text)) {
		close(b.seen)
		b.seen = nil
	}
	return n, err
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// marker returns a number of seconds for which no other process on the machine sleeps.
func marker(t testing.TB) string {
	t.Helper()
	var b [4]byte
	if _, err := rand.Read(b[:]); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(1_000_000_000 + binary.BigEndian.Uint32(b[:])%1_000_000_000)
}

// alive lists the machine's live processes that have marker as an argument.
func alive(t testing.TB, marker string) []string {
	t.Helper()
	names, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, n := range names {
		b, err := os.ReadFile(n) // this fails if the process has ended meanwhile
		if err == nil && bytes.Contains(b, []byte("\x00"+marker+"\x00")) {
			found = append(found, n+": "+strings.ReplaceAll(string(b), "\x00", " "))
		}
	}
	return found
}
