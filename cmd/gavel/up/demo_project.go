package up

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	"gavel/internal/base/hostgo"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// demoTimeout limits how long a command may run. A first Go compile takes 9 CPU-seconds, and
// thirty times as much is enough on a busy machine.
const demoTimeout = 5 * time.Minute

// demoDeclared is the time that each build declares. The pool stops a run after four times as long, which is demoTimeout.
// A measured time would lower the stake of a repeated build, and the forger would then keep enough for another forgery.
const demoDeclared = demoTimeout / 4

// demoProject is one of the demo's sample projects, with its expected verdict.
type demoProject struct {
	name, title string
	dir         string // a copy of the project
	command     []string
	output      string
	verdict     build.State
	losesLeader bool // the demo kills the leader while the winner builds it
	// ready returns once the project can be submitted.
	ready func() error
	// reference is the digest of the output when built on this machine without the farm. It is
	// empty if this machine cannot build it, because the build needs an image's tools. Read it
	// only after ready has returned.
	reference digest.Digest
}

// projects returns the demo's three projects in the order in which they are built. The first one's result is forged, so
// the farm builds that project eleven times. tools lists the programs that work in a build without an image.
func (p *demoPlace) projects(ctx context.Context, root string, tools []string) ([]*demoProject, error) {
	all := []*demoProject{
		{name: "hello-c", title: "a C program, with make", command: []string{"make"}, output: "hello", verdict: build.Judged},
		{name: "hello-go", title: "a Go program", command: []string{"sh", "build.sh"}, output: "hello", verdict: build.Agreed, losesLeader: true},
		{name: "clock", title: "a program that embeds the time it is built", command: []string{"sh", "build.sh"}, output: "clock", verdict: build.NonDeterministic},
	}
	for _, project := range all {
		var err error
		if project.dir, err = p.copyProject(project.name, "projects"); err != nil {
			return nil, err
		}
		project.ready = func() error { return nil }
	}
	if root != "host" {
		p.compileForImage(ctx, all[1])
		return all, nil
	}
	if !slices.Contains(tools, "cc") || !slices.Contains(tools, "make") || p.buildHere(ctx, all[0]) != nil {
		var err error
		if all[0], err = p.tiny(ctx); err != nil {
			return nil, fmt.Errorf("nothing was started: %w", err)
		}
	}
	// Ten seconds on a small machine, which the farm's start and the first build hide.
	compiled := make(chan error, 1)
	go func() { compiled <- p.compileHere(ctx, all[1]) }()
	all[1].ready = sync.OnceValue(func() error { return <-compiled })
	return all, nil
}

// compileForImage fills a Go project's build cache in the background, if this machine has Go. That saves time if the
// image has the same Go release, so errors are ignored. The local output is not used as a reference, because the
// image's tools may differ.
func (p *demoPlace) compileForImage(ctx context.Context, project *demoProject) {
	if hostgo.Root() == "" {
		return
	}
	compiled := make(chan struct{})
	go func() {
		defer close(compiled)
		_ = p.compileHere(ctx, project) // then the image's Go compiles all of it
		project.reference = ""
	}()
	project.ready = func() error {
		<-compiled
		return nil
	}
}

// tiny returns a small Go project that replaces the C program on a machine that cannot build C.
func (p *demoPlace) tiny(ctx context.Context) (*demoProject, error) {
	tiny := &demoProject{
		name: "tiny-go", title: "a small Go program, because there is no C compiler", command: []string{"sh", "build.sh"}, output: "tiny",
		verdict: build.Judged, ready: func() error { return nil },
	}
	var err error
	if tiny.dir, err = p.copyProject(tiny.name, "projects"); err != nil {
		return nil, err
	}
	return tiny, p.compileHere(ctx, tiny)
}

// compileHere builds a Go project without the farm, and adds the compiled standard library to
// the project's input. Otherwise up to eleven builds would each compile it again, which takes
// several CPU-seconds.
func (p *demoPlace) compileHere(ctx context.Context, project *demoProject) error {
	return p.buildHere(ctx, project, "GOCACHE="+filepath.Join(project.dir, "gocache"))
}

// buildHere builds a project without the farm, with the same tools that the native sandbox
// shows, and records the output's digest.
func (p *demoPlace) buildHere(ctx context.Context, project *demoProject, env ...string) error {
	dir, err := p.copyProject(project.name, "here")
	if err != nil {
		return err
	}
	environment := sandbox.Environment(sandbox.Spec{Env: append([]string{"PATH=" + hostgo.Path(sandbox.SearchPath), "HOME=" + p.scratch, "TMPDIR=" + p.scratch}, env...)})
	path, err := lookIn(project.command[0])
	if err != nil {
		return err
	}
	c := exec.CommandContext(ctx, path, project.command[1:]...)
	c.Dir, c.Env = dir, environment
	var output bytes.Buffer
	c.Stdout, c.Stderr = &output, &output
	if err := c.Run(); err != nil {
		return fmt.Errorf("building %s on this machine: %w\n%s", project.name, err, bytes.TrimSpace(output.Bytes()))
	}
	project.reference, err = fileDigest(filepath.Join(dir, project.output))
	return err
}

// lookIn finds a program in the search path of a sandbox.
func lookIn(name string) (string, error) {
	for _, dir := range filepath.SplitList(sandbox.SearchPath) {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return path, nil
		}
	}
	return "", fmt.Errorf("there is no %s in %s", name, sandbox.SearchPath)
}

// order returns the order for this project.
func (p *demoProject) order(root string) (*client.Order, error) {
	o, err := client.NewOrder(p.dir, p.command, p.output)
	if err != nil {
		return nil, err
	}
	o.Action.Root, o.Action.TimeoutMillis, o.Validators = root, demoTimeout.Milliseconds(), demoValidators
	o.ExpectTime = demoDeclared
	return o, nil
}
