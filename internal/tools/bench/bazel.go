package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// anySalt marks the places of the salt in a compiler's output.
const anySalt = "\x00the salt\x00"

// workspace is Bazel's directory with the builds. Its .bazelrc has a --config for each way.
type workspace struct {
	dir      string
	line     *line
	compiled map[string]string // by build, the first output with anySalt in place of its salt
}

func newWorkspace(parent string, files map[string]string, doors map[string]door, l *line) (*workspace, error) {
	ws := &workspace{line: l, dir: filepath.Join(parent, "workspace"), compiled: map[string]string{}}
	files[".bazelrc"] = fmt.Sprintf("startup --output_user_root=%q\nbuild:local --spawn_strategy=local --jobs=2\n", filepath.Join(parent, "bazel"))
	for name, d := range doors {
		files[".bazelrc"] += fmt.Sprintf("build:%s --spawn_strategy=remote --jobs=64 %s\n", name, d.flags)
	}
	for name, text := range files {
		path := filepath.Join(ws.dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			return nil, err
		}
	}
	return ws, nil
}

func (ws *workspace) bazel(ctx context.Context, args ...string) *exec.Cmd {
	c := ws.line.command(ctx, "bazel", append([]string{"--nohome_rc"}, args...)...)
	c.Dir = ws.dir
	return c
}

// shutdown ends Bazel's server, also after Ctrl-C.
func (ws *workspace) shutdown() error {
	ctx, cancel := context.WithTimeout(context.Background(), stepLimit)
	defer cancel()
	_, err := output(ws.bazel(ctx, "shutdown"))
	return err
}

// build runs all actions of a build with a new salt, and checks how they ran and what they made.
func (ws *workspace) build(ctx context.Context, b build, w way, timed bool) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	salt := rand.Text() + "\n"
	if err := os.WriteFile(filepath.Join(ws.dir, "salt"), []byte(salt), 0o644); err != nil {
		return sample{}, err
	}
	before, errBefore := processorSeconds()
	began := time.Now()
	said, err := ws.bazel(ctx, "build", "--config="+w.name, "--color=no", "--curses=no", "//:"+b.name).CombinedOutput()
	wall := time.Since(began)
	after, errAfter := processorSeconds()
	if err == nil {
		strategy := "remote"
		if w.name == local.name {
			strategy = "local"
		}
		err = checkReport(string(said), strategy, b.actions, timed)
	}
	if err != nil {
		return sample{}, fmt.Errorf("bazel: %w\n%s", errors.Join(err, ctx.Err()), said)
	}
	return sample{wall: wall.Seconds(), processor: after - before}, errors.Join(errBefore, errAfter, ws.checkOutput(b, salt))
}

func (ws *workspace) checkOutput(b build, salt string) error {
	got, err := os.ReadFile(filepath.Join(ws.dir, "bazel-bin", b.name+".out"))
	if err != nil {
		return err
	}
	var want string
	if b.want != nil {
		want = b.want(salt)
	} else {
		if _, known := ws.compiled[b.name]; !known {
			ws.compiled[b.name] = strings.ReplaceAll(string(got), salt, anySalt)
		}
		want = strings.ReplaceAll(ws.compiled[b.name], anySalt, salt)
	}
	if string(got) != want {
		return fmt.Errorf("the %d bytes of %s.out differ from the expected %d bytes", len(got), b.name, len(want))
	}
	return nil
}

var (
	processesLine = regexp.MustCompile(`(?m)^INFO: \d+ process(?:es)?: (.*)\.$`)
	analysisKept  = regexp.MustCompile(`(?m)^INFO: Analyzed target .* \(0 packages loaded, 0 targets configured\)`)
	// Bazel's own steps, such as writing the workspace's status, are no actions of the build.
	internalSteps = regexp.MustCompile(`^\d+ internal, |, \d+ internal$`)
)

// checkReport reads in Bazel's output that all actions ran by one strategy, so none came from a
// cache. In a timed run Bazel must also have kept its analysis.
func checkReport(said, strategy string, actions int, timed bool) error {
	m := processesLine.FindStringSubmatch(said)
	if m == nil {
		return errors.New("the output of Bazel has no line that says how the actions ran")
	}
	if want := fmt.Sprint(actions, " ", strategy); internalSteps.ReplaceAllString(m[1], "") != want {
		return fmt.Errorf("the actions ran as %q, want %q", m[1], want)
	}
	if timed && !analysisKept.MatchString(said) {
		return errors.New("the build was analysed again in a timed run")
	}
	return nil
}

// processorSeconds returns how long all processors of the machine have been busy.
func processorSeconds() (float64, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	return busySeconds(string(stat))
}

func busySeconds(stat string) (float64, error) {
	const ticksPerSecond = 100 // USER_HZ of proc_stat(5)
	var user, nice, system, idle, iowait, irq, softirq int64
	if _, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq); err != nil {
		return 0, fmt.Errorf("reading /proc/stat: %w", err)
	}
	return float64(user+nice+system+irq+softirq) / ticksPerSecond, nil
}
