//go:build linux

package commands_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"

	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/farmtest"
)

// servers are the commands that run until they are stopped, with the line by which each says that it serves. The
// line's group is its address.
var servers = map[string]*regexp.Regexp{
	"gavel up":      regexp.MustCompile(`(?m)^ready (\S+)\n`),
	"gavel proxy":   regexp.MustCompile(`(?m)^ready (\S+)\n`),
	"gavel witness": regexp.MustCompile(`(?m)^witness ready http://(\S+)\n`),
	"gavel worker":  regexp.MustCompile(` is running\. `),
}

// foreignAddress matches addresses in examples that are not the test's own. A story must replace them.
var foreignAddress = regexp.MustCompile(`\.example\b|://example\.|\b192\.0\.2\.|:(7300|8980)\b`)

// shell runs a story in a home of its own. It differs from a user's shell in two ways: a server listens on a free
// port in place of its usual one, and the shell goes on when a server is ready, with or without &.
type shell struct {
	t        *testing.T
	runner   *interp.Runner
	output   *farmtest.SyncBuffer
	standIns map[string]string
	servers  []*server
}

// server is a process that runs until it is stopped.
type server struct {
	*exec.Cmd
	usual string // the address that it would have had
	said  farmtest.SyncBuffer
	ended chan struct{}
}

// tell runs a story. If the story defines the function finally, that runs at its end, also after a failure.
func tell(t *testing.T, path string) {
	steps, sh := readStory(t, path), newShell(t)
	defer sh.end()
	for _, s := range steps {
		if s.excused {
			continue
		}
		text, want := s.text, "0"
		if s.manual != "" {
			text = sh.withStandIns(text)
			if v := sh.runner.Vars["want"].String(); v != "" {
				want = v
			}
		}
		before, began := len(sh.output.String()), time.Now()
		status := sh.run(text)
		t.Logf("%.1f s: %s", time.Since(began).Seconds(), strings.TrimSpace(text))
		if strconv.Itoa(int(status)) != want {
			t.Errorf("exit status %d, want %s:\n%s", status, want, sh.output.String()[before:])
		}
	}
}

func newShell(t *testing.T) *shell {
	home, bin := t.TempDir(), t.TempDir()
	self, err := os.Executable()
	if err == nil {
		err = os.Symlink(self, filepath.Join(bin, "gavel"))
	}
	if err != nil {
		t.Fatal(err)
	}
	env := expand.ListEnviron(
		"HOME="+home, "PATH="+bin+":"+os.Getenv("PATH"), farmtest.PlayVariable+"=1", "REPOSITORY="+farmtest.Root(t),
		"BROWSER=true", "DOCKER_HOST=unix://"+filepath.Join(bin, "no-docker"),
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.org", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.org",
	)
	sh := &shell{t: t, output: &farmtest.SyncBuffer{}, standIns: map[string]string{}}
	sh.runner, err = interp.New(interp.Dir(home), interp.Env(env), interp.StdIO(nil, sh.output, sh.output), interp.Params("-o", "pipefail"), interp.ExecHandlers(sh.intercept))
	if err != nil {
		t.Fatal(err)
	}
	return sh
}

func (sh *shell) withStandIns(example string) string {
	if len(sh.standIns) > 0 {
		var texts []string
		for text := range sh.standIns {
			texts = append(texts, regexp.QuoteMeta(text))
		}
		anyText := regexp.MustCompile(`\b(` + strings.Join(texts, "|") + `)\b`)
		example = anyText.ReplaceAllStringFunc(example, func(text string) string { return sh.standIns[text] })
	}
	if foreignAddress.MatchString(example) {
		sh.t.Fatalf("the story must give another address to this example:\n%s", example)
	}
	return example
}

// run returns the exit status of one command.
func (sh *shell) run(text string) interp.ExitStatus {
	ctx, cancel := context.WithTimeout(sh.t.Context(), farmtest.FarmTimeout)
	defer cancel()
	command := parse(sh.t, text).Stmts[0]
	command.Background = false
	var status interp.ExitStatus
	if err := sh.runner.Run(ctx, command); err != nil && !errors.As(err, &status) {
		sh.t.Fatalf("%s: %v", text, err)
	}
	return status
}

func (sh *shell) intercept(next interp.ExecHandlerFunc) interp.ExecHandlerFunc {
	return func(ctx context.Context, args []string) error {
		if args[0] == "instead" && len(args) == 3 {
			sh.standIns[args[1]] = args[2]
			return nil
		}
		if args[0] != "gavel" {
			return next(ctx, args)
		}
		args = slices.Concat(args, strings.Fields(interp.HandlerCtx(ctx).Env.Get("extra").String()))
		c, _, _ := commands.Root().Find(args[1:]) // the process reports an unknown command
		ready := servers[c.CommandPath()]
		if ready == nil {
			return next(ctx, args)
		}
		usual := ""
		if listen := c.Flag("listen"); listen != nil {
			usual = listen.DefValue
			args = append(args, "--listen", "127.0.0.1:0")
		}
		return sh.serve(ctx, args, usual, ready)
	}
}

// serve starts a server, and waits until it is ready. Later examples get its address in place of the usual one.
func (sh *shell) serve(ctx context.Context, args []string, usual string, ready *regexp.Regexp) error {
	call := interp.HandlerCtx(ctx)
	for _, other := range sh.servers {
		if usual != "" && other.usual == usual && !other.endsWithin(10*time.Second) {
			return fmt.Errorf("%s still listens on %s", other.Args[1:], usual)
		}
	}
	program, err := interp.LookPathDir(call.Dir, call.Env, args[0])
	if err != nil {
		return err
	}
	s := &server{Cmd: exec.Command(program, args[1:]...), usual: usual, ended: make(chan struct{})}
	s.Dir, s.Stdout, s.Stderr = call.Dir, &s.said, &s.said
	for name, v := range call.Env.Each {
		if v.Exported {
			s.Env = append(s.Env, name+"="+v.String())
		}
	}
	if err := s.Start(); err != nil {
		return err
	}
	sh.servers = append(sh.servers, s)
	go func() {
		_ = s.Wait() // end looks at its status
		close(s.ended)
	}()
	for !ready.MatchString(s.said.String()) {
		if s.endsWithin(20*time.Millisecond) || ctx.Err() != nil {
			return fmt.Errorf("it did not get ready: %s", &s.said)
		}
	}
	if usual != "" {
		sh.standIns[usual] = ready.FindStringSubmatch(s.said.String())[1]
	}
	return nil
}

func (s *server) endsWithin(d time.Duration) bool {
	select {
	case <-s.ended:
		return true
	case <-time.After(d):
		return false
	}
}

// end stops the servers, the newest first. Each must end with status 0.
func (sh *shell) end() {
	if sh.runner.Funcs["finally"] != nil && sh.run("finally") != 0 {
		sh.t.Errorf("finally failed: %s", sh.output)
	}
	for _, s := range slices.Backward(sh.servers) {
		_ = s.Process.Signal(syscall.SIGTERM) // the story may have stopped it
		if !s.endsWithin(time.Minute) {
			_ = s.Process.Kill() // its status is reported below
			<-s.ended
		}
		if !s.ProcessState.Success() {
			sh.t.Errorf("gavel %s: %v: %s", s.Args[1:], s.ProcessState, &s.said)
		}
	}
}
