package operating

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/ports"
)

// fileKind is a kind of file of the first coordinator, and what must follow from damage to it.
type fileKind struct {
	name, pattern string
	// own says that the coordinator may refuse to start although it has peers.
	own bool
	// same says that a recovery brings the same bytes back.
	same bool
	// rare says that this test's farm need not have such a file. The tests of its package damage it.
	rare bool
	// as is how a message names the file, unless by its base name.
	as string
	// unseen and unseenAlone list the harms that STORAGE.md names as limits. They must only cause no panic.
	unseen, unseenAlone string
}

const victim, victimStore = "coordinator-1/", "store/coordinators/coordinator-1/"

var fileKinds = []fileKind{
	{name: "configuration", pattern: victim + `coordinator-1\.json`, own: true, unseen: "bit"},
	{name: "genesis", pattern: `genesis\.bin`, own: true},
	{name: "key", pattern: `keys/coordinator-1`, own: true},
	{name: "seal-key", pattern: `keys/coordinator-1-seal`, own: true},
	{name: "cluster-key", pattern: `keys/cluster`, own: true},
	{name: "data-format", pattern: `(` + victim + `|` + victim + `tlog/|` + victimStore + `)data-format`, own: true, as: "data format"},
	{name: "store-owner", pattern: victimStore + `owner\.json`, own: true},
	{name: "certificate", pattern: victim + `self-signed\.(crt|key)`},
	{name: "share", pattern: victim + `beacon-share\.pem`},
	{name: "no-content", pattern: victim + `(log|output|needs-known|uptime|\.reserve|\.gitignore)|` + victimStore + `(engine/LOCK|images/lock|sweep\.lock|\.reserve)`},
	{name: "retention", pattern: victim + `retention`},
	{name: "month-state", pattern: victim + `states/\d{4}-\d\d`},
	{name: "standing", pattern: victim + `standing\.json`, rare: true},
	{name: "run-times", pattern: victim + `run-times`, rare: true},
	{name: "logs-journal", pattern: victim + `logs\.journal`, rare: true},
	{name: "rosters", pattern: victim + `rosters\.bin`, rare: true},
	{name: "unfinished", pattern: victim + `(states/\.state|\.standing|\.run-times)-\d+`, rare: true},
	{name: "raft", pattern: victim + `raft/raft\.db`},
	{name: "snapshot", pattern: victim + `raft/snapshots/.*/state\.bin`},
	{name: "snapshot-meta", pattern: victim + `raft/snapshots/.*/meta\.(json|sha256)`},
	{name: "archive", pattern: victim + `archive\.db`, unseen: "bit"},
	{name: "outbox", pattern: victim + `evidence\.db`, unseen: "bit page"},
	{name: "lineage", pattern: victim + `lineage\.db`, unseen: "bit page"},
	{name: "answers", pattern: victim + `answers\.db`, own: true},
	{name: "sealed", pattern: victim + `tlog/sealed`},
	{name: "checkpoint", pattern: victim + `tlog/checkpoint`},
	{name: "log-status", pattern: victim + `tlog/status\.json`},
	{name: "log-roots", pattern: victim + `tlog/(genesis|trusted_root\.json)`, same: true},
	{name: "tile", pattern: victim + `tlog/tile/.*`, as: "tile/"},
	{name: "log-file", pattern: victim + `tlog/(vsa|manifest|transcript|epoch)/.*`, same: true},
	{name: "bundle", pattern: victim + `tlog/history/.*`, as: "history/"},
	{name: "engine-manifest", pattern: victimStore + `engine/MANIFEST-.*`},
	{name: "engine-marker", pattern: victimStore + `engine/(marker|synced)\..*`, as: "marker."},
	{name: "engine-options", pattern: victimStore + `engine/OPTIONS-.*`},
	{name: "engine-log", pattern: victimStore + `engine/.*\.log`, as: ".log"},
	{name: "engine-table", pattern: victimStore + `engine/.*\.sst`, as: ".sst"},
	{name: "large-blob", pattern: victimStore + `files/.*`, same: true, unseenAlone: "gone"},
	{name: "image", pattern: victimStore + `images/(records|names)/.*`, same: true},
	{name: "image-revision", pattern: victimStore + `images/revisions/.*`},
	{name: "build-log", pattern: victimStore + `logs/.*`, same: true, unseen: "bit page", unseenAlone: "cut gone"},
}

// stoppedFarm is a farm that has built, and is only copied.
type stoppedFarm struct {
	dir          string
	coordinators int
	builds       []string
	files        map[string][]string // by kind
	rows         map[string]bool     // the blobs and grants in the first engine
}

func newStoppedFarm(t *testing.T, coordinators int) *stoppedFarm {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", fmt.Sprint(coordinators))
	s := &stoppedFarm{dir: f.Dir, coordinators: coordinators, files: map[string][]string{}}
	image := t.TempDir()
	if err := os.WriteFile(filepath.Join(image, "file"), []byte("text"), 0o644); err != nil {
		t.Fatal(err)
	}
	f.AddImage("small", "dir:"+image)
	for i := range 2 {
		if i > 0 { // a bundle, a second snapshot and a second table
			ends(t, 0, "store", "gc", "--farm", f.Dir)
			f.Stop()
			f.Start()
		}
		r := f.Submit(fmt.Sprintf("echo building; mkdir out; seq %d 30000 >out/large; echo %[1]d >out/small", i)).Report(client.ExitDone)
		s.builds = append(s.builds, r.Build)
		if proves(t, r.Build, "--farm", f.Dir) != nil {
			t.Fatal(proves(t, r.Build, "--farm", f.Dir))
		}
	}
	farmtest.Eventually(t, func() bool { // a short run may end before the first epoch does
		states, _ := filepath.Glob(filepath.Join(f.Dir, victim, "states", "[0-9]*"))
		return len(states) > 0
	}, "the coordinator saves no state")
	f.Stop()
	s.rows = engineRows(t, s.copy(t))
	mine := regexp.MustCompile(`^(` + victim + `|` + victimStore + `)`)
	err := fs.WalkDir(os.DirFS(s.dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if i := slices.IndexFunc(fileKinds, func(k fileKind) bool { return regexp.MustCompile(`^(` + k.pattern + `)$`).MatchString(path) }); i >= 0 {
			s.files[fileKinds[i].name] = append(s.files[fileKinds[i].name], path)
		} else if mine.MatchString(path) {
			t.Errorf("%s is of a new kind: add it to fileKinds and to STORAGE.md", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// copy copies what the coordinators need, with another directory and another host in their configurations.
func (s *stoppedFarm) copy(t *testing.T) (dir string) {
	dir = t.TempDir()
	host, _, _ := net.SplitHostPort(ports.Apart(t, 1)[0])
	err := fs.WalkDir(os.DirFS(s.dir), ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && strings.HasPrefix(path, "worker"):
			return fs.SkipDir
		case e.IsDir():
			return os.MkdirAll(filepath.Join(dir, path), 0o700)
		case e.Name() == ".reserve":
			return nil
		}
		raw, err := os.ReadFile(filepath.Join(s.dir, path))
		if path == "farm.json" || strings.HasPrefix(e.Name(), "coordinator-") && strings.HasSuffix(path, ".json") {
			raw = []byte(strings.NewReplacer(s.dir, dir, "127.0.0.1", host).Replace(string(raw)))
		}
		return errors.Join(err, os.WriteFile(filepath.Join(dir, path), raw, 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func engineRows(t *testing.T, farm string) map[string]bool {
	rows := map[string]bool{}
	db, err := kv.Open(filepath.Join(farm, victimStore, "engine"), kv.Options{Cache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, table := range []kv.Table{kv.Blobs, kv.KeptBlobs, kv.ImageLayers, kv.Grants} {
		if err := db.Scan(t.Context(), table, nil, func(key, _ []byte) error { rows[fmt.Sprint(table, key)] = true; return nil }); err != nil {
			t.Fatal(err)
		}
	}
	return rows
}

func succeeds(t *testing.T, args ...string) error {
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(20*time.Second))
	defer cancel()
	if code, stdout, stderr := farmtest.Call(ctx, args...); code != 0 {
		return fmt.Errorf("gavel %s ends with %d: %s%s", args[0], code, stdout, stderr)
	}
	return nil
}

// proves downloads the files of a build, and proves one.
func proves(t *testing.T, build string, farm ...string) error {
	dir := filepath.Join(t.TempDir(), "got")
	if err := succeeds(t, append([]string{"download", build, "-o", dir}, farm...)...); err != nil {
		return err
	}
	return succeeds(t, append([]string{"prove", dir + "/out/large", "-o", dir + "/proof"}, farm...)...)
}

// process is a coordinator of a copied farm.
type process struct {
	said  farmtest.SyncBuffer
	ended chan struct{}
	cmd   *exec.Cmd
}

func startCoordinator(t *testing.T, farm string, i int) *process {
	name := fmt.Sprint("coordinator-", i)
	p := &process{ended: make(chan struct{}), cmd: farmtest.Play(t.Context(), "coordinator", "--config", filepath.Join(farm, name, name+".json"))}
	p.cmd.Stderr = &p.said
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = p.cmd.Wait(); close(p.ended) }()
	t.Cleanup(func() {
		<-p.ended
		if said := p.said.String(); strings.Contains(said, "goroutine ") {
			t.Errorf("%s has panicked: %.2000s", name, said)
		}
	})
	return p
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// try damages one file of a copy, and starts its coordinators.
func (s *stoppedFarm) try(t *testing.T, k fileKind, harm faults.Harm) {
	cell := fnv.New64a()
	fmt.Fprint(cell, t.Name())
	random, dir, alone := rand.New(rand.NewPCG(longtest.Seed(t), cell.Sum64())), s.copy(t), s.coordinators == 1
	if len(s.files[k.name]) == 0 {
		t.Fatal("the farm has no such file")
	}
	path := filepath.Join(dir, s.files[k.name][random.IntN(len(s.files[k.name]))])
	whole, _ := os.ReadFile(path)
	var file farmdir.File // clients know only the first coordinator
	farmtest.ReadJSON(t, farmdir.Dir(dir).File(), &file)
	address, farm := file.Endpoints[0], []string{"--farm", dir}
	file.Endpoints, file.Nodes = file.Endpoints[:1], nil
	if err := farmdir.WriteJSON(farmdir.Dir(dir).File(), file); err != nil {
		t.Fatal(err)
	}
	var all []*process
	for i := 2; i <= s.coordinators; i++ {
		all = append(all, startCoordinator(t, dir, i))
	}
	if k.own && !alone { // they share some of these files
		for i := range all {
			farmtest.Eventually(t, func() bool {
				log, _ := os.ReadFile(filepath.Join(dir, fmt.Sprint("coordinator-", i+2), "log"))
				return bytes.Count(log, []byte("msg=serving")) > 2
			}, "the peers run")
		}
	}
	err := os.RemoveAll(path)
	if harmed := harm.Do(whole, random); harmed != nil {
		err = os.WriteFile(path, harmed, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	engine := sizes(filepath.Join(dir, victimStore, "engine"))
	first := startCoordinator(t, dir, 1)
	names := func(text string) bool {
		return strings.Contains(text, filepath.Base(path)) || k.as != "" && strings.Contains(text, k.as)
	}
	unseen := strings.Contains(k.unseen, harm.Name) || alone && strings.Contains(k.unseenAlone, harm.Name)
	lacks := func() error {
		if c, err := net.Dial("tcp", address); err != nil || c.Close() != nil {
			return fmt.Errorf("it does not listen: %w", err)
		}
		if log, _ := os.ReadFile(filepath.Join(dir, victim, "log")); k.name != "no-content" && !unseen && bytes.Count(log, []byte("msg=serving")) <= 2 {
			return errors.New("it does not serve")
		}
		if err := succeeds(t, append([]string{"cluster", "status", "--check"}, farm...)...); err != nil || unseen {
			return err
		}
		if now, _ := os.ReadFile(path); k.same && !bytes.Equal(now, whole) {
			return errors.New("it is healthy, but the file is not back")
		}
		if err := succeeds(t, "audit", "--dir", filepath.Join(dir, victim, "tlog"), "--genesis", filepath.Join(dir, "genesis.bin")); err != nil {
			return err
		}
		if k.name == "month-state" {
			if err := succeeds(t, append([]string{"statement", "--month", filepath.Base(path), "-o", t.TempDir()}, farm...)...); err != nil {
				return err
			}
		}
		return errors.Join(proves(t, s.builds[0], farm...), proves(t, s.builds[1], farm...))
	}
	for began := time.Now(); retry.Pause(t.Context(), 300*time.Millisecond); {
		if err = lacks(); err == nil {
			break
		}
		said := first.said.String()
		if first.hasEnded() {
			if !unseen && (!alone && !k.own || !names(said)) {
				t.Errorf("%s: it ends with: %s", path, said)
			}
			if strings.HasPrefix(k.name, "engine") && (!strings.Contains(said, "gavel restore") || !maps.Equal(engine, sizes(filepath.Join(dir, victimStore, "engine")))) {
				t.Errorf("%s: the engine has changed, or the advice is missing: %s", path, said)
			}
			t.Log("refused")
			return
		}
		if (alone || k.own) && strings.HasPrefix(err.Error(), "gavel cluster ends with 1") && names(err.Error()) {
			t.Log("a fault")
			return
		}
		if time.Since(began) > longtest.Timeout(40*time.Second) {
			log, _ := os.ReadFile(filepath.Join(dir, victim, "log"))
			t.Fatalf("%s: %v\n%s", path, err, log[max(0, len(log)-1500):])
		}
	}
	t.Log("recovered; a limit:", unseen)
	if !strings.HasPrefix(k.name, "engine") {
		return
	}
	_ = first.cmd.Process.Signal(syscall.SIGTERM)
	<-first.ended
	if rows := engineRows(t, dir); !maps.Equal(rows, s.rows) {
		t.Errorf("%s: the engine has %d rows, and had %d", path, len(rows), len(s.rows))
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func sizes(dir string) map[string]int64 {
	all := map[string]int64{}
	for _, e := range must(os.ReadDir(dir)) {
		all[e.Name()] = must(e.Info()).Size()
	}
	return all
}

// With peers a coordinator recovers whole. Alone it recovers, or names the file. It never panics.
func TestEveryKindOfFileIsMendedOrRefusedByName(t *testing.T) {
	t.Parallel()
	type cell struct {
		kind fileKind
		harm faults.Harm
	}
	var cells []cell
	for _, k := range fileKinds {
		for _, harm := range faults.Harms {
			if !k.rare && (k.name != "no-content" && k.name != "engine-marker" || harm.Name == "gone") {
				cells = append(cells, cell{k, harm})
			}
		}
	}
	for _, coordinators := range longtest.Some(t, 1, []int{1, 3}) {
		t.Run(fmt.Sprint(coordinators), func(t *testing.T) {
			t.Parallel()
			s := newStoppedFarm(t, coordinators)
			for _, c := range longtest.Some(t, 3, cells) {
				t.Run(c.kind.name+"/"+c.harm.Name, func(t *testing.T) {
					t.Parallel()
					s.try(t, c.kind, c.harm)
				})
			}
		})
	}
}
