package service

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/disk"
	"gavel/cas/server"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/images"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/storage"
	"gavel/internal/testkit/fsmtest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// party is a participant with a client of its own.
type party struct {
	fsmtest.Key
	*api.Client
	blobs      *client.Client
	imageBlobs *client.Client // of images
}

// farm is a cluster of one coordinator with the keys of all participants, served on the
// loopback address. The test plays Raft and the coordinator's loops.
type farm struct {
	*fsmtest.Driver
	rules     build.Rules
	pool      string // of the workers
	t         *testing.T
	server    *Server
	seal      *seal.PrivateKey
	share     beacon.Share
	address   string
	imageDir  string // of the registry
	store     *disk.Store
	kept      *disk.Store
	requester *party
	stranger  *party
	workers   []*party

	mu      sync.Mutex // guards what follows
	archive map[build.ID]*build.Build
	log     *logpublisher.Publisher // what requesters are shown of
	down    error                   // what Propose answers instead
	tries   int
}

const workersOfFarm = 5

// size is the number of workers. A pool with prices needs two validators and a panel.
func (f *farm) size() int {
	if f.pool == "spot" {
		return 8
	}
	return workersOfFarm
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newFarm(t *testing.T) *farm { return newFarmUnder(t, build.NewestRules) }

// newFarmUnder is newFarm under the given rules; 0 means the first.
func newFarmUnder(t *testing.T, rules build.Rules) *farm {
	t.Helper()
	key, err := seal.GenerateKey()
	check(t, err)
	return newFarmOf(t, rules, "house", key)
}

// newFarmOf is newFarmUnder with the workers' pool and the coordinator's sealing key.
func newFarmOf(t *testing.T, rules build.Rules, pool string, key *seal.PrivateKey) *farm {
	t.Helper()
	f := &farm{t: t, rules: rules, pool: pool, seal: key, archive: make(map[build.ID]*build.Build)}
	f.Driver = fsmtest.Start(t, f.genesis())
	f.share = f.GenerateKeys("coordinator", key.HPKE())
	var err error
	dir := t.TempDir()
	f.store, err = disk.Open(filepath.Join(dir, "blobs"), disk.Options{Cache: true, RecordUse: storage.UseEvery(storage.DefaultRetention)})
	check(t, err)
	f.kept, err = disk.Open(filepath.Join(dir, "kept"), disk.Options{Cache: true})
	check(t, err)
	accounts := visibility.NewAccounts(kvtest.Open(t))
	logs, err := OpenLogs(filepath.Join(dir, "logs"))
	check(t, err)
	f.imageDir = filepath.Join(dir, "images")
	registry, err := images.Open(f.imageDir)
	check(t, err)
	imageBlobs, err := disk.Open(filepath.Join(dir, "imageBlobs"), disk.Options{Cache: true})
	check(t, err)
	served := Store{f.store, f.kept}
	blobs := NewBlobs(served, accounts, registry, imageBlobs, f.FSM)
	f.server = New(Config{
		Name: "coordinator-1", Signer: fsmtest.Key("coordinator"), FSM: f.FSM, Consensus: f, Duties: f, Archive: f,
		Blobs: blobs, Evidence: evidence{f: f}, Logs: logs, Log: slog.New(slog.DiscardHandler),
	})
	s := grpc.NewServer(grpc.MaxRecvMsgSize(api.MaxMessageBytes), grpc.StreamInterceptor(revokedstreams.Streams))
	f.server.Register(s)
	storage := server.New(server.Config{
		Instance: server.Instance{Store: served, Access: blobs.Access()}, AccountFrom: f.server.Caller, Log: slog.New(slog.DiscardHandler),
		Instances: map[string]server.Instance{api.ImagesInstance: {Store: imageBlobs, Access: blobs.ImageAccess()}},
	})
	storage.Register(s)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	f.address = l.Addr().String()
	go s.Serve(l)
	t.Cleanup(func() { s.Stop(); storage.Close() })
	f.requester, f.stranger = f.dial("requester"), f.dial("stranger")
	for i := range f.size() {
		f.workers = append(f.workers, f.dial(workerName(i)))
		f.register(i)
	}
	return f
}

// evidence is a transparency log that is empty until a test fills it.
type evidence struct {
	Evidence
	f *farm
}

func (e evidence) Lookup(id build.ID) (*logpublisher.Logged, error) {
	e.f.mu.Lock()
	log := e.f.log
	e.f.mu.Unlock()
	if log == nil {
		return nil, nil
	}
	return log.Lookup(id)
}

func workerName(i int) string { return fmt.Sprintf("worker-%d", i+1) }

func (f *farm) genesis() *raftfsm.Genesis {
	g := fsmtest.NewGenesis(
		build.Pool{Name: "house", Lane: build.LaneHouse, Domain: build.DomainMachine},
		build.Pool{Name: "spot", Lane: build.LaneSpot, Domain: build.DomainOperator},
	)
	g.Rules = f.rules
	g.Drop = 10_000 * escrow.One
	fsmtest.AddCoordinator(g, "coordinator", "coordinator-1", "c", f.seal.Public())
	fsmtest.AddFounders(g, escrow.Requester, "requester", "stranger")
	for i := range f.size() {
		worker := fsmtest.Key(workerName(i))
		fsmtest.AddFounders(g, escrow.Worker, worker)
		fsmtest.Admit(g, worker.ID(), fmt.Sprintf("operator-%d", i+1), fmt.Sprintf("machine-%d", i+1))
	}
	return g
}

func (f *farm) dial(name string) *party {
	f.t.Helper()
	p := &party{Key: fsmtest.Key(name)}
	var err error
	p.Client, err = api.Dial(f.t.Context(), api.Options{Endpoints: []string{f.address}, Signer: p.Key, Timeout: 2 * time.Second})
	check(f.t, err)
	f.t.Cleanup(func() { p.Client.Close() })
	p.blobs, err = client.New([]grpc.ClientConnInterface{p.CASConn()}, client.Options{})
	check(f.t, err)
	p.imageBlobs, err = client.New([]grpc.ClientConnInterface{p.CASConn()}, client.Options{Instance: api.ImagesInstance})
	check(f.t, err)
	return p
}

func (f *farm) register(i int) {
	f.t.Helper()
	var stated build.Sandbox
	if f.rules.Has(build.RuleOneProfile) {
		stated.Profiles = []build.Profile{{Number: 1}}
	}
	_, err := f.workers[i].Do(f.t.Context(), build.TypeRegister, &build.Register{
		Key: f.workers[i].PublicPKIX(), Name: workerName(i), Pool: f.pool, Operator: fmt.Sprintf("operator-%d", i+1),
		Machine: fmt.Sprintf("machine-%d", i+1), Class: "linux/amd64/v3", Platforms: []string{"host"}, Slots: 1, Sandbox: stated,
	})
	check(f.t, err)
}

// Propose implements Consensus.
func (f *farm) Propose(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	f.mu.Lock()
	f.tries++
	down := f.down
	f.mu.Unlock()
	if down != nil {
		return nil, 0, down
	}
	return f.Driver.Propose(ctx, commands)
}

// ProposeHere implements Consensus.
func (f *farm) ProposeHere(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	return f.Propose(ctx, commands)
}

// Status implements Consensus.
func (f *farm) Status() consensus.Status {
	return consensus.Status{State: "leader", Term: 1, Leader: consensus.Peer{Name: "coordinator-1"}}
}

// TakePartial implements Duties.
func (f *farm) TakePartial(build.ID, raftfsm.Demand, beacon.Partial) error { return nil }

// VouchMismatch implements Duties.
func (f *farm) VouchMismatch(context.Context, build.ID, build.ID) ([]byte, error) {
	return nil, fmt.Errorf("it matches")
}

// VouchStored implements Duties.
func (f *farm) VouchStored(context.Context, build.ID, build.ID) ([]byte, error) {
	return []byte{1}, nil
}

func (*farm) NextTry(build.ID) (build.ID, error) { return build.ID{}, nil }

// Get implements Archive.
func (f *farm) Get(id build.ID) (*build.Build, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if b, ok := f.archive[id]; ok {
		return b, nil
	}
	return nil, farmtasks.ErrNotArchived
}

// draw makes all beacon signatures that the state asks for.
func (f *farm) draw() {
	f.t.Helper()
	for {
		var commands []build.Command
		f.FSM.Read(func(s *raftfsm.State) {
			for _, d := range s.Demands() {
				msg := d.Message(s.Cluster())
				sig, err := s.Keys().Group.Combine(msg, []beacon.Partial{f.share.Sign(msg)})
				check(f.t, err)
				commands = append(commands, build.Command{Version: build.Version, Type: build.TypeBeacon, Payload: wire.Encode(&build.Beacon{Purpose: d.Purpose, Build: d.Build, Round: d.Round, Signature: sig})})
			}
		})
		if len(commands) == 0 {
			return
		}
		for _, o := range f.Apply(commands...) {
			if o.Code != build.Done {
				f.t.Fatalf("beacon: %s", o.Detail)
			}
		}
	}
}

// openAll opens every encrypted opening that may be opened.
func (f *farm) openAll() {
	f.t.Helper()
	var duties []raftfsm.OpeningDuty
	var cluster build.ID
	f.FSM.Read(func(s *raftfsm.State) { duties, cluster = s.Openings(), s.Cluster() })
	for _, d := range duties {
		o, err := seal.OpenLodgement(f.seal, 0, 1, cluster, d.Build, d.Lease, d.Commitment, d.Lodged)
		check(f.t, err)
		f.Do(fsmtest.Nobody, build.TypeOpening, &build.OpeningOf{Build: d.Build, Lease: d.Lease, Opening: *o})
	}
}

// project is a small action with its blobs.
type project struct {
	rows   []build.ID    // that workers claim, if it is a shift
	annex  build.Annexed // that workers claim
	work   build.Work    // that workers claim
	action action.Action
	blobs  [][]byte
	bytes  uint64
}

func newProject(t *testing.T, content string, env ...attest.EnvVar) *project {
	t.Helper()
	file := []byte(content)
	name, err := tree.NewComponent("main.c")
	check(t, err)
	dir := tree.Directory{Files: []tree.FileNode{{Name: name, Digest: cas.Of(file)}}}
	root, err := dir.Encode()
	check(t, err)
	p := &project{bytes: uint64(len(file)), action: action.Action{
		InputRoot: cas.Of(root), Argv: []string{"make"}, Env: env, Outputs: []string{"app"}, Root: "host", TimeoutMillis: 60_000,
	}}
	p.encode(t, file, root)
	return p
}

// encode writes the action over the tree's blobs.
func (p *project) encode(t *testing.T, tree ...[]byte) {
	t.Helper()
	raw, command, err := p.action.Encode()
	check(t, err)
	p.blobs = append(slices.Clone(tree), command, raw)
}

// in makes the project build in an image of the farm's store.
func (p *project) in(t *testing.T, root string, imageBytes uint64) {
	t.Helper()
	p.action.Root = root
	p.bytes += imageBytes
	p.encode(t, p.blobs[:2]...)
}

func (p *project) terms(pool string) build.Terms {
	t := build.Terms{
		Pool: pool, ActionDigest: p.action.Digest.Sum(), ActionBytes: uint64(p.action.Digest.Size), Platform: p.action.Root,
		TimeoutMillis: p.action.TimeoutMillis, InputBytes: p.bytes, Validators: 1, SamplePPM: 1_000_000, DeadlineMillis: 3_600_000,
	}
	if pool == "spot" {
		params := build.DefaultParams()
		t.Size = build.Size{Millis: t.TimeoutMillis, CPUMillis: 1000, MemoryBytes: uint64(p.action.Limits.MemoryBytes), Rows: uint32(p.action.Rows())}
		t.Reserve = 10 * escrow.One
		t.Value = auction.Constant(t.Reserve)
		t.Budget = (&build.Pool{Lane: build.LaneSpot}).Under(build.NewestRules).LeastBudget(&params, &t)
	}
	return t
}

func upload(t *testing.T, by *party, blobs ...[]byte) {
	t.Helper()
	for _, raw := range blobs {
		check(t, by.put(t.Context(), raw))
	}
}

func (p *party) put(ctx context.Context, raw []byte) error {
	return p.blobs.Upload(ctx, []cas.Blob{blobOf(raw)}, func(cas.Digest) {})
}

// submit uploads a project and submits it.
func (f *farm) submit(p *project, pool string) build.ID {
	f.t.Helper()
	upload(f.t, f.requester, p.blobs...)
	receipt, err := f.requester.Do(f.t.Context(), build.TypeSubmit, &build.Submit{Terms: p.terms(pool)})
	check(f.t, err)
	return build.ID(receipt.Subject)
}

// assignment returns who holds an active assignment of a build, in order of assignment.
func (f *farm) assignments(id build.ID) (holders []*party, assignments []build.ID) {
	f.FSM.Read(func(s *raftfsm.State) {
		b, _ := s.Build(id)
		for i := range b.Attempts {
			if a := &b.Attempts[i]; a.Active() {
				assignments = append(assignments, a.Lease(id))
				for _, w := range f.workers {
					if w.ID() == a.Worker {
						holders = append(holders, w)
					}
				}
			}
		}
	})
	return holders, assignments
}

// result is a result with one file as output.
func result(content string) *build.Manifest {
	return &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		{Path: "app", Type: build.OutputFile, Executable: true, Digest: sha256.Sum256([]byte(content)), Size: uint64(len(content))},
	}}
}

// commit starts an assignment for a worker and commits to a result with a signed statement. It returns
// the opening.
func (f *farm) commit(p *project, w *party, id, assignment build.ID, m *build.Manifest, role attest.Role) *build.Opening {
	f.t.Helper()
	_, err := w.Do(f.t.Context(), build.TypeStart, &build.LeaseRef{Build: id, Lease: assignment})
	check(f.t, err)
	o := build.Opening{Summary: m.Summarise(), StartedWallMillis: 1000, FinishedWallMillis: 2000, Rows: p.rows, Annex: p.annex, Work: p.work}
	o.Nonce = assignment
	by := action.Author{Cluster: w.Cluster(), Build: id, Role: role, Simulated: true, StartedWallMillis: 1000, FinishedWallMillis: 2000}
	var coordinators []build.Coordinator
	f.FSM.Read(func(s *raftfsm.State) {
		worker, _ := s.Worker(w.ID())
		copied := *worker
		by.Worker, coordinators = &copied, s.Genesis().Coordinators
	})
	statement, err := p.action.Provenance(by, m).Statement()
	check(f.t, err)
	o.Signature, err = w.Sign(attest.Payload(statement))
	check(f.t, err)
	commitment := o.Commitment(w.Cluster(), w.ID(), id)
	lodged, err := seal.Lodgement(coordinators, w.Cluster(), id, assignment, commitment, &o)
	check(f.t, err)
	_, err = w.Do(f.t.Context(), build.TypeCommit, &build.Commit{Build: id, Lease: assignment, Commitment: commitment, Lodged: lodged})
	check(f.t, err)
	return &o
}
