package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	imageregistry "github.com/google/go-containerregistry/pkg/registry"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/headline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/imagetest"
	"gavel/internal/testkit/packageregistry"
)

// casesAtOnce is how many cases run side by side. Most of the time they wait for the farm.
const casesAtOnce = 8

// pricedPool is a pool that takes a price and a budget.
const pricedPool = "priced"

// sourceWorkers is enough for a builder, two validators and the panel that pricedPool demands.
const sourceWorkers = 6

// world has the farm and the servers that all cases share.
type world struct {
	*farmtest.Farm
	client           *client.Farm
	cluster, account string
	images           [2]string // their names are tools:0 and tools:1; only the first has variables
	web              string    // it answers /ANY/NAME with NAME
	pypi             *packageregistry.PyPI
	env              []string
}

func newWorld(t *testing.T) *world {
	w := &world{Farm: farmtest.New(t, "--private", "--coordinators", "1", "--workers", fmt.Sprint(sourceWorkers))}
	var err error
	w.client, err = client.ConnectKey(t.Context(), w.Dir, "")
	check(t, err)
	t.Cleanup(func() { w.client.Close() })
	w.cluster, w.account = w.Led().Cluster, w.File().Requester.Account
	w.addPricedPool()
	images := imagetest.Serve(t, imageregistry.New(imageregistry.Logger(log.New(io.Discard, "", 0))))
	images.Push("tools:0", busyboxLayer(t), "PATH=/bin", "MODE=image")
	w.images[0], _ = w.AddImage("tools:0", "docker://"+images.Host+"/tools:0")
	w.images[1], _ = w.AddImage("tools:1", farmtest.Busybox(t, "1"))
	web := httptest.NewServer(http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) { fmt.Fprint(to, path.Base(r.URL.Path)) }))
	t.Cleanup(web.Close)
	w.web = web.URL
	wheels := []string{"py3-none-any"}
	w.pypi, err = packageregistry.NewPyPI(packageregistry.PyPIProject{Name: "greet", Version: "1.0", Wheels: wheels}, packageregistry.PyPIProject{Name: "hello", Version: "2.0", Wheels: wheels})
	check(t, err)
	index := httptest.NewServer(w.pypi)
	t.Cleanup(index.Close)
	w.env = []string{"GAVEL_FARM=" + w.Dir, "GAVEL_ALLOW_TRIAL=1", "XDG_CACHE_HOME=" + t.TempDir()}
	for name, value := range w.pypi.PipSettings(index.URL) {
		w.env = append(w.env, name+"="+value)
	}
	return w
}

func (w *world) addPricedPool() {
	w.Cli(client.ExitDone, "account", "mint", "requester", "100000")
	for i := range sourceWorkers {
		name := fmt.Sprint("worker-", i+1)
		w.Cli(client.ExitDone, "account", "mint", name, "1000")
		w.Cli(client.ExitDone, "worker", "stake", name, "1000")
	}
	w.Cli(client.ExitDone, "pool", "create", pricedPool, "--lane", "spot")
}

// busyboxLayer returns a layer with sh and a few other programs.
func busyboxLayer(t *testing.T) []byte {
	busybox, err := os.ReadFile(strings.TrimPrefix(farmtest.Busybox(t, ""), "dir:") + "/bin/busybox")
	check(t, err)
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	check(t, w.WriteHeader(&tar.Header{Name: "bin/sh", Mode: 0o755, Size: int64(len(busybox))}))
	_, err = w.Write(busybox)
	check(t, err)
	for _, name := range []string{"cat", "mkdir", "touch"} {
		check(t, w.WriteHeader(&tar.Header{Name: "bin/" + name, Typeflag: tar.TypeSymlink, Linkname: "sh"}))
	}
	check(t, w.Close())
	return layer.Bytes()
}

// download returns an entry of the field fetch. The file has the last name of the address as its content.
func (w *world) download(address, to string) string {
	return fmt.Sprintf("%s/%s=sha256:%x=%s", w.web, address, sha256.Sum256([]byte(path.Base(address))), to)
}

// sideBySide runs a subtest for each name, and waits for all of them.
func sideBySide(t *testing.T, names []string, test func(t *testing.T, i int)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, casesAtOnce)
	for i, name := range names {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			t.Run(name, func(t *testing.T) { test(t, i) })
		})
	}
	all.Wait()
}

// table is a table of gavel.toml. Its values are written in TOML.
type table map[string]string

// sourceProject is a clone whose job "app" makes the file that the test checks.
type sourceProject struct {
	*world
	t      *testing.T
	top    string           // the project's directory, in which gavel runs
	file   string           // of the jobs
	tables map[string]table // by their headings
	output string           // in the job's directory
}

// newProject returns a project without a commit. The word makes its actions and its file unique.
func (w *world) newProject(t *testing.T, top, word string) *sourceProject {
	p := &sourceProject{world: w, t: t, top: top, file: "gavel.toml", output: "app"}
	p.tables = map[string]table{"jobs.app": {"command": `"cat in.txt >app"`, "outputs": `["app"]`}}
	for _, dir := range []string{"", "sub/", "twin/"} {
		files.Write(t, top, map[string]string{
			dir + "in.txt": word + "\n", dir + "gen.txt": word, dir + "notes.txt": "notes", dir + "src/a.txt": "a\n", dir + "src/b.txt": "b\n", dir + "src/tool": "#!/bin/sh\n",
			dir + "src/hidden.txt": "hidden", dir + ".gavelignore": "hidden.txt\n",
			dir + "requirements.txt": w.pypi.Locked("greet", "1.0"), dir + "requirements-dev.txt": w.pypi.Locked("hello", "2.0"),
		})
		check(t, os.Chmod(filepath.Join(top, dir, "src/tool"), 0o755))
		check(t, os.Symlink("a.txt", filepath.Join(top, dir, "src/link")))
	}
	files.Write(t, top, map[string]string{".gitignore": "app\napp-*\ngen\nmore\n*.log\n"})
	p.git("init", "-q")
	return p
}

// copyTo returns a copy of the project, with its outputs, in an empty directory.
func (p *sourceProject) copyTo(t *testing.T, top string) *sourceProject {
	check(t, os.CopyFS(top, os.DirFS(p.top)))
	c := *p
	c.t, c.top, c.tables = t, top, map[string]table{}
	for heading, fields := range p.tables {
		c.tables[heading] = maps.Clone(fields)
	}
	return &c
}

// set sets a field of the job "app".
func (p *sourceProject) set(key, format string, args ...any) {
	p.tables["jobs.app"][key] = fmt.Sprintf(format, args...)
}

// limit leaves the job only in.txt and src, so that other commits can have the same action.
func (p *sourceProject) limit() {
	p.set("git", "false")
	p.set("inputs", `["/in.txt", "/src"]`)
}

// addNeed gives the job a directory from the job "gen", with an empty file, an empty directory and a link.
func (p *sourceProject) addNeed() {
	p.set("needs", `["gen"]`)
	p.tables["jobs.gen"] = table{
		"git": "false", "inputs": `["/gen.txt"]`, "outputs": `["gen"]`, "dir": fmt.Sprintf("%q", p.dir()),
		"command": `"mkdir -p gen/void; cat gen.txt >gen/text; touch gen/empty; ln -s text gen/link"`,
	}
}

func (p *sourceProject) addRelease() {
	p.tables["release"] = table{"jobs": `["app"]`, "farm": fmt.Sprintf("%q", p.cluster), "account": fmt.Sprintf("%q", p.account)}
}

// dir returns the job's directory.
func (p *sourceProject) dir() string {
	return path.Clean(strings.Trim(p.tables["jobs.app"]["dir"], `"`))
}

// at returns the place on the disk of a path in the job's directory.
func (p *sourceProject) at(name string) string { return filepath.Join(p.top, p.dir(), name) }

func (p *sourceProject) write(name, content string) {
	files.Write(p.t, p.at("."), map[string]string{name: content})
}

func (p *sourceProject) remove(name string) { check(p.t, os.RemoveAll(p.at(name))) }

func (p *sourceProject) link(name, target string) {
	p.remove(name)
	check(p.t, os.Symlink(target, p.at(name)))
}

func (p *sourceProject) git(args ...string) string {
	p.t.Helper()
	return files.GitIn(p.t, p.top, args...)
}

// commit writes the file of jobs, and commits all changes.
func (p *sourceProject) commit() {
	var text strings.Builder
	for _, heading := range slices.Sorted(maps.Keys(p.tables)) {
		fmt.Fprintf(&text, "[%s]\n", heading)
		for _, key := range slices.Sorted(maps.Keys(p.tables[heading])) {
			fmt.Fprintf(&text, "%s = %s\n", key, p.tables[heading][key])
		}
	}
	files.Write(p.t, p.top, map[string]string{p.file: text.String()})
	p.git("add", "-A")
	p.git("commit", "-q", "--allow-empty", "-m", "a change")
}

// answer is how a command of gavel has ended.
type answer struct {
	args           []string
	status         int
	stdout, stderr string
}

func (a answer) String() string {
	return fmt.Sprintf("gavel %s: exit status %d\n%s%s", strings.Join(a.args, " "), a.status, a.stdout, a.stderr)
}

func (p *sourceProject) gavel(args ...string) answer {
	c := farmtest.Play(p.t.Context(), args...)
	var stdout, stderr strings.Builder
	c.Dir, c.Env, c.Stdout, c.Stderr = p.top, append(c.Env, p.env...), &stdout, &stderr
	err := c.Run()
	if c.ProcessState == nil {
		p.t.Fatal(err)
	}
	return answer{args, c.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

func (p *sourceProject) wants(status int, args ...string) answer {
	p.t.Helper()
	a := p.gavel(args...)
	if a.status != status {
		p.t.Fatalf("want exit status %d: %v", status, a)
	}
	return a
}

// actions has the digests of the actions that a run has submitted. need is empty if the job has none.
type actions struct{ app, need string }

// run runs the job, and asks the farm for the actions of the builds.
func (p *sourceProject) run(flags ...string) (ran actions) {
	p.t.Helper()
	var result struct {
		Jobs []struct {
			Name   string
			Report client.Report
		}
	}
	check(p.t, json.Unmarshal([]byte(p.wants(client.ExitDone, append([]string{"run", "app", "--json"}, flags...)...).stdout), &result))
	for _, job := range result.Jobs {
		id, err := hex.DecodeString(job.Report.Build)
		check(p.t, err)
		b, err := p.client.Farm().GetBuild(p.t.Context(), &gavelv1.GetBuildRequest{Build: id})
		check(p.t, err)
		switch job.Name {
		case "app", "app/1":
			ran.app = hex.EncodeToString(b.ActionDigest)
		case "gen":
			ran.need = hex.EncodeToString(b.ActionDigest)
		}
	}
	if ran.app == "" {
		p.t.Fatalf("the run has no action of the job: %+v", result)
	}
	return ran
}

// verify checks the job's file against the clone.
func (p *sourceProject) verify(flags ...string) answer {
	return p.gavel(append([]string{"verify", p.at(p.output), "--source", "."}, flags...)...)
}

// prove saves a proof of the job's file, and returns the flags that check the file with it.
func (p *sourceProject) prove(dir string) []string {
	p.t.Helper()
	proof := filepath.Join(dir, "app.proof")
	p.wants(client.ExitDone, "prove", p.at(p.output), "--source", ".", "-o", proof)
	return []string{"--proof", proof, "--cluster", p.cluster}
}

// passes demands that a check has accepted the file as a job's. Its first line may have a caveat only about packages,
// and about an image that the job names without its digest.
func (p *sourceProject) passes(a answer) {
	p.t.Helper()
	first, _, _ := strings.Cut(a.stdout, "\n")
	if strings.Contains(first, "packages") || p.tables["jobs.app"]["lock"] == `["requirements.txt"]` { // pip reads settings that the step has chosen
		if !strings.Contains(first, headline.RequestersPackages) {
			p.t.Errorf("the first line must name the packages: %v", a)
		}
		first = strings.NewReplacer(", but "+headline.RequestersPackages, "", ", and "+headline.RequestersPackages, "").Replace(first)
	}
	unpinned := strings.Contains(p.tables["jobs.app"]["image"], "tools:")
	if a.status != client.ExitDone || strings.HasPrefix(first, "verified:") == unpinned || unpinned && !strings.Contains(first, "image") {
		p.t.Errorf("the file must pass as its job's: %v", a)
	}
}

func (p *sourceProject) fails(a answer) {
	p.t.Helper()
	if a.status != client.ExitFailed {
		p.t.Errorf("the file must fail: %v", a)
	}
}
