package sim

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"gavel/coordinator/logpublisher"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/powercut"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// cut is the moment just before a sync, when the power fails.
type cut struct {
	during, file string // what the farm does, and the kind of file that is synced
	node         int    // that syncs
	alone        bool   // the other coordinators keep their power
	newNames     bool   // see powercut.Tree.Cut
	images       []powercut.Image

	// What others can have seen by then.
	applied     uint64   // the last entry that any coordinator has applied, and so may have answered
	checkpoints [][]byte // that each coordinator has published
	proved      []proved
	recorded    []build.ID // the builds for which a coordinator has recorded an answer
}

// proved is a build whose summary a client got with its proof.
type proved struct {
	id      build.ID
	summary string
}

// cutter takes a cut at each sync of a farm's coordinators.
type cutter struct {
	farm *farm
	dirs []string
	// survivors has all files of each coordinator after the last build, when all have applied survived entries.
	survivors []powercut.Image
	survived  uint64

	mu       sync.Mutex // guards what follows
	random   *rand.Rand
	trees    []*powercut.Tree
	during   string // what the farm does; no cuts are taken while it is empty
	proved   []proved
	recorded []build.ID
	cuts     []*cut
	err      error
}

func newCutter(f *farm, seed uint64) *cutter {
	c := &cutter{farm: f, random: rand.New(rand.NewPCG(seed, 5))}
	for _, n := range f.nodes {
		c.dirs = append(c.dirs, n.dir(1))
		c.trees = append(c.trees, must(powercut.NewTree(n.dir(1))))
	}
	return c
}

func (c *cutter) synced(link string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name, _ := os.Readlink(link) // the descriptor is open during the sync
	for node, dir := range c.dirs {
		below, ok := strings.CutPrefix(name+"/", dir+"/")
		if !ok {
			continue
		}
		file, _, _ := strings.Cut(strings.Replace(below, "raft/snapshots", "snapshots", 1), "/")
		if !slices.Contains([]string{"raft", "snapshots", storeDir, "evidence.db", "tlog", "tlog.journal", "logs.journal", "answers.db"}, file) {
			file = "another file"
		}
		if file == "snapshots" && c.during == "" {
			c.during = "a snapshot"
		}
		if c.during != "" {
			c.take(node, file, c.during != "a stop" && c.random.IntN(3) == 0)
		}
		c.err = errors.Join(c.err, c.trees[node].Synced(link))
	}
}

// take adds a cut; c.mu is held.
func (c *cutter) take(node int, file string, alone bool) {
	x := &cut{during: c.during, file: file, node: node, alone: alone, newNames: c.random.IntN(2) == 0, proved: c.proved, recorded: c.recorded}
	for i, tree := range c.trees {
		note, errNote := os.ReadFile(filepath.Join(logpublisher.LogDir(c.dirs[i]), tlog.CheckpointPath))
		image, err := tree.Cut(x.newNames)
		x.checkpoints, x.images, c.err = append(x.checkpoints, note), append(x.images, image), errors.Join(c.err, errNote, err)
	}
	c.farm.history.mu.Lock()
	x.applied = c.farm.history.newest
	c.farm.history.mu.Unlock()
	c.cuts = append(c.cuts, x)
}

// begin ends what the farm did with a cut after its last sync, and returns what that was.
func (c *cutter) begin(during string) (ended string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.during != "" {
		c.take(0, "the end", false)
	}
	ended, c.during = c.during, during
	return ended
}

// keepSurvivors waits until no entry has counted without being on all disks. Any two of them are then what a majority has
// that went on without the third.
func (c *cutter) keepSurvivors() {
	behind := func(n *node) bool {
		index, _ := n.machine().Applied()
		return index < c.survived
	}
	for waits := true; waits; waits = slices.ContainsFunc(c.farm.nodes, behind) {
		time.Sleep(time.Millisecond)
		synctest.Wait()
		c.survived = c.farm.history.newest
	}
	for _, dir := range c.dirs {
		c.survivors = append(c.survivors, must(must(powercut.NewTree(dir)).Cut(true)))
	}
}

func (c *cutter) build(by *submitter) {
	p := must(by.build())
	c.mu.Lock()
	c.proved = append(c.proved, p)
	c.mu.Unlock()
	must(0, by.client.Record(by.ctx, p.id[:], true))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recorded = append(c.recorded, p.id)
}

// The coordinators' disks keep only what was synced. The power fails before each sync of an auctioned build, of a
// snapshot and of a stop, for one coordinator or for all three. See "Power cuts" in docs/CONTRIBUTING.md.
func TestAPowerCutLosesNothingThatWasSeen(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed, watch := longtest.Seed(t), watchSyncs(t)
	inBubble(t, func(t *testing.T, dir string) {
		var c *cutter
		err := oneMachine.run(dir, seed, 1, reporter{}, 2, func(s *sites) {
			by := s.submitter(0)
			by.reports = []string{reportFile}
			must(by.build())
			if !s.showsAnEpoch() { // an audit needs one
				t.Error("the first epoch is not published after a minute")
				return
			}
			synctest.Wait()
			c = newCutter(s.farm, seed)
			watch.listen(c.synced)
			c.build(by)
			c.begin("a build")
			c.build(by)
			for builds := 0; c.begin("") != "a snapshot"; builds++ {
				if builds == 100 {
					t.Error("no coordinator takes a snapshot")
					return
				}
				c.build(by)
			}
			c.keepSurvivors()
			c.begin("a stop")
		})
		if err != nil {
			t.Fatal(err)
		}
		c.begin("")
		watch.listen(func(string) {})
		if c.err != nil {
			t.Fatal(c.err)
		}
		kinds := map[string][]*cut{}
		for _, x := range c.cuts {
			kind := x.during + ", at " + x.file
			kinds[kind] = append(kinds[kind], x)
		}
		for _, kind := range []string{"a build, at raft", "a build, at store", "a build, at evidence.db", "a build, at tlog.journal", "a build, at logs.journal", "a build, at answers.db", "a snapshot, at snapshots", "a stop, at tlog"} {
			if len(kinds[kind]) == 0 {
				t.Errorf("no sync was seen during %s", kind)
			}
		}
		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			some := longtest.Some(t, 1, kinds[kind])
			t.Logf("during %s: %d of %d cuts", kind, len(some), len(kinds[kind]))
			for _, x := range some {
				if err := c.check(t, x); err != nil {
					t.Fatalf("a power cut during %s of coordinator %d (alone: %v, with new names: %v): %v", kind, x.node+1, x.alone, x.newNames, err)
				}
			}
		}
	})
}

// showsAnEpoch waits until all coordinators have published the first epoch, and a checkpoint of their whole log.
func (s *sites) showsAnEpoch() bool {
	lacks := func(n *node) bool {
		_, err := os.Stat(filepath.Join(logpublisher.LogDir(n.dir(1)), logleaves.EpochPath(1)))
		return err != nil
	}
	for limit := time.Now().Add(time.Minute); time.Now().Before(limit); {
		shown := !slices.ContainsFunc(s.farm.nodes, lacks)
		time.Sleep(2 * time.Second) // longer than the log pauses before a checkpoint
		if shown {
			return true
		}
	}
	return false
}

// check looks at each disk that has lost its power, and then starts the farm on them.
func (c *cutter) check(t *testing.T, x *cut) error {
	old := c.farm
	f := &farm{dir: must(os.MkdirTemp(old.dir, "cut-")), net: newNetwork(rand.New(rand.NewPCG(1, 1))), history: newHistory(), genesis: old.genesis, members: old.members}
	defer os.RemoveAll(f.dir)
	applied := x.applied
	if x.alone { // the others went on
		applied = c.survived
	}
	f.history.counts, f.history.chains = new(Counts), maps.Clone(old.history.chains)
	maps.DeleteFunc(f.history.chains, func(index uint64, _ raftfsm.ID) bool { return index > applied })
	for i, was := range old.nodes {
		n := &node{farm: f, name: was.name, host: was.host, key: was.key, config: was.config, random: rand.New(rand.NewPCG(uint64(i), 2))}
		f.nodes = append(f.nodes, n)
		if x.alone && i != x.node {
			must(0, c.survivors[i].Write(n.dir(1)))
			continue
		}
		must(0, errors.Join(x.images[i].Write(n.dir(0)), x.images[i].Write(n.dir(1))))
		if err := x.checkDisk(i, n); err != nil {
			return fmt.Errorf("the disk of %s: %w", n.name, err)
		}
	}
	for _, n := range f.nodes {
		n.start()
	}
	err := x.checkFarm(t, f, old.buyers[0], applied)
	(&simulation{farm: f}).close()
	for _, finding := range f.history.wrong() {
		err = errors.Join(err, errors.New(finding))
	}
	cluster := f.genesis.Digest()
	for _, n := range f.nodes {
		if err != nil {
			return err
		}
		err = beginsWith(must(tlog.OpenLog(logpublisher.LogDir(n.dir(1)))), x.checkpoints)
		r, errAudit := audit.Run(t.Context(), tlog.DirSource(logpublisher.LogDir(n.dir(1))), audit.Options{Cluster: &cluster})
		if err = errors.Join(err, errAudit); err == nil && !r.Clean() {
			err = fmt.Errorf("the audit of %s finds: %+v", n.name, r.Deviations)
		}
		for line := range strings.Lines(string(must(os.ReadFile(filepath.Join(n.dir(1), "node.log"))))) {
			if strings.Contains(line, "damage") {
				err = errors.Join(err, fmt.Errorf("%s has found damage: %s", n.name, line))
			}
		}
	}
	return err
}

// checkDisk checks a copy of a coordinator's disk, without peers that could mend it.
func (x *cut) checkDisk(i int, n *node) error {
	log, err := tlog.OpenLog(logpublisher.LogDir(n.dir(0)))
	if err != nil {
		return err
	}
	if own := must(tlog.ReadUnverified(x.checkpoints[i])); log.Published().Size < own.Size {
		return fmt.Errorf("its checkpoint went back from %d to %d leaves", own.Size, log.Published().Size)
	}
	signed := slices.DeleteFunc(slices.Clone(x.checkpoints), func(note []byte) bool { return !strings.Contains(string(note), "/"+n.name+" ") })
	if err := beginsWith(log, signed); err != nil {
		return err
	}
	bound := cosignedSize(n.dir(0))
	for _, note := range signed {
		if size := must(tlog.ReadUnverified(note)).Size; size > bound {
			return fmt.Errorf("it has signed %d leaves, and could sign another history from leaf %d on", size, bound)
		}
	}
	for name, content := range x.images[i] {
		var snapshot raft.SnapshotMeta
		if complete, _ := path.Match("raft/snapshots/*[0-9]/meta.json", name); !complete || json.Unmarshal(content, &snapshot) != nil {
			continue
		}
		if err := logpublisher.StandsAlone(n.dir(0), snapshot.Index, math.MaxUint64, raftfsm.Extent{Items: math.MaxUint64}); err != nil {
			return fmt.Errorf("evidence.db lacks entries of the snapshot at %d: %w", snapshot.Index, err)
		}
	}
	return nil
}

// cosignedSize returns up to which size a coordinator refuses to sign another log than its own.
func cosignedSize(dir string) (size uint64) {
	db := must(bbolt.Open(filepath.Join(dir, "evidence.db"), 0o600, &bbolt.Options{ReadOnly: true}))
	defer db.Close()
	var c boundTo
	must(0, db.View(func(tx *bbolt.Tx) error {
		if raw := tx.Bucket([]byte("meta")).Get([]byte("cosigned")); raw != nil {
			return wire.Decode(raw, &c)
		}
		return nil
	}))
	return c.size
}

type boundTo struct {
	size uint64
	root [32]byte
}

func (b *boundTo) Code(c *wire.Coder) { c.U64(&b.size); c.Bytes32(&b.root) }

// beginsWith checks that a log begins with these checkpoints.
func beginsWith(log *tlog.Log, notes [][]byte) error {
	for _, note := range notes {
		c := must(tlog.ReadUnverified(note))
		if root, err := log.RootAt(c.Size); err != nil || root != c.Root {
			return errors.Join(fmt.Errorf("the log does not begin with the signed checkpoint of %d leaves", c.Size), err)
		}
	}
	return nil
}

// checkFarm waits until each coordinator has applied all that was answered, and proves the last builds as before.
func (x *cut) checkFarm(t *testing.T, f *farm, buyer party, applied uint64) error {
	limit := time.Now().Add(time.Minute)
	for i, n := range f.nodes {
		for index := uint64(0); index < applied; time.Sleep(100 * time.Millisecond) {
			if time.Now().After(limit) {
				return fmt.Errorf("%s has applied %d of the %d entries that were answered", n.name, index, applied)
			}
			if fsm := n.machine(); fsm != nil {
				index, _ = fsm.Applied()
			}
		}
		c := must(f.dial(t.Context(), "10.0.5.1", buyer, i))
		defer c.Close()
		for _, before := range x.proved[max(0, len(x.proved)-2):] {
			now, err := attested(t.Context(), c, before.id)
			if err != nil || now != before {
				return errors.Join(fmt.Errorf("%s does not prove build %x as before", n.name, before.id[:4]), err)
			}
			if err := cmp.Or(hasWholeLog(t.Context(), c, before.id), hasReport(t.Context(), c, before.id)); err != nil {
				return fmt.Errorf("%s, about build %x: %w", n.name, before.id[:4], err)
			}
		}
		if err := listsAnswers(t.Context(), c, x.recorded); err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
	}
	time.Sleep(time.Second) // the logs take what the cut has interrupted
	return nil
}
