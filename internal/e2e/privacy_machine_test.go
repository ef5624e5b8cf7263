package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"gavel/api"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// The farm does not run as root, because root's builds run as another user and could open no private file anyway.
const (
	ownerID    = 54321 // runs the farm, and builds her projects on it
	customerID = 54322 // has an account
	strangerID = 54323 // has no key
)

// shownDir is a directory that builds see. The farm's mount namespace has a directory of the test there.
const shownDir = "/usr/src"

// machine is a computer with a farm and three users.
type machine struct {
	t        *testing.T
	root     string // holds all files of the test; everybody may list it
	program  string // the directory of a gavel that all users may run
	text     map[canary]string
	searcher *searcher

	owner, operator, customer, stranger *user // operator is the owner, with the home and environment of the workers

	farm    *farmtest.Farm
	private bool
	cluster string
	pages   string                 // the address of the coordinator's HTTP
	clients map[string]*api.Client // by key file

	bazelBuilds map[string]bool // by id
	console     string          // what Bazel has printed
	unpublished []string        // the bundles of the other project
	proxyFlags  string
}

// user runs programs under one user id, with nothing of the test's environment.
type user struct {
	t    *testing.T
	id   int
	home string
	env  []string
}

func newMachine(t *testing.T) *machine {
	machineneeds.Namespaces(t)
	m := &machine{t: t, root: filepath.Dir(t.TempDir()), text: map[canary]string{}, searcher: newSearcher(),
		clients: map[string]*api.Client{}, bazelBuilds: map[string]bool{}}
	m.program = must(os.MkdirTemp("", "gavel-"))(t)
	t.Cleanup(func() { check(t, os.RemoveAll(m.program)) })
	check(t, errors.Join(os.Chmod(m.root, 0o755), os.Chmod(m.program, 0o755), exec.Command("install", os.Args[0], m.program+"/gavel").Run()))
	for _, c := range canaries {
		m.text[c] = rand.Text()
		m.searcher.add(c, []byte(m.text[c]))
	}
	m.owner = m.newUser("owner", ownerID, "DEPLOY_TOKEN="+m.text[environment], "EDITOR="+m.text[environment])
	m.operator = m.newUser("operator", ownerID, "CLOUD_TOKEN="+m.text[workerVariable])
	m.customer = m.newUser("customer", customerID)
	m.stranger = m.newUser("stranger", strangerID)
	m.operator.sh("echo " + m.text[workerHome] + " >notes; mkdir shown")
	return m
}

// newUser makes a home that everybody may list, so that each file which gavel writes must protect itself.
func (m *machine) newUser(name string, id int, env ...string) *user {
	u := &user{t: m.t, id: id, home: filepath.Join(m.root, name)}
	for _, dir := range []string{u.home, u.home + "/tmp"} {
		check(m.t, errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755), os.Chown(dir, id, id)))
	}
	u.env = append(env, farmtest.PlayVariable+"=1", "HOME="+u.home, "TMPDIR="+u.home+"/tmp", "USER="+name, "PATH="+m.program+":/usr/local/bin:/usr/bin:/bin",
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org")
	return u
}

// launcher returns the program that runs its arguments as the operator, after a command of root in a new mount namespace.
// It replaces the first argument by the machine's gavel.
func (m *machine) launcher(prepare string) []string {
	become := fmt.Sprintf("setpriv --reuid=%d --regid=%[1]d --clear-groups env -i '%s'", ownerID, strings.Join(m.operator.env, "' '"))
	return []string{"unshare", "--mount", "sh", "-ec", prepare + "; umask 022; exec " + become + ` gavel "$@"`}
}

// startFarm starts a farm with one coordinator, and gives the customer an account there.
func (m *machine) startFarm(private bool) {
	m.private = private
	args := []string{"--coordinators", "1", "--workers", "6"}
	if private {
		args = []string{"--coordinators", "1", "--workers", "3", "--private"}
	}
	prepare := fmt.Sprintf(`mount --bind %s/shown %s; install -d -o %d "$(dirname "$3")"`, m.operator.home, shownDir, ownerID) // $3 is --dir
	m.farm = farmtest.NewWrapped(m.t, m.launcher(prepare), args...)
	m.owner.env = append(m.owner.env, "GAVEL_FARM="+m.farm.Dir)
	var status struct {
		Cluster string
		LogURL  string `json:"log_url"`
	}
	check(m.t, json.Unmarshal([]byte(m.owner.gavel("gavel cluster status --json")), &status))
	m.cluster = status.Cluster
	m.pages = status.LogURL

	m.customer.gavel("gavel keys new key; gavel login " + m.farm.File().Endpoints[0] + " --key key --cluster " + m.cluster + "; gavel account open carol")
	if private {
		m.owner.gavel("gavel account admit others " + m.customer.home + "/key.pub")
	} else {
		m.owner.gavel("gavel account mint carol 1000")
	}
	m.searchForKeys()
}

// searchForKeys makes the secret bytes of each key of the farm a canary. They are the last 32 bytes of its encoding.
func (m *machine) searchForKeys() {
	for _, name := range must(filepath.Glob(m.farm.Dir + "/keys/*"))(m.t) {
		block, _ := pem.Decode(must(os.ReadFile(name))(m.t))
		if block == nil {
			m.t.Fatalf("%s is no key", name)
		}
		secret := block.Bytes[len(block.Bytes)-32:]
		switch {
		case block.Type == "PUBLIC KEY":
		case strings.HasPrefix(filepath.Base(name), "worker-"):
			m.searcher.add(workerKeys, secret)
		default:
			m.searcher.add(farmKeys, secret)
		}
	}
}

func (u *user) command(script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), farmtest.FarmTimeout) // a cleanup runs commands too
	u.t.Cleanup(cancel)
	c := exec.CommandContext(ctx, "sh", "-ec", script)
	c.Dir = u.home
	c.Env = u.env
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(u.id), Gid: uint32(u.id)}}
	return c
}

// run runs a script in the user's home, and returns its standard output.
func (u *user) run(script string) string {
	u.t.Helper()
	c := u.command(script)
	var said strings.Builder
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		u.t.Fatalf("%s\nends with %v:\n%.3000s\n%s", script, err, out, said.String()[max(0, said.Len()-3000):])
	}
	return string(out)
}

// sh runs a script whose new files only the user may read.
func (u *user) sh(script string) string {
	u.t.Helper()
	return u.run("umask 077\n" + script)
}

// gavel runs a script with the usual umask, which lets everybody read new files.
func (u *user) gavel(script string) string {
	u.t.Helper()
	return u.run("umask 022\n" + script)
}

// as calls do on a thread that has the user's id. The files and sockets that do opens itself are then the user's.
func (u *user) as(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		id := uintptr(u.id)
		for _, call := range [][2]uintptr{{syscall.SYS_SETGROUPS, 0}, {syscall.SYS_SETRESGID, id}, {syscall.SYS_SETRESUID, id}} {
			if _, _, errno := syscall.RawSyscall(call[0], call[1], call[1], call[1]); errno != 0 {
				done <- fmt.Errorf("becoming user %d: %w", u.id, errno)
				return
			}
		}
		done <- do()
	}()
	return <-done
}

// path returns the absolute form of a path in the user's home.
func (u *user) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(u.home, name)
}
