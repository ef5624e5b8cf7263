//go:build linux

package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/hostgo"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// trialPrefix is the name prefix of the temporary directory for a sandbox test. newfarm.CheckNew tolerates such a
// directory in a new farm's directory.
const trialPrefix = ".gavel-doctor-"

// trialMillis is the time limit for running all tools in the sandbox. Rust or Java can take seconds to start from a
// cold disk.
const trialMillis = 60_000

// usualTools are the programs that builds want most, each with the argument that makes it print its version.
var usualTools = []string{"cc --version", "make --version", "go version", "python3 --version", "git --version", "tar --version"}

// examine tests a sandbox in a new temporary directory below c.Dir, which it removes afterwards.
func examine(ctx context.Context, c engine.RunnerConfig) (_ *report, err error) {
	if c.Dir, err = os.MkdirTemp(c.Dir, trialPrefix); err != nil {
		return nil, cli.Refused(fmt.Errorf("creating a temporary directory: %w. Name another directory with --dir", err))
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.Dir)) }()
	if c.Dir, err = filepath.Abs(c.Dir); err != nil {
		return nil, err
	}
	for _, name := range []string{"sandbox", "in", "out"} {
		if dir := filepath.Join(c.Dir, name); errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755)) != nil {
			return nil, fmt.Errorf("the directory %s cannot be made", dir)
		}
	}
	c.Owner = fmt.Sprintf("%x", rand.Text()[:16])
	runner, failure := engine.OpenRunner(ctx, c)
	if failure != nil {
		return judge(thisMachine(), sandbox.Description{Name: c.Kind}, failure), ctx.Err()
	}
	var ran toolRun
	if box, ok := runner.(interface{ Try(context.Context) error }); ok {
		failure = box.Try(ctx)
	}
	if failure == nil && engine.ShowsTools(c.Kind) {
		ran, failure = tryTools(ctx, runner, c.Dir, usualTools)
	}
	r := judge(thisMachine(), runner.Describe(), failure)
	r.addTools(ran)
	return r, errors.Join(ctx.Err(), runner.Close())
}

// toolRun records which of the machine's tools work in a sandbox.
type toolRun struct {
	noShell string   // why no shell runs; "" if one does
	working []string // the names of the tools that run
	failed  []string // a sentence for each tool that the user has, and that does not run
}

// tryTools runs a shell in the sandbox, and in that shell each of the commands whose program this user has. It returns
// an error only if the sandbox itself fails.
func tryTools(ctx context.Context, runner sandbox.Runner, dir string, commands []string) (ran toolRun, _ error) {
	// For each command the script prints a line: the name, the exit status, and the first line of what it said.
	const script = `for command; do said=$($command 2>&1); echo "${command%% *} $? ${said%%
*}"; done`
	var log strings.Builder
	s := sandbox.Spec{
		Root: sandbox.HostRoot, Argv: []string{"sh", "-c", script, "sh"}, InputDir: filepath.Join(dir, "in"), OutputDir: filepath.Join(dir, "out"),
		Log: &log, Limits: sandbox.Limits{TimeMillis: trialMillis},
	}
	paths := map[string]string{}
	for _, command := range commands {
		name, _, _ := strings.Cut(command, " ")
		if paths[name] = find(name); paths[name] != "" {
			s.Argv = append(s.Argv, command)
		}
	}
	res, err := runner.Run(ctx, s)
	if err != nil {
		return ran, err
	}
	if res.Status != sandbox.Exited || res.ExitCode != 0 {
		return toolRun{noShell: cmp.Or(res.Detail, sandbox.LaunchDetail(log.String()), "it has failed without a word")}, nil
	}
	for line := range strings.Lines(log.String()) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if status, said, _ := strings.Cut(rest, " "); status == "0" {
			ran.working = append(ran.working, name)
		} else {
			ran.failed = append(ran.failed, fmt.Sprintf("you have %s, but %s does not run in a build without an image: %s", paths[name], name, cli.Visible(said)))
		}
	}
	return ran, nil
}

// find returns the path at which this user has a program, or "".
func find(name string) string {
	path, _ := exec.LookPath(name) // it is empty after an error
	if root := hostgo.Root(); path == "" && name == "go" && root != "" {
		return filepath.Join(root, "bin", name)
	}
	return path
}

// addTools adds a run of the machine's tools to the report.
func (r *report) addTools(ran toolRun) {
	r.Runs, r.Notes, r.noShell = append(r.Runs, ran.working...), append(r.Notes, ran.failed...), ran.noShell != ""
	r.toolFailures = ran.failed
	if r.noShell {
		problem := "no shell runs in a build without an image: " + ran.noShell
		r.Isolation, r.Problems, r.toolFailures = weaker, append(r.Problems, problem), []string{problem}
	}
	if r.noShell && r.Sandbox == engine.Native {
		r.Changes = append(r.Changes, "give each build an image (gavel image add). Without one, a build sees only the tools below /usr, /bin and /lib")
	}
}
