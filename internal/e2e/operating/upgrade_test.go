package operating

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cmd/gavel/cluster"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/longtest"
)

// lastOpenRelease is the last release whose private farms served keys that were not admitted.
const lastOpenRelease = "0472053b"

// A private farm serves only its members. Some parties of an older farm are on no operator's list: a joined coordinator,
// a later treasurer, and a worker that gavel account admit has dropped by accident. The upgrade must cut none of them off.
func TestAnUpgradeRefusesNobodyWhoCouldBuild(t *testing.T) {
	longtest.Long(t)
	c := newCompany(t, buildRelease(t, lastOpenRelease))
	c.everybodyWorks("before the upgrade", c.old)

	for _, name := range []string{"worker-1", "worker-2", "listed"} {
		c.upgradeWorker(name)
		c.everyWorkerBuilds("after " + name)
	}
	// Coordinators at loopback addresses restart together, because the release's Raft has no TLS there.
	coordinators := []string{"coordinator-1", "coordinator-2", "joined"}
	for _, name := range coordinators {
		c.stop(name)
	}
	for _, name := range coordinators {
		c.start(name, today)
	}
	c.awaitCoordinators()
	c.must(today, nil, "cluster", "rules", "newest", "--farm", c.Dir) // the release's rules take no new builds
	c.everybodyWorks("after the coordinators", c.old)

	// The farm's rules have never let a worker register that is on no list. So the admin lists it before its restart.
	c.must(today, nil, "account", "admit", "acme", "--add", "dropped", "--farm", c.Dir)
	c.upgradeWorker("dropped")
	c.everybodyWorks("with today's clients", today)

	c.must(today, nil, "account", "open", "dora", "--key", c.key("dora"), "--farm", c.Dir)
	c.submit(today, nil, "--key", c.key("dora"), "--farm", c.Dir)

	// Without the first coordinator, a majority needs the joined one.
	c.stop("coordinator-1")
	c.everyWorkerBuilds("without coordinator-1")
	c.start("coordinator-1", today)
	c.awaitCoordinators()
	c.Audits()
}

// buildRelease builds the program of a commit.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	source := t.TempDir()
	const script = `git archive -o "$1/source.tar" "$0"; cd "$1"; tar -xf source.tar; go build -ldflags "-s -w" -o gavel ./cmd/gavel`
	c := exec.Command("sh", "-ec", script, commit, source)
	c.Dir = farmtest.Root(t)
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("this test needs a clone with commit %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(source, "gavel")
}

// today stands for the program of this checkout, which the test binary plays.
const today = ""

// company is a private farm that an old release has founded. Its nodes are processes of the test.
type company struct {
	*farmtest.Farm
	old      string // the old release's program
	home     string
	nodes    map[string]*companyNode
	issuer   *issuertest.Issuer
	ci       []string          // the variables of a CI job
	tokens   map[string]string // by owner
	commands int               // makes each build's command new
}

type companyNode struct {
	role, config string
	process      *exec.Cmd // nil while it is stopped
}

func newCompany(t *testing.T, old string) *company {
	asOld := []string{"sh", "-c", `shift; exec "$0" "$@"`, old}
	f := farmtest.NewWrapped(t, asOld, "--private", "--coordinators", "2", "--workers", "2")
	c := &company{Farm: f, old: old, home: t.TempDir(), nodes: map[string]*companyNode{}, issuer: issuertest.New(t)}
	founders := f.File().Nodes
	f.Stop()
	t.Cleanup(func() {
		for name := range c.nodes {
			c.stop(name)
		}
	})
	for _, n := range founders {
		c.add(n.Name, n.Role, filepath.Join(f.Dir, n.Name), newfarm.ConfigName(n.Name))
	}
	c.awaitCoordinators()
	c.joinNodes()
	c.admitUsers()
	return c
}

// joinNodes invites a coordinator and two workers.
func (c *company) joinNodes() {
	join := func(name, role string, inviting []string, flags ...string) {
		dir := filepath.Join(c.home, name)
		printed := strings.Fields(c.oldAdmin(append([]string{"cluster", "invite"}, inviting...)...))
		c.must(c.old, nil, slices.Concat(printed[1:], []string{"--dir", dir, "--name", name}, flags)...)
		c.add(name, role, dir, role+".json")
	}
	join("joined", "coordinator", nil, "--listen", "127.0.0.1:0")
	c.oldAdmin("cluster", "status", "--wait")
	join("listed", "worker", []string{"--worker", "--operator", "racks"})
	join("dropped", "worker", []string{"--worker", "--operator", "acme"})
	for _, name := range []string{"worker-1", "worker-2", "listed", "dropped"} {
		c.awaitWorker(name)
	}
}

// admitUsers adds everybody who is no node. Ann and Ben are in a team with the CI rule. Cleo has replaced her key, and
// Dora has no account yet.
func (c *company) admitUsers() {
	for _, name := range []string{"ann", "ben", "cleo-first", "cleo", "dora", "treasurer"} {
		c.must(c.old, nil, "keys", "new", c.key(name))
	}
	for name, key := range map[string]string{"ann": "ann", "ben": "ben", "cleo": "cleo-first"} {
		c.oldAdmin("account", "open", name, "--key", c.key(key))
	}
	c.oldAdmin("account", "admit", "acme", c.key("ann.pub"), c.key("ben.pub")) // the list loses the worker
	c.oldAdmin("account", "admit", "labs", c.key("cleo-first.pub"), c.key("dora.pub"))
	c.oldAdmin("keys", "rotate", "cleo", c.key("cleo"), "--key", c.key("cleo-first"))
	c.oldAdmin("treasurer", "set", c.key("treasurer.pub"))
	c.ci = strings.Fields(c.oldAdmin("ci", "add", "app", "--github", "acme/app", "--branch", "main", "--issuer", c.issuer.URL, "--payer", "ann", "--lifetime", "1h"))
	c.oldAdmin("team", "set", "web", "ann", "ben", "--ci", "app")
	c.logIn(c.old, c.key("early-job"))
	// The users share a home, so this login tells all of them which farm must answer at these addresses.
	c.must(c.old, nil, "login", strings.Join(c.awaitCoordinators(), ","), "--key", c.key("ann"), "--cluster", c.Led().Cluster)
	c.tokens = map[string]string{}
	for _, name := range []string{"ann", "cleo"} {
		c.tokens[name] = strings.TrimSpace(c.oldAdmin("keys", "token", "--key", c.key(name)))
	}
}

func (c *company) key(name string) string { return filepath.Join(c.home, name) }

func (c *company) command(ctx context.Context, program string, env []string, args ...string) *exec.Cmd {
	command := farmtest.Play(ctx, args...)
	if program != today {
		command = exec.CommandContext(ctx, program, args...)
	}
	command.Env = slices.Concat([]string{farmtest.PlayVariable + "=1", "HOME=" + c.home, "PATH=" + os.Getenv("PATH")}, env)
	return command
}

// try runs a program, and returns its standard output.
func (c *company) try(program string, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.T.Context(), farmtest.FarmTimeout)
	defer cancel()
	var said strings.Builder
	command := c.command(ctx, program, env, args...)
	command.Stderr = &said
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("gavel %s: %w: %s%s", strings.Join(args, " "), err, out, &said)
	}
	return string(out), nil
}

func (c *company) must(program string, env []string, args ...string) string {
	c.T.Helper()
	out, err := c.try(program, env, args...)
	if err != nil {
		c.T.Fatal(err)
	}
	return out
}

func (c *company) oldAdmin(args ...string) string {
	c.T.Helper()
	return c.must(c.old, nil, append(args, "--farm", c.Dir)...)
}

func (c *company) add(name, role, dir, config string) {
	c.nodes[name] = &companyNode{role: role, config: filepath.Join(dir, config)}
	c.start(name, c.old)
}

func (c *company) start(name, program string) {
	n := c.nodes[name]
	process := c.command(context.Background(), program, nil, n.role, "--config", n.config)
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		c.T.Fatal(err)
	}
	n.process = process
}

func (c *company) stop(name string) {
	n := c.nodes[name]
	if n.process == nil {
		return
	}
	if err := errors.Join(n.process.Process.Signal(syscall.SIGTERM), n.process.Wait()); err != nil {
		c.T.Errorf("%s ended with %v", name, err)
	}
	n.process = nil
}

// upgradeWorker restarts a worker with today's program, and waits until it is back.
func (c *company) upgradeWorker(name string) {
	c.T.Log("upgrading", name)
	c.stop(name)
	farmtest.Eventually(c.T, func() bool { return c.workerState(name) != "idle" }, "the farm misses %s", name)
	c.start(name, today)
	c.awaitWorker(name)
}

// awaitCoordinators waits until all coordinators answer and have a leader, and returns their addresses.
func (c *company) awaitCoordinators() (addresses []string) {
	farmtest.Eventually(c.T, func() bool {
		var report cluster.ClusterReport
		out, err := c.try(c.old, nil, "cluster", "status", "--json", "--farm", c.Dir)
		if err != nil || json.Unmarshal([]byte(out), &report) != nil {
			return false
		}
		addresses = nil
		for _, n := range report.Nodes {
			if n.State == "leader" || n.State == "follower" {
				addresses = append(addresses, n.Address)
			}
		}
		return report.Leader != "" && len(addresses) == len(report.Nodes)
	}, "all coordinators answer")
	return addresses
}

func (c *company) workerState(name string) string {
	var workers []client.Worker
	c.Ask(&workers, "worker", "list")
	for _, w := range workers {
		if w.Name == name {
			return w.State
		}
	}
	return ""
}

func (c *company) awaitWorker(name string) {
	farmtest.Eventually(c.T, func() bool { return c.workerState(name) == "idle" }, "%s is ready", name)
}

// logIn logs a new CI job in, and writes its key.
func (c *company) logIn(program, key string) {
	c.T.Helper()
	c.must(program, slices.Concat(c.ci, c.issuer.Runner("push", "refs/heads/main")), "ci", "login", key)
}

// newCommand returns a script that no cache knows, and the text that it prints and writes.
func (c *company) newCommand() (script, text string) {
	c.commands++
	return fmt.Sprintf("echo build %d >out; echo build %[1]d", c.commands), fmt.Sprintln("build", c.commands)
}

// submit builds a new command. It returns the report, and the text that the command has printed.
func (c *company) submit(program string, env []string, flags ...string) (r client.Report, text string) {
	c.T.Helper()
	script, text := c.newCommand()
	source := c.T.TempDir()
	save(c.T, filepath.Join(source, "input"), strings.Repeat(text, 200_000)) // above the 1 MiB that come with an assignment, so each worker must fetch it
	out := c.must(program, env, slices.Concat([]string{"submit", "--json", "--output", "out"}, flags, []string{source, "--", "sh", "-c", script})...)
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Verdict != "agreed" {
		c.T.Fatalf("gavel submit %v printed %s (%v)", flags, out, err)
	}
	return r, text
}

// everyWorkerBuilds orders a build that needs all four workers.
func (c *company) everyWorkerBuilds(when string) {
	c.T.Helper()
	r, _ := c.submit(c.old, nil, "--validators", "3", "--farm", c.Dir)
	agreed := []string{r.Winner}
	for _, seat := range r.Validators {
		if seat.Agreed {
			agreed = append(agreed, seat.Worker)
		}
	}
	slices.Sort(agreed)
	if want := []string{"dropped", "listed", "worker-1", "worker-2"}; !slices.Equal(agreed, want) {
		c.T.Fatalf("%s: the workers %v have built, want %v", when, agreed, want)
	}
}

// everybodyWorks tries each way into the farm, at each coordinator. program is that of the users.
func (c *company) everybodyWorks(when, program string) {
	c.T.Log(when)
	addresses := c.awaitCoordinators()
	c.everyWorkerBuilds(when)
	job := filepath.Join(c.T.TempDir(), "job")
	c.logIn(program, job)
	c.submit(program, c.ci, "--key", job)
	for _, address := range addresses {
		as := func(name string, args ...string) []string {
			return append(args, "--key", c.key(name), "--farm", address)
		}
		c.submit(program, nil, as("cleo")...)
		for _, teammate := range []string{"ann", "early-job"} {
			r, text := c.submit(program, nil, as(teammate)...)
			if log := c.must(program, nil, as("ben", "logs", r.Build)...); log != text {
				c.T.Errorf("%s: at %s Ben reads the log of %s as %q, want %q", when, address, teammate, log, text)
			}
		}
		c.must(program, nil, as("treasurer", "treasurer", "list")...)
		for owner, token := range c.tokens {
			if err := c.execute(address, "authorization", "Bearer "+token); err != nil {
				c.T.Errorf("%s: at %s, with the token of %s: %v", when, address, owner, err)
			}
		}
	}
	c.must(program, nil, "account", "deposit", "ann", "1", "--reference", fmt.Sprint(c.commands), "--key", c.key("treasurer"), "--farm", c.Dir)
	if err := c.execute(c.File().Endpoints[0]); err != nil {
		c.T.Errorf("%s: without a key, on the farm's machine: %v", when, err)
	}
}

// execute builds a new command as Bazel does, with these headers, and reads its output.
func (c *company) execute(address string, headers ...string) error {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(c.T.Context(), headers...), farmtest.FarmTimeout)
	defer cancel()
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	store := repb.NewContentAddressableStorageClient(conn)
	put := func(m proto.Message) (*repb.Digest, error) {
		raw, err := proto.Marshal(m)
		if err != nil {
			return nil, err
		}
		stored, err := store.BatchUpdateBlobs(ctx, upload(raw))
		if err != nil {
			return nil, err
		}
		return cas.Of(raw).Proto(), within(stored)
	}
	script, text := c.newCommand()
	command, err := put(&repb.Command{Arguments: []string{"/bin/sh", "-c", script}, OutputPaths: []string{"out"}})
	if err != nil {
		return err
	}
	action, err := put(&repb.Action{CommandDigest: command, InputRootDigest: cas.Empty.Proto()})
	if err != nil {
		return err
	}
	result, err := resultOf(ctx, conn, action)
	if err != nil {
		return err
	}
	if len(result.GetOutputFiles()) != 1 {
		return fmt.Errorf("the result is %v, want one file", result)
	}
	read, err := store.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{result.OutputFiles[0].Digest}})
	if err == nil && string(read.Responses[0].Data) != text {
		err = fmt.Errorf("the output is %v, want %q", read, text)
	}
	return err
}

// resultOf executes an action, and waits for its result.
func resultOf(ctx context.Context, conn *grpc.ClientConn, action *repb.Digest) (*repb.ActionResult, error) {
	stream, err := repb.NewExecutionClient(conn).Execute(ctx, &repb.ExecuteRequest{ActionDigest: action})
	if err != nil {
		return nil, err
	}
	op, err := stream.Recv()
	for err == nil && !op.Done {
		op, err = stream.Recv()
	}
	if err != nil {
		return nil, err
	}
	answer := new(repb.ExecuteResponse)
	if err := op.GetResponse().UnmarshalTo(answer); err != nil {
		return nil, err
	}
	return answer.Result, status.ErrorProto(answer.Status)
}
