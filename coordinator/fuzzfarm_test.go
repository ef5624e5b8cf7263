package coordinator

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/grpctuning"
	"gavel/internal/protocol/saltedhash"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/proxyserver"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
)

func init() { grpctuning.Install() } // as gavel does

// fuzzFarm is a private farm in this process: a real coordinator, a real proxy, and two workers that
// run no commands.
type fuzzFarm struct {
	port, proxy grpc.ClientConnInterface // without a key
	keyed       grpc.ClientConnInterface // the coordinator's port, with the key of the proxy
}

func newFuzzFarm(t testing.TB) *fuzzFarm {
	c := newCluster(t, 1)
	config, g := &c.configs[0], c.genesis
	dir := filepath.Dir(config.Genesis)
	load := func(path string) *keys.Signer {
		key, err := keys.Load(t.Context(), path)
		check(t, err)
		return key
	}
	house := build.Admit{Operator: "house"}
	var workers []*modelWorker
	for _, name := range []string{"worker-1", "worker-2"} {
		key := newKey(t, filepath.Join(dir, name+".key"))
		workers = append(workers, &modelWorker{name: name, key: key, coordinators: g.Coordinators})
		g.Founders = append(g.Founders, raftfsm.Founder{Key: key.Public, Name: name, Role: escrow.Worker})
		house.Members = append(house.Members, build.Member{Account: key.ID, Machine: name})
	}
	house.SortMembers()
	g.Operators, g.Rules = []build.Admit{house}, build.NewestRules
	check(t, g.Sign(load(filepath.Join(dir, "admin.key")).Sign))
	config.Genesis += "-with-workers"
	check(t, WriteGenesis(config.Genesis, g))
	c.start(0)
	c.ready(0)
	dial := func(key *keys.Signer) *api.Client {
		farm, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints(), Signer: commandKey{key}, Cluster: g.Digest(), CoordinatorKeys: [][]byte{g.Coordinators[0].Key}})
		check(t, err)
		t.Cleanup(func() { check(t, farm.Close()) })
		return farm
	}
	for _, w := range workers {
		w.start(t, dial(w.key))
	}
	keyless := func(address string) *grpc.ClientConn {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		check(t, err)
		t.Cleanup(func() { check(t, conn.Close()) })
		return conn
	}
	farm := dial(load(config.LocalKey))
	return &fuzzFarm{port: keyless(config.self().Address), proxy: keyless(startProxy(t, farm, config.LocalLogKey)), keyed: farm.CASConn()}
}

// startProxy serves as gavel proxy does, and returns the address.
func startProxy(t testing.TB, farm *api.Client, logKeyFile string) string {
	logKey, err := seal.ReadKey(logKeyFile)
	check(t, err)
	notes := frontend.NewNotes(func(ctx context.Context, n *gavelv1.InvocationNotes) error {
		_, err := gavelv1.NewInvocationsClient(farm.CASConn()).Note(ctx, n)
		return err
	})
	order := pipeline.Order{
		LogKey: logKey,
		Terms: func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
			return &build.Terms{
				Pool: "house", Platform: a.Root, TimeoutMillis: a.TimeoutMillis, Validators: 1, SamplePPM: draw.PPM,
				DeadlineMillis: info.FarmMillis + time.Hour.Milliseconds(), LogKey: logKey.Public(),
			}, nil
		},
	}
	parts, err := proxyserver.Parts(farm, order, slog.New(slog.DiscardHandler))
	check(t, err)
	s, err := proxyserver.Serve(t.Context(), farm, parts, frontend.Session{Notes: notes}, func(context.Context) build.ID { return build.ID{} })
	check(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	g := grpc.NewServer(frontend.Guard()...)
	frontend.NewProxy(farm.CASConn(), s).Register(g)
	go func() { _ = g.Serve(listener) }() // until Stop
	t.Cleanup(func() { g.Stop(); s.Close() })
	return listener.Addr().String()
}

// modelWorker does what the farm asks of a worker, and makes results up at once.
type modelWorker struct {
	name         string
	key          *keys.Signer
	coordinators []build.Coordinator
	farm         *api.Client
	store        *client.Client

	begun sync.Map // of tasks, by their kind and assignment
	blobs sync.Map // of results, by assignment
}

func (w *modelWorker) start(t testing.TB, farm *api.Client) {
	var err error
	w.farm = farm
	w.store, err = client.New([]grpc.ClientConnInterface{farm.CASConn()}, client.Options{})
	check(t, err)
	ctx := t.Context()
	_, err = farm.Do(ctx, build.TypeRegister, &build.Register{
		Key: w.key.Public, Name: w.name, Pool: "house", Operator: "house", Machine: w.name, Class: "linux/amd64", Platforms: []string{"host"}, Slots: 8,
	})
	check(t, err)
	var tasks sync.WaitGroup
	t.Cleanup(tasks.Wait)
	once := func(task string, do func() error) {
		if _, begun := w.begun.LoadOrStore(task, true); !begun {
			tasks.Go(func() {
				if do() != nil {
					w.begun.Delete(task) // the farm asks again if it still wants it
				}
			})
		}
	}
	tasks.Go(func() {
		for ctx.Err() == nil {
			for a, err := range farm.Work(ctx) {
				if err != nil {
					break
				}
				if a.Absent {
					_, _ = farm.Do(ctx, build.TypeUpdate, &build.Update{Platforms: []string{"host"}}) // the farm says so again
				}
				for _, l := range a.Leases {
					once("build "+string(l.Lease), func() error { return w.build(ctx, l) })
				}
				for _, u := range a.Uploads {
					once("deliver "+string(u.Lease), func() error { return w.deliver(ctx, u) })
				}
			}
		}
	})
}

// madeUp returns the result of a command, and the content of its one file. The first output is a
// directory if its name ends in d. The command false fails.
func madeUp(argv, outputs []string) (*build.Manifest, []byte) {
	m, content := &build.Manifest{Status: build.StatusExited}, fmt.Appendf(nil, "made by %.20s", argv[0])
	if argv[0] == "false" {
		m.ExitCode = 1
	}
	if len(outputs) == 0 {
		return m, nil
	}
	file := outputs[0]
	if file == "." {
		file = "made"
	}
	if strings.HasSuffix(file, "d") && build.CleanPath(file+"/sub/file") {
		m.Outputs = []build.Output{{Path: file, Type: build.OutputDir}, {Path: file + "/sub", Type: build.OutputDir}}
		file += "/sub/file"
	}
	m.Outputs = append(m.Outputs, build.Output{Path: file, Type: build.OutputFile, Digest: sha256.Sum256(content), Size: uint64(len(content))})
	return m, content
}

// made is what a worker has made of an assignment.
type made struct {
	manifest *build.Manifest
	blobs    [][]byte
	log      []byte
	opening  build.Opening // its row digests and its annex
}

// carryOut returns an assigned action or shift, and its result.
func (w *modelWorker) carryOut(ctx context.Context, l *gavelv1.Lease) (a *action.Action, out made, err error) {
	read := func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, w.store, d) }
	var raw, command []byte
	var of cas.Digest
	if raw, err = read(cas.OfSum(build.ID(l.ActionDigest), int64(l.ActionBytes))); err == nil {
		of, err = action.CommandDigest(raw)
	}
	if err == nil {
		command, err = read(of)
	}
	if err == nil {
		a, err = action.Decode(raw, command)
	}
	rows := []*action.Action{a}
	if err == nil && a.Rows() > 0 {
		rows, err = a.ReadRows(read)
	}
	if err != nil {
		return nil, out, err
	}
	printed := []byte("printed\n")
	var results []*build.Manifest
	var x sideoutputs.Annex
	for i, r := range rows {
		m, content := madeUp(r.Argv, r.Outputs)
		run := sideoutputs.Run{Stdout: sideoutputs.Stream{Plain: sideoutputs.BlobOf(cas.Of(printed))}, TookMillis: 1}
		if r.Test {
			run.Files, m.Outputs = m.Outputs, nil
		}
		results, x.Runs, out.blobs = append(results, m), append(x.Runs, run), append(out.blobs, content)
		out.log = (&action.RowLog{Text: printed}).Append(out.log, i)
	}
	if a.Rows() == 0 {
		out.manifest, out.log = results[0], printed
	} else {
		var ends []byte
		if out.manifest, ends, err = action.Joined(results); err != nil {
			return nil, out, err
		}
		out.blobs, out.opening.Rows = append(out.blobs, ends), action.RowDigests(rows, results)
	}
	out.opening.Annex = x.Claim(rows, results, func(int) bool { return false })
	out.blobs = append([][]byte{out.manifest.Bytes(), wire.Encode(&x), printed}, out.blobs...)
	return a, out, nil
}

func (w *modelWorker) build(ctx context.Context, l *gavelv1.Lease) error {
	id, assignment, cluster := build.ID(l.Build), build.ID(l.Lease), w.farm.Cluster()
	if !l.Started {
		if _, err := w.farm.Do(ctx, build.TypeStart, &build.LeaseRef{Build: id, Lease: assignment}); err != nil {
			return err
		}
	}
	a, out, err := w.carryOut(ctx, l)
	if err != nil {
		return err
	}
	w.blobs.Store(assignment, out.blobs)
	now := time.Now().UnixMilli()
	m, o := out.manifest, &out.opening
	o.Summary, o.StartedWallMillis, o.FinishedWallMillis = m.Summarise(), now, now
	if l.Salts {
		if o.Work.Salted, err = saltedhash.Of(m, build.Salt(cluster, id, w.key.ID), out.blobs...); err != nil {
			return err
		}
	}
	rand.Read(o.Nonce[:])
	by := action.Author{
		Cluster: cluster, Build: id, Role: attest.RoleValidator, Form: attest.FormUnder(build.Rules(l.Rules)), StartedWallMillis: now, FinishedWallMillis: now,
		Worker: &build.Worker{ID: w.key.ID, Name: w.name, Operator: "house", Class: "linux/amd64"},
	}
	if l.Builder {
		by.Role = attest.RoleBuilder
		chunks := [][]byte{nil, out.log, nil} // the empty ones begin and end a log
		for i := range chunks {
			if chunks[i], err = seal.Log(build.ID(l.LogKey), id, assignment, uint64(i), chunks[i]); err != nil {
				return err
			}
		}
		if _, err := w.farm.AppendLog(ctx, id, assignment, 0, chunks); err != nil {
			return err
		}
	}
	statement, err := a.Provenance(by, m).Statement()
	if err == nil {
		o.Signature, err = attest.Sign(statement, w.key)
	}
	commit := &build.Commit{Build: id, Lease: assignment, Commitment: o.Commitment(cluster, w.key.ID, id)}
	if err == nil {
		commit.Lodged, err = seal.Lodgement(w.coordinators, cluster, id, assignment, commit.Commitment, o)
	}
	if err == nil {
		_, err = w.farm.Do(ctx, build.TypeCommit, commit)
	}
	return err
}

func (w *modelWorker) deliver(ctx context.Context, u *gavelv1.Upload) error {
	blobs, _ := w.blobs.Load(build.ID(u.Lease))
	for _, raw := range blobs.([][]byte) {
		if err := w.store.Put(ctx, cas.Of(raw), bytes.NewReader(raw)); err != nil {
			return err
		}
	}
	_, err := w.farm.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: u.Build, Lease: u.Lease})
	return err
}
