package operating

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/publictool"
)

const (
	agingStoreBytes = 40 << 20
	// A fill writes more than the store takes. The files in use are used between its builds, so they are never the oldest.
	fillBuilds, fillBytes = 5, 8 << 20
)

// agingRetention is what the founder's configuration says, and no other. No value is a default.
var agingRetention = map[string]string{"retain": "forever", "retain_proofs": "900d", "retain_logs": "90d", "store_lease": "2s"}

// agingFarm is a farm of real processes that an operator looks after, with the manual's commands.
type agingFarm struct {
	t       *testing.T
	random  *rand.Rand
	dir     string
	network string   // the first three numbers of its addresses on the loopback interface
	env     []string // of the coordinators
	program string   // what its nodes run; empty for this binary

	coordinators, workers []*agingNode
	made                  int // how many directories have been named
	admin, requester      string
	inUse                 []releasedFile
	saved                 *savedFarm
}

type agingNode struct {
	name, role, dir string
	process         *exec.Cmd
}

type releasedFile struct {
	build   string
	content []byte
}

type savedFarm struct {
	file  string
	inUse []releasedFile
}

func foundAging(t *testing.T, random *rand.Rand, bucket, old bool) *agingFarm {
	machineneeds.Root(t)
	f := &agingFarm{t: t, random: random, dir: t.TempDir(), network: fmt.Sprintf("127.%d.%d", 20+rand.IntN(80), rand.IntN(256))}
	if old {
		f.program = *releasedGavel
	}
	first := f.node("coordinator")
	args := []string{"cluster", "init", "--private", "--dir", first.dir, "--name", first.name, "--listen", f.network + ".1:7300", "--store-size", fmt.Sprint(agingStoreBytes>>20, "MiB")}
	if bucket {
		s3 := publictool.NewS3(t)
		args, f.env = append(args, "--store", s3.Store), append(f.env, "AWS_ACCESS_KEY_ID="+s3.Access, "AWS_SECRET_ACCESS_KEY="+s3.Secret, "AWS_SESSION_TOKEN=")
	}
	t.Cleanup(f.end)
	f.install(args...)
	var config map[string]any
	farmtest.ReadJSON(t, first.config(), &config)
	for key, value := range agingRetention {
		config[key] = value
	}
	raw, err := json.Marshal(config)
	noError(t, err)
	noError(t, os.WriteFile(first.config(), raw, 0o600))
	f.admin, f.requester = filepath.Join(first.dir, "keys", "admin"), filepath.Join(first.dir, "keys", "requester")
	f.coordinators = append(f.coordinators, f.start(first))
	f.as(f.admin, "cluster", "status", "--wait")
	for range 3 {
		w := f.node("worker")
		join := append(strings.Fields(f.as(f.admin, "cluster", "invite", "--worker", "--operator", "acme"))[1:], "--dir", w.dir, "--name", w.name)
		if said, err := farmtest.OnComputer(t, w.name, f.command(join...)).CombinedOutput(); err != nil {
			t.Fatalf("gavel worker join: %v: %s", err, said)
		}
		f.workers = append(f.workers, f.start(w))
	}
	f.await()
	return f
}

func (f *agingFarm) path(kind string) string {
	f.made++
	return filepath.Join(f.dir, fmt.Sprint(kind, "-", f.made))
}

func (f *agingFarm) node(role string) *agingNode {
	dir := f.path(role)
	return &agingNode{name: filepath.Base(dir), role: role, dir: dir}
}

func (n *agingNode) config() string { return filepath.Join(n.dir, n.role+".json") }

// command is the gavel that the nodes' machines have.
func (f *agingFarm) command(args ...string) *exec.Cmd {
	c := farmtest.Play(context.Background(), args...)
	if f.program != "" {
		c.Path = f.program
	}
	c.Env = append(append(c.Env, f.env...), "HOME="+f.dir, "XDG_DATA_HOME=")
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return c
}

// install runs a command that makes a node's directory.
func (f *agingFarm) install(args ...string) []byte {
	f.t.Helper()
	c, said := f.command(args...), new(bytes.Buffer)
	c.Stderr = said
	out, err := c.Output()
	if err != nil {
		f.t.Fatalf("gavel %s: %v: %s", strings.Join(args[:2], " "), err, said)
	}
	return out
}

// as runs a command with a key at the oldest coordinator, and returns its output.
func (f *agingFarm) as(key string, args ...string) string {
	f.t.Helper()
	at := slices.Index(append(args, "--"), "--")
	out, _ := ends(f.t, client.ExitDone, slices.Concat(args[:at], []string{"--farm", f.coordinators[0].dir, "--key", key}, args[at:])...)
	return out
}

func (f *agingFarm) start(n *agingNode) *agingNode {
	log, err := os.OpenFile(n.dir+".log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	noError(f.t, err)
	defer log.Close()
	n.process = farmtest.OnComputer(f.t, filepath.Base(n.dir), f.command(n.role, "--config", n.config(), "--log-file", "-"))
	n.process.Stderr = log
	noError(f.t, n.process.Start())
	return n
}

func (f *agingFarm) stop(n *agingNode, signal syscall.Signal) {
	f.t.Helper()
	if n.process == nil {
		return
	}
	_ = n.process.Process.Signal(signal) // a removed coordinator has ended by itself
	if err := n.process.Wait(); err != nil && signal != syscall.SIGKILL {
		f.t.Errorf("%s ended with %v", n.name, err)
	}
	n.process = nil
}

func (f *agingFarm) end() {
	for _, n := range slices.Concat(f.workers, f.coordinators) {
		f.stop(n, syscall.SIGTERM)
	}
	logs, _ := filepath.Glob(filepath.Join(f.dir, "*.log")) // the pattern is valid
	for _, log := range logs {
		raw, _ := os.ReadFile(log)
		if f.t.Failed() {
			f.t.Logf("%s:\n%s", filepath.Base(log), raw[max(0, len(raw)-3000):])
		}
	}
}

// await waits, as an operator does, until all coordinators answer and the workers are back.
func (f *agingFarm) await() {
	f.t.Helper()
	f.as(f.admin, "cluster", "status", "--wait", fmt.Sprint("--check=", f.program == "")) // the release's rules are a fault
	farmtest.Eventually(f.t, func() bool { return strings.Count(f.as(f.admin, "worker", "list"), " idle ") == len(f.workers) }, "the workers are back")
}

func (f *agingFarm) noise(size int) []byte {
	raw := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(f.made), byte(f.made >> 8)}).Read(raw) // never fails
	return raw
}

// build runs a script on one input file, and returns the build's id.
func (f *agingFarm) build(input []byte, script string) string {
	f.t.Helper()
	src := f.path("src")
	noError(f.t, os.Mkdir(src, 0o755))
	defer os.RemoveAll(src)
	noError(f.t, os.WriteFile(filepath.Join(src, "in"), input, 0o644))
	var r client.Report
	noError(f.t, json.Unmarshal([]byte(f.as(f.requester, "submit", "--json", "--output", "out", src, "--", "sh", "-c", script)), &r))
	return r.Build
}

// release builds a file that stays in use. It lies in the store's engine, or in a file of its own.
func (f *agingFarm) release() {
	input := f.noise([]int{2 << 10, 200 << 10}[f.random.IntN(2)])
	f.inUse = append(f.inUse, releasedFile{f.build(input, "cat in in >out"), slices.Concat(input, input)})
}

// fill passes more through the store than it takes, as inputs and as logs. The release keeps logs whatever its size.
func (f *agingFarm) fill() {
	for range fillBuilds {
		script := "cksum <in >out"
		if f.program == "" && f.random.IntN(3) == 0 {
			script += fmt.Sprintf("; yes 'trying again' | head -c %d", fillBytes)
		}
		f.build(f.noise(fillBytes), script)
		for _, file := range f.inUse {
			f.download(file)
		}
	}
}

func (f *agingFarm) backup() {
	f.saved = &savedFarm{f.path("backup"), slices.Clone(f.inUse)}
	f.as(f.admin, "backup", f.saved.file)
}

// restore loses all coordinators, and makes the farm again at its first address.
func (f *agingFarm) restore() {
	for _, n := range f.coordinators {
		f.stop(n, syscall.SIGKILL)
	}
	n := f.node("coordinator")
	var r recoveryReport
	noError(f.t, json.Unmarshal(f.install("restore", f.saved.file, "--json", "--dir", n.dir, "--listen", f.network+".1:7300", "--key", f.admin, "--reason", "the site burned"), &r))
	for _, w := range f.workers {
		f.install("cluster", "accept", r.ID, "--dir", w.dir)
	}
	f.coordinators, f.inUse = []*agingNode{f.start(n)}, slices.Clone(f.saved.inUse)
	f.as(f.admin, "account", "admit", "--confirm")
	var status struct{ Leader string }
	noError(f.t, json.Unmarshal([]byte(f.as(f.admin, "cluster", "status", "--wait", "--json")), &status))
	n.name = status.Leader
	f.await()
}

func (f *agingFarm) join() {
	n := f.node("coordinator")
	f.install(append(strings.Fields(f.as(f.admin, "cluster", "invite"))[1:], "--dir", n.dir, "--name", n.name,
		"--listen", fmt.Sprintf("%s.%d:7300", f.network, f.made), "--store-size", fmt.Sprint(agingStoreBytes>>20, "MiB"))...)
	f.coordinators = append(f.coordinators, f.start(n))
	f.await()
}

// remove takes the oldest coordinator out, so that the files in use must come from copies.
func (f *agingFarm) remove() {
	n := f.coordinators[0]
	f.coordinators = f.coordinators[1:]
	f.as(f.admin, "cluster", "remove", n.name)
	late := time.AfterFunc(farmtest.FarmTimeout, func() { _ = n.process.Process.Kill() })
	defer late.Stop()
	noError(f.t, n.process.Wait())
	f.await()
}

func (f *agingFarm) upgrade() {
	f.program = ""
	for _, n := range slices.Concat(f.workers, f.coordinators) {
		f.stop(n, syscall.SIGTERM)
		f.start(n)
	}
	f.as(f.admin, "cluster", "status", "--wait")
	f.as(f.admin, "cluster", "rules", "newest")
	f.await()
}

func (f *agingFarm) sweep() { f.as(f.admin, "store", "gc") }

// restart stops or kills one coordinator, and starts it again.
func (f *agingFarm) restart() {
	n := f.coordinators[f.random.IntN(len(f.coordinators))]
	f.stop(n, []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[f.random.IntN(2)])
	f.start(n)
	f.await()
}

// download returns the path of a new copy of a file.
func (f *agingFarm) download(file releasedFile) string {
	f.t.Helper()
	dir := filepath.Join(f.dir, "downloaded")
	noError(f.t, os.RemoveAll(dir))
	f.as(f.requester, "download", file.build, "-o", dir)
	if got, err := os.ReadFile(filepath.Join(dir, "out")); err != nil || !bytes.Equal(got, file.content) {
		f.t.Fatalf("build %s has %d other bytes: %v", file.build, len(got), err)
	}
	return filepath.Join(dir, "out")
}

func (f *agingFarm) check() {
	f.t.Helper()
	for _, file := range f.inUse {
		path := f.download(file)
		f.as(f.requester, "prove", path, "-o", path+".proof")
	}
	for _, n := range f.coordinators {
		if size := sizeOf(filepath.Join(n.dir, "store")); size > agingStoreBytes*11/10 {
			f.t.Fatalf("the store of %s has %d bytes, and its size is %d", n.name, size, agingStoreBytes)
		}
	}
	if f.program != "" { // the release does not tell its retention
		return
	}
	var status struct {
		Stores []struct{ Retention map[string]string }
	}
	noError(f.t, json.Unmarshal([]byte(f.as(f.admin, "store", "status", "--json")), &status))
	for _, s := range status.Stores {
		if fmt.Sprint(s.Retention) != fmt.Sprint(agingRetention) {
			f.t.Fatalf("a store has the retention %v, want %v", s.Retention, agingRetention)
		}
	}
	if len(status.Stores) != len(f.coordinators) {
		f.t.Fatalf("%d stores answer, want %d", len(status.Stores), len(f.coordinators))
	}
}

// sizeOf adds up the files of a directory that is in use. A file that is deleted meanwhile counts as empty.
func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the callback returns no error
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}
