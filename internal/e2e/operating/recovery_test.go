package operating

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/proof"
	"gavel/coordinator"
	"gavel/internal/farmdir"
	"gavel/internal/node/backup"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/verify/audit"
)

// recoveryReport has the fields that these tests read from gavel restore and gavel cluster recover.
type recoveryReport struct {
	ID       string   `json:"recovery"`
	Cluster  string   `json:"cluster"`
	Entry    uint64   `json:"entry"`
	Stranded []string `json:"stranded"`
}

// ends runs a command that must end with a status, and returns what it printed to standard output and error.
func ends(t *testing.T, code int, args ...string) (stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), farmtest.FarmTimeout)
	defer cancel()
	got, stdout, stderr := farmtest.Call(ctx, args...)
	if got != code {
		t.Fatalf("gavel %s: exit status %d, want %d: %s%s", strings.Join(args, " "), got, code, stdout, stderr)
	}
	return stdout, stderr
}

// failsWith runs a command that must end with a status and say something.
func failsWith(t *testing.T, code int, words string, args ...string) {
	t.Helper()
	if stdout, stderr := ends(t, code, args...); !strings.Contains(stdout+stderr, words) {
		t.Errorf("gavel %s does not say %q: %s%s", strings.Join(args, " "), words, stdout, stderr)
	}
}

func printed[T any](t *testing.T, args ...string) (result T) {
	t.Helper()
	stdout, _ := ends(t, client.ExitDone, append(args, "--json")...)
	if err := json.Unmarshal([]byte(stdout), &result); err != nil {
		t.Fatalf("gavel %s printed %q: %v", strings.Join(args, " "), stdout, err)
	}
	return result
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// endless submits a build that does not end by itself, and returns when a worker has it.
func endless(f *farmtest.Farm) string {
	s := f.Submit("sleep 590; mkdir out")
	id := s.ID()
	f.Until(id, func(r *client.Report) bool { return r.Winner != "" })
	noError(f.T, s.Cmd.Process.Kill())
	_ = s.Cmd.Wait() // it was killed
	return id
}

// logged returns a build once its attestations are saved.
func logged(f *farmtest.Farm, b *client.Report) *client.Report {
	farmtest.Eventually(f.T, func() bool {
		if b.Summary == "" {
			f.Ask(b, "wait", b.Build)
		}
		return b.Summary != ""
	}, "the log has the build")
	return b
}

// auditedPast returns the audit of a farm as soon as it has replayed the newest recovery.
func auditedPast(t *testing.T, farm, id string) (r audit.Report) {
	t.Helper()
	farmtest.Eventually(t, func() bool {
		code, stdout, stderr := farmtest.Call(t.Context(), "audit", "--farm", farm, "--fresh", "--json")
		if code == client.ExitUsage { // the log has no checkpoint or no epoch yet
			return false
		}
		if code != client.ExitDone || json.Unmarshal([]byte(stdout), &r) != nil {
			t.Fatalf("gavel audit: exit status %d: %s%s", code, stdout, stderr)
		}
		n := len(r.Recoveries)
		return n > 0 && r.Recoveries[n-1].ID == id && r.Unpublished == 0 && r.Epochs > 0
	}, "the audit reaches the recovery")
	return r
}

const howToAccept = "gavel cluster accept ID"

// insideEngine returns the offset of a byte in the largest file of a backup's engine. A search for a
// blob's text would fail once the engine has compressed it.
func insideEngine(t *testing.T, archive []byte) (offset int) {
	t.Helper()
	rest := bytes.NewReader(archive)
	entries, largest := tar.NewReader(rest), int64(0)
	for h, err := entries.Next(); err == nil; h, err = entries.Next() {
		if strings.Contains(h.Name, "/engine/") && h.Size > largest {
			largest, offset = h.Size, len(archive)-rest.Len()+int(h.Size/2)
		}
	}
	if largest == 0 {
		t.Fatal("the backup has no file of the engine")
	}
	return offset
}

func TestBackupUnderLoadRestoresAndAudits(t *testing.T) {
	t.Parallel()
	f, tmp := farmtest.New(t, "--coordinators", "3", "--workers", "8"), t.TempDir()
	at := func(name string) string { return filepath.Join(tmp, name) }
	many := map[string]string{}
	for i := range 40 { // they go into the engine
		many[fmt.Sprint("in/", i)] = fmt.Sprint("content ", i)
	}
	early := f.SubmitFiles(farmtest.Honest, many).Report(client.ExitDone)
	running := endless(f)
	var load []*farmtest.Submission
	for i := range 4 {
		load = append(load, f.Submit(fmt.Sprint(farmtest.Honest, "echo ", i, " > out/n")))
	}
	load[0].ID()
	head := printed[backup.Head](t, "backup", at("b.tar"), "--farm", f.Dir)
	if !slices.Contains(head.Keys, "cluster") || slices.ContainsFunc(head.Keys, func(k string) bool { return k == "admin" || strings.HasPrefix(k, "coordinator") }) {
		t.Errorf("the backup has the keys %v", head.Keys)
	}
	failsWith(t, client.ExitUsage, "only the admin and the coordinators", "backup", at("other.tar"), "--farm", f.Dir, "--key", farmdir.Dir(f.Dir).Key("requester"))
	for _, s := range load {
		s.Report(client.ExitDone)
	}
	var lost *client.Report
	for i := range 2 {
		lost = f.Submit(fmt.Sprint(farmtest.Honest, "echo late ", i, " > out/n")).Report(client.ExitDone)
	}
	ends(t, client.ExitDone, "download", lost.Build, "--farm", f.Dir, "-o", at("lost"))
	lost, early = logged(f, lost), logged(f, early)
	f.Stop()
	var before audit.Request
	noError(t, proof.FindLog(t.Context(), farmdir.Dir(f.Dir), "", &before))
	kept := filepath.Join(before.Served, "checkpoint") // the longest

	admin, dir := farmdir.Dir(f.Dir).Key("admin"), at("restored")
	raw, err := os.ReadFile(at("b.tar"))
	noError(t, err)
	raw[insideEngine(t, raw)] ^= 1
	noError(t, os.WriteFile(at("rotten.tar"), raw, 0o600))
	failsWith(t, client.ExitFailed, "does not match its checksum", "restore", at("rotten.tar"), "--dir", dir, "--key", admin)
	failsWith(t, client.ExitUsage, "nothing was restored: a recovery needs the admin's key", "restore", at("b.tar"), "--dir", dir, "--key", farmdir.Dir(f.Dir).Key("requester"))
	here, err := os.Getwd()
	noError(t, err)
	relative, err := filepath.Rel(here, dir) // the configurations of gavel up have whole paths
	noError(t, err)
	r := printed[recoveryReport](t, "restore", at("b.tar"), "--dir", relative, "--key", admin, "--listen", "127.0.0.1:0")
	if !slices.ContainsFunc(r.Stranded, func(id string) bool { return strings.HasPrefix(id, running) }) || r.Entry != head.Entry {
		t.Errorf("the restore reports %+v", r)
	}
	g := farmtest.Existing(t, dir)
	g.Cli(client.ExitDone, "account", "admit", "--confirm", "--key", admin)
	g.Cli(client.ExitDone, "cluster", "status", "--wait")
	next := logged(g, g.SubmitFiles(farmtest.Honest+"cp in/7 out", many).Report(client.ExitDone))
	g.Balanced()
	ends(t, client.ExitDone, "download", early.Build, "--farm", dir, "-o", at("early"))
	ends(t, client.ExitDone, "download", next.Build, "--farm", dir, "-o", at("next"))
	report := auditedPast(t, dir, r.ID)
	t.Logf("the backup of entry %d had %d builds, of which %d were stranded; the audit of the restored farm replayed %d entries and %d builds, and nothing deviates",
		head.Entry, head.Builds, len(r.Stranded), report.Entries, report.Builds+report.Undelivered)

	ends(t, client.ExitDone, "audit", "export", "--farm", dir, "-o", at("after"))
	failsWith(t, client.ExitUsage, howToAccept, "audit", "--dir", at("after"), "--fresh")
	ends(t, client.ExitDone, "audit", "--dir", at("after"), "--fresh", "--recovery", r.ID, "--cluster", report.Cluster)
	failsWith(t, client.ExitFailed, "which lost the last", "audit", "--dir", at("after"), "--fresh", "--recovery", r.ID, "--since", kept)
	verify := func(b *client.Report, out string, more ...string) []string { // the old directory knows no recovery
		return append([]string{"verify", b.Summary, at(out + "/out/hello"), "--farm", f.Dir}, more...)
	}
	ends(t, client.ExitDone, verify(early, "early")...)
	ends(t, client.ExitDone, verify(early, "early", "--status", at("after/status.json"), "--recovery", r.ID)...)
	failsWith(t, client.ExitFailed, howToAccept, verify(next, "next")...)
	ends(t, client.ExitDone, verify(next, "next", "--recovery", r.ID)...)
	failsWith(t, client.ExitFailed, "lost in recovery "+r.ID[:12], verify(lost, "lost", "--status", at("after/status.json"), "--recovery", r.ID)...)
	failsWith(t, client.ExitFailed, "lost its build in recovery "+r.ID[:12], "verify", at("lost/out/n"), "--farm", dir)

	// Only the farm's directory has the id. The index of files was not in the backup.
	old, recovered := at("early/out/hello"), "RECOVERED: you accept recovery "+r.ID[:12]
	failsWith(t, client.ExitDone, recovered, "verify", old, "--farm", dir)
	ends(t, client.ExitDone, "prove", old, "--farm", dir, "-o", at("old.proof"))
	failsWith(t, client.ExitFailed, howToAccept, "verify", old, "--proof", at("old.proof"), "--farm", f.Dir)
	failsWith(t, client.ExitDone, recovered, "verify", old, "--proof", at("old.proof"), "--farm", f.Dir, "--recovery", r.ID)

	// A directory remembers the recovery once it has met the farm, so each command gets a new one.
	for _, args := range [][]string{{"prove", old, "-o", at("old.proof")}, {"prove", old, "--statement"}, {"confirm", old}, {"confirm"}} {
		user := t.TempDir()
		for _, name := range []string{"farm.json", "genesis.bin"} {
			noError(t, os.Link(filepath.Join(dir, name), filepath.Join(user, name)))
		}
		args = append(args, "--farm", user, "--key", farmdir.Dir(dir).Key("requester"))
		failsWith(t, client.ExitUsage, howToAccept, args...)
		ends(t, client.ExitDone, append(args, "--recovery", r.ID)...)
	}
}

// machines is a farm of gavel cluster init, with a directory and a process for each node.
type machines struct {
	t     *testing.T
	top   string
	admin string
	nodes map[string]*exec.Cmd
}

func (m *machines) at(name string) string { return filepath.Join(m.top, name) }

func (m *machines) start(name, role string) {
	c := farmtest.Play(context.Background(), role, "--config", m.at(name+"/"+role+".json"))
	noError(m.t, farmtest.OnComputer(m.t, name, c).Start())
	m.nodes[name] = c
}

func (m *machines) kill(names ...string) {
	for _, name := range names {
		_, _ = m.nodes[name].Process.Kill(), m.nodes[name].Wait() // it may have ended
		delete(m.nodes, name)
	}
}

func (m *machines) invitation(by string, flags ...string) string {
	line, _ := ends(m.t, client.ExitDone, append([]string{"cluster", "invite", "--farm", m.at(by), "--key", m.admin}, flags...)...)
	return strings.Fields(line)[3]
}

func (m *machines) join(name, by string) {
	ends(m.t, client.ExitDone, "cluster", "join", m.invitation(by), "--dir", m.at(name), "--name", name, "--listen", "127.0.0.1:0")
	m.start(name, "coordinator")
	ends(m.t, client.ExitDone, "cluster", "status", "--wait", "--farm", m.at(by), "--key", m.admin)
}

// user returns the farm as the first machine's directory has it, once all workers are there.
func (m *machines) user() *farmtest.Farm {
	f := &farmtest.Farm{T: m.t, Dir: m.at("user")}
	farmtest.Eventually(m.t, func() bool {
		code, list, _ := farmtest.Call(m.t.Context(), "worker", "list", "--farm", f.Dir)
		return code == client.ExitDone && strings.Count(list, "idle") == 3
	}, "the workers are idle")
	return f
}

func (m *machines) accept(id string) {
	for _, name := range []string{"user", "w1", "w2", "w3"} {
		ends(m.t, client.ExitDone, "cluster", "accept", id, "--dir", m.at(name))
	}
}

// replaceAdminKey has two coordinators and the new key sign, each from its own directory.
func (m *machines) replaceAdminKey() {
	next := m.at("admin-2")
	ends(m.t, client.ExitDone, "keys", "new", next)
	line, _ := ends(m.t, client.ExitDone, "keys", "vouch", next+".pub", "--farm", m.at("two"))
	line, _ = ends(m.t, client.ExitDone, "keys", "vouch", next+".pub", line, "--key", next)
	failsWith(m.t, client.ExitDone, "1 of 2 have signed", "keys", "vouch", next+".pub", line, "--farm", m.at("two"))
	failsWith(m.t, client.ExitUsage, "nothing was signed", "keys", "vouch", m.admin+".pub", line, "--farm", m.at("three"))
	failsWith(m.t, client.ExitDone, "is now the admin's key", "keys", "vouch", next+".pub", line, "--farm", m.at("three"))
	m.admin = next
}

// Two of three coordinators are lost, and the third goes on. Later all are lost, and an older backup goes on.
// The workers run all the time.
func TestSurvivorBuildsAgain(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	m := &machines{t: t, top: t.TempDir(), nodes: map[string]*exec.Cmd{}}
	t.Cleanup(func() {
		for name := range m.nodes {
			m.kill(name)
		}
		logs, _ := filepath.Glob(m.at("*/*/node.log"))
		workers, _ := filepath.Glob(m.at("w1/*.log"))
		for _, path := range append(logs, workers...) {
			raw, _ := os.ReadFile(path)
			if t.Failed() {
				t.Logf("%s:\n%s", path, raw[max(0, len(raw)-3000):])
			}
		}
	})
	m.admin = m.at("one/keys/admin")
	ends(t, client.ExitDone, "cluster", "init", "--dir", m.at("one"), "--name", "one", "--listen", "127.0.0.1:0", "--private")
	m.start("one", "coordinator")
	if code, _, stderr := farmtest.Call(t.Context(), "cluster", "status", "--wait", "--farm", m.at("one")); code != client.ExitDone {
		t.Fatalf("gavel cluster status --wait ends with %d: %s", code, stderr)
	}
	noError(t, os.Mkdir(m.at("user"), 0o700))
	for _, name := range []string{"farm.json", "genesis.bin"} {
		noError(t, os.Link(m.at("one/"+name), m.at("user/"+name)))
	}
	m.join("two", "one")
	m.join("three", "one")
	for _, name := range []string{"w1", "w2", "w3"} {
		ends(t, client.ExitDone, "worker", "join", m.invitation("one", "--worker", "--operator", name), "--dir", m.at(name), "--name", name)
		m.start(name, "worker")
	}
	former := m.admin
	m.replaceAdminKey()
	f := m.user()
	early := f.Submit(farmtest.Honest).Report(client.ExitDone)
	ends(t, client.ExitDone, "backup", m.at("b.tar"), "--farm", m.at("three"), "--key", m.at("three/keys/coordinator"))
	running := endless(f)
	failsWith(t, client.ExitUsage, "another process holds it", "cluster", "recover", "--dir", m.at("two"), "--key", m.admin)
	farmtest.Eventually(t, func() bool {
		status := printed[cluster.ClusterReport](t, "cluster", "status", "--farm", f.Dir)
		return len(status.Nodes) == 3 && status.Nodes[0].Index == status.Nodes[1].Index && status.Nodes[1].Index == status.Nodes[2].Index
	}, "the survivor knows of the build")
	m.kill("two", "three")
	failsWith(t, client.ExitUsage, "still answer: one", "cluster", "recover", "--dir", m.at("two"), "--key", m.admin)
	m.kill("one")
	failsWith(t, client.ExitUsage, "needs the admin's key", "cluster", "recover", "--dir", m.at("two"), "--key", former)

	began := time.Now()
	r := printed[recoveryReport](t, "cluster", "recover", "--dir", m.at("two"), "--key", m.admin, "--reason", "two disks lost")
	m.start("two", "coordinator")
	farmtest.Eventually(t, func() bool {
		code, _, said := farmtest.Call(t.Context(), "builds", "--farm", f.Dir)
		return code == client.ExitUsage && strings.Contains(said, howToAccept) && !strings.Contains(said, r.ID)
	}, "a user without the id is told how to go on")
	m.accept(r.ID)
	m.user().Submit(farmtest.Honest + "echo again > out/n").Report(client.ExitDone)
	t.Logf("the survivor has built again %v after gavel cluster recover began", time.Since(began).Round(100*time.Millisecond))
	failsWith(t, client.ExitUnverified, "nothing is charged", "wait", running, "--farm", f.Dir)
	ends(t, client.ExitDone, "download", early.Build, "--farm", f.Dir, "-o", m.at("early"))

	m.start("one", "coordinator") // they were not lost after all, and are a majority
	m.start("three", "coordinator")
	farmtest.Eventually(t, func() bool {
		return coordinator.Removed(m.at("one/coordinator")) || coordinator.Removed(m.at("three/coordinator"))
	}, "the former majority ends itself")
	m.kill("one", "three")
	m.join("four", "two")
	f.Submit(farmtest.Honest + "echo with four > out/n").Report(client.ExitDone)
	auditedPast(t, f.Dir, r.ID)

	file, err := farmdir.Dir(m.at("two")).Read()
	noError(t, err)
	m.kill("two", "four")
	r = printed[recoveryReport](t, "restore", m.at("b.tar"), "--dir", m.at("five"), "--key", m.admin, "--listen", "127.0.0.1:0")
	m.moveTo("five", file.Endpoints[0])
	m.start("five", "coordinator")
	m.accept(r.ID)
	ends(t, client.ExitDone, "account", "admit", "--confirm", "--farm", m.at("user"), "--key", m.admin)
	ends(t, client.ExitDone, "cluster", "status", "--wait", "--farm", m.at("user"), "--key", m.admin)
	m.user().Submit(farmtest.Honest + "echo restored > out/n").Report(client.ExitDone)
	ends(t, client.ExitDone, "download", early.Build, "--farm", f.Dir, "-o", m.at("early-again"))
	auditedPast(t, f.Dir, r.ID)
}

// moveTo gives a coordinator an address that the workers know, and tells the user. --listen would also take
// two ports above that one, which may be in use.
func (m *machines) moveTo(name, address string) {
	config, user := m.at(name+"/coordinator.json"), farmdir.Dir(m.at("user"))
	c, err := coordinator.LoadConfig(config)
	noError(m.t, err)
	file, err := user.Read()
	noError(m.t, err)
	c.Peers[0].Address, file.Endpoints = address, []string{address}
	noError(m.t, errors.Join(farmdir.WriteJSON(config, &c), farmdir.WriteJSON(user.File(), file)))
}
