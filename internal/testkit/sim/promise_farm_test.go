package sim

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/coordinator"
	dialing "gavel/internal/base/dialer"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	genuine "gavel/worker"
)

// layout is the farm that a seed makes up.
type layout struct {
	shape                        uint64
	coordinators, workers, liars int
	lane                         build.Lane
	early, direct                bool // what the coordinators allow
	kind                         int  // how many machines are of the kind "big"
	demanded                     int  // the reader's --validators in a farm with a ring
}

// shapes is how many successive seeds have one farm of each shape.
const shapes = 6

// The farms of these shapes play no deck of lies. See promise_ring_test.go.
const (
	shapeRing       = 4
	shapePersistent = 5
)

// mostDemanded is the highest --validators that a ring is tried with.
const mostDemanded = 4

func layoutOf(seed uint64, random *rand.Rand) layout {
	l := layout{shape: seed % shapes, coordinators: 1, lane: build.LaneHouse, early: true, direct: random.IntN(2) == 0}
	if seed%7 == 0 {
		l.coordinators = 3
	}
	switch l.shape {
	case 0: // three liars or more can validate each other
		l.workers = 12 + random.IntN(5)
	case 1: // most of these have no panel
		l.workers = oneOf(random, 3, 4, 4, 4, 5, 6, 7)
	case 2:
		l.workers = oneOf(random, 6+random.IntN(6), 12+random.IntN(5))
		l.lane = oneOf(random, build.LaneSpot, build.LaneRate, build.LaneBatch, build.LaneLease, build.LaneLottery)
		if seed/shapes%2 == 1 { // so half of these farms, and that of CI, have a market's default pool
			l.lane = build.LaneSpot
		}
		l.early = false
		l.direct = false
	case 3:
		l.workers = 8 + random.IntN(9)
		l.kind = oneOf(random, 3, 4, 8)
	case shapeRing:
		l.demanded = 1 + int(seed/shapes%mostDemanded)
		if testing.Short() { // the least number with which a ring can forge a release and pack a panel
			l.demanded = 3
		}
		l.coordinators = 1
		l.workers = l.demanded + 3
		return l
	case shapePersistent:
		l.coordinators = 1
		l.workers = 12
		l.liars = 3
		return l
	}
	l.liars = l.workers / 4
	if l.liars > 1 && l.shape != 0 && random.IntN(4) == 0 {
		l.liars--
	}
	return l
}

func (l layout) String() string {
	if l.shape == shapeRing {
		return fmt.Sprintf("%d workers, rings of %d and %d liars", l.workers, l.demanded, l.demanded+1)
	}
	return fmt.Sprintf("%d coordinators, %d workers, %d liars, lane %v, direct %t, kind of %d",
		l.coordinators, l.workers, l.liars, l.lane, l.direct, l.kind)
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

// world is the farm of one seed, with the users' machine.
type world struct {
	*sites
	layout
	pool      string
	machines  []*machine
	liars     []*machine
	ledger    *ledger
	tally     *tally
	issuer    *issuertest.Issuer // of the tokens of CI jobs
	accounts  int                // that episodes have taken
	episodes  int                // that have begun
	submitted int                // with gavel submit or gavel release
	played    map[lie]bool
	// own and other are the directories of this farm and of another, which was only founded.
	own, other   string
	otherCluster build.ID
	passed       map[build.ID]bool // the builds whose forgery a checker has passed
	t            *testing.T
}

const (
	usersHost = "10.0.6.1"
	// maxAccounts is enough for all episodes of a seed. Each has its own, so that its checks see no other's results.
	maxAccounts = 49
)

// inWorld calls use with the farm of a seed. It must be called in a bubble, in a process of its own.
func inWorld(t *testing.T, dir string, seed uint64, counts *tally, use func(*world)) {
	ctx, cancel := context.WithCancel(context.Background())
	random := rand.New(rand.NewPCG(seed, 0))
	w := &world{
		sites: &sites{simulation: &simulation{random: random}, ctx: ctx}, layout: layoutOf(seed, random), tally: counts, t: t, passed: map[build.ID]bool{}, played: map[lie]bool{},
		ledger: &ledger{now: &plot{older: map[string]string{}}, lastBuild: map[string]build.ID{}, computations: map[string]*computation{}, written: map[string]bool{}},
	}
	w.ledger.workers = w.workers
	counts.Farm = w.layout.String()
	w.found(dir)
	defer func() {
		cancel()
		w.running.Wait()
		w.close()
	}()
	for _, n := range w.farm.nodes {
		n.config.LocalEarly = w.early
		n.config.LocalDirect = w.direct
		n.config.LogLevel = "warn"
		n.start()
	}
	must(0, w.ready())
	w.hire()
	w.furnish()
	use(w)
}

// found writes the farm, and what its users have on their machine.
func (w *world) found(dir string) {
	market := 0
	house := w.workers
	w.pool = poolHouse
	if w.lane != build.LaneHouse {
		market, house = house, market
		w.pool = "chosen"
	}
	w.farm = must(found(dir, w.random, w.coordinators, market, house, maxAccounts))
	w.own = writeFarmDir(w.farm)
	elsewhere := filepath.Join(dir, "elsewhere")
	must(0, os.Mkdir(elsewhere, 0o755))
	other := must(found(elsewhere, w.random, 1, 0, 3, 0))
	w.other = writeFarmDir(other)
	w.otherCluster = other.genesis.Digest()
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME", "TMPDIR"} {
		must(0, os.Setenv(name, w.newDir()))
	}
	must(0, os.Unsetenv("GAVEL_KEY"))
	must(0, os.Setenv(farmdir.FarmVariable, w.own))
}

// writeFarmDir writes the directory by which users name a farm.
func writeFarmDir(f *farm) string {
	dir := farmdir.Dir(filepath.Join(f.dir, "farm"))
	var file farmdir.File
	for _, n := range f.nodes {
		file.Endpoints = append(file.Endpoints, n.address())
	}
	writeFile(dir.File(), string(must(json.Marshal(file))))
	must(0, coordinator.WriteGenesis(dir.Genesis(), f.genesis))
	return string(dir)
}

// hire starts the workers. The usual ones come first, so that the pool takes the profile that all have.
func (w *world) hire() {
	for i, at := range w.random.Perm(w.workers) {
		m := &machine{worker: w.farm.workers[at], world: w, liar: i < w.layout.liars}
		if m.liar {
			m.rank = claimed
			w.liars = append(w.liars, m)
		} else if w.workers >= 8 && i >= w.workers-2 {
			m.rank = equipped
		}
		w.machines = append(w.machines, m)
	}
	liars := min(w.kind/4, len(w.liars)) // the admin's word also holds for the kind: at most a quarter lies
	for _, m := range slices.Concat(w.liars[:liars], w.honest()[:min(w.kind-liars, len(w.honest()))]) {
		m.big = true
	}
	for rank := range claimed + 1 {
		w.retool(genuine.SandboxNative, slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.rank != rank })...)
	}
}

func (w *world) honest() []*machine { return w.machines[len(w.liars):] }

func (w *world) lies(id build.ID) bool {
	return slices.ContainsFunc(w.liars, func(m *machine) bool { return m.signer.ID == id })
}

// retool starts workers with other tools, and waits until the farm has their classes.
func (w *world) retool(tools string, some ...*machine) {
	for _, m := range some {
		m.boot(tools)
	}
	w.await("the workers to register", func(s *raftfsm.State) bool {
		return !slices.ContainsFunc(some, func(m *machine) bool {
			return !slices.ContainsFunc(s.Workers(), func(r *build.Worker) bool { return r.ID == m.signer.ID && strings.Contains(r.Class, "/"+tools) })
		})
	})
}

// await waits until the state of each coordinator meets a condition.
func (w *world) await(what string, met func(*raftfsm.State) bool) {
	until := time.Now().Add(maxWait)
	for _, n := range w.farm.nodes {
		for done := false; !done; time.Sleep(50 * time.Millisecond) {
			n.machine().Read(func(s *raftfsm.State) { done = met(s) })
			if time.Now().After(until) {
				panic(fmt.Sprintf("waited %v for %s", maxWait, what))
			}
		}
	}
}

// furnish makes the pool, the images and the kind.
func (w *world) furnish() {
	create := []string{"pool", "create", w.pool, "--lane", w.lane.String(), "--shares", poolMarket}
	if w.lane == build.LaneBatch {
		create = append(create, "--epoch", "2s")
	}
	if w.lane != build.LaneHouse {
		w.asAdmin(create...)
	}
	admin := w.connect(w.keyOf("admin"))
	defer admin.Close()
	for rank := range claimed + 1 {
		must(admin.PutImage(w.ctx, fmt.Sprint("tools", rank), "", imageOf(rank)))
	}
	if w.kind > 0 {
		var names []string
		for _, m := range w.machines {
			if m.big {
				names = append(names, m.name)
			}
		}
		must(0, admin.SetKind(w.ctx, "big", names...))
		w.asAdmin("platform", "set", "Pool=big", "kind=big")
	}
}

// setProfile gives the pool the profile of a rank. It reports whether the farm has agreed.
func (w *world) setProfile(rank int) bool {
	admin := w.connect(w.keyOf("admin"))
	defer admin.Close()
	_, err := admin.Do(w.ctx, build.TypeSetPool, &build.SetPool{Name: w.pool, Profile: build.Profile{Number: profileNumbers[rank]}})
	return err == nil
}

// pardon lets the liars work again after the farm has caught them.
func (w *world) pardon() { w.reinstate(w.liars) }

func (w *world) reinstate(some []*machine) {
	if w.lane != build.LaneHouse {
		return
	}
	admin := w.connect(w.keyOf("admin"))
	defer admin.Close()
	for _, m := range some {
		must(admin.Do(w.ctx, build.TypeReinstate, &build.Reinstate{Worker: m.signer.ID}))
	}
}

// newAccount returns the number and the name of an account that has built nothing.
func (w *world) newAccount() (int, string) {
	w.accounts++
	name := fmt.Sprint("requester-", w.accounts)
	if w.lane == build.LaneLottery {
		w.mustRun("ticket", "buy", "300", "--pool", w.pool, "--key", w.keyOf(name))
	}
	return w.accounts - 1, name
}

func (w *world) keyOf(name string) string { return filepath.Join(w.farm.dir, name+".key") }

func (w *world) newDir() string { return must(os.MkdirTemp(w.farm.dir, "")) }

func (w *world) cluster() string {
	id := w.farm.genesis.Digest()
	return hex.EncodeToString(id[:])
}

func (w *world) find(format string, args ...any) { w.farm.history.find(format, args...) }

// maxWait is how long a command or a build may take, in simulated time.
const maxWait = 3 * time.Minute

// usersContext returns the context of a command on the users' machine.
func (w *world) usersContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(dialing.With(w.ctx, w.farm.net.dialer(usersHost)), maxWait)
}

func (w *world) connect(key string) *client.Farm {
	return must(client.ConnectKey(dialing.With(w.ctx, w.farm.net.dialer(usersHost)), w.own, key))
}

// reply is what a checker has said.
type reply struct {
	passes bool
	status int    // of a command
	text   string // for a person
	stdout []byte
}

// gavel runs the program as a user does.
func (w *world) gavel(args ...string) reply {
	ctx, cancel := w.usersContext()
	defer cancel()
	var stdout, stderr bytes.Buffer
	status := commands.Run(ctx, args, &stdout, &stderr)
	text := fmt.Sprintf("$ gavel %s\n%s%sexit status %d", strings.Join(args, " "), &stdout, &stderr, status)
	if ctx.Err() != nil {
		w.find("a command has not ended after %v:\n%s", maxWait, text)
	}
	return reply{status == client.ExitDone, status, text, stdout.Bytes()}
}

func (w *world) mustRun(args ...string) reply {
	r := w.gavel(args...)
	if !r.passes {
		panic(r.text)
	}
	return r
}

func (w *world) asAdmin(args ...string) { w.mustRun(append(args, "--key", w.keyOf("admin"))...) }

// maxPrice is what an order offers in a pool with auctions.
const maxPrice = escrow.One

func writeFile(path, content string) {
	must(0, os.MkdirAll(filepath.Dir(path), 0o755))
	must(0, os.WriteFile(path, []byte(content), 0o644))
}

func writeLink(path, target string) {
	must(0, os.MkdirAll(filepath.Dir(path), 0o755))
	must(0, os.Symlink(target, path))
}
