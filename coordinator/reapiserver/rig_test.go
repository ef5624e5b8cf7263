package reapiserver

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"gavel/api"
	"gavel/api/seal"
	"gavel/cas/blake3names"
	"gavel/cas/disk"
	"gavel/cas/server"
	"gavel/cas/visibility"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/images"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/service"
	"gavel/internal/node/localuser"
	"gavel/internal/reapi/frontend"
	"gavel/internal/testkit/fsmtest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const coordinator, admin, requester, other fsmtest.Key = "coordinator", fsmtest.Admin, "requester", "other"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is the service of a coordinator whose workers never build. It plays Raft itself, and has no socket.
type rig struct {
	*testing.T
	*Service
	driver   *fsmtest.Driver
	book     string // the file
	listener *bufconn.Listener

	mu   sync.Mutex // guards what follows
	down error      // unless nil, the answer to the next proposal
}

func newRig(t *testing.T) *rig {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	r := &rig{T: t, book: filepath.Join(dir, "answers"), listener: bufconn.Listen(1 << 16)}
	r.found()
	open := func(name string) *disk.Store {
		return must(disk.Open(filepath.Join(dir, name), disk.Options{Cache: true}))
	}
	db := kvtest.Open(t)
	store, table := service.Store{Store: open("blobs"), Kept: open("kept")}, blake3names.New(db, filepath.Join(dir, "names"))
	blobs := service.NewBlobs(store, visibility.NewAccounts(db), must(images.Open(filepath.Join(dir, "images"))), open("layers"), r.driver.FSM)
	farm := service.New(service.Config{
		Name: "coordinator", Signer: coordinator, FSM: r.driver.FSM, Consensus: r, Archive: nothing{}, Evidence: nothing{}, Blobs: blobs, Names: table,
		Logs: must(service.OpenLogs(filepath.Join(dir, "logs"))), Early: true, Direct: true, Log: log,
	})
	r.Service = New(Config{
		Farm: farm, Book: must(receivedresults.Open(r.book, false)), Local: &Local{Key: requester, LogKey: must(seal.GenerateKey()), Shared: true, Machine: "here"}, Log: log,
		Results: actioncache.Config{Entries: actioncache.OpenEntries(db, nil), AccountOf: blobs.AccountOf, Known: farm.Known, Blobs: blobs, Names: table, Build: farm.Find, Log: log},
	})
	storage := server.New(server.Config{Instance: server.Instance{Store: store, Access: blobs.Access()}, AccountFrom: r.Caller, Stream: r.Stream, Names: table, Log: log})
	uid := func(c net.Conn) (uint32, error) { return c.(origin).uid, nil }
	g := grpc.NewServer(append(frontend.Guard(), grpc.StreamInterceptor(revokedstreams.Streams), grpc.WaitForHandlers(true), grpc.Creds(localuser.Credentials(insecure.NewCredentials(), uid)))...)
	farm.Register(g)
	storage.Register(g)
	r.Register(g)
	go g.Serve(origins{r.listener})
	t.Cleanup(func() { g.Stop(); r.Close(); storage.Close(); r.Book.Close() })
	return r
}

// found founds a farm of one coordinator and three workers.
func (r *rig) found() {
	secret := must(seal.GenerateKey())
	g := fsmtest.NewGenesis(build.Pool{Name: "house", Lane: build.LaneHouse, Domain: build.DomainMachine})
	g.Drop = 10_000 * escrow.One
	fsmtest.AddCoordinator(g, coordinator, "coordinator", "c", secret.Public())
	fsmtest.AddFounders(g, escrow.Requester, requester, other)
	workers := []string{"w1", "w2", "w3"}
	for _, w := range workers {
		fsmtest.AddFounders(g, escrow.Worker, fsmtest.Key(w))
		fsmtest.Admit(g, fsmtest.Key(w).ID(), w, w)
	}
	r.driver = fsmtest.Start(r.T, g)
	r.driver.ValidMillis = commandValidity.Milliseconds()
	r.driver.Do(fsmtest.Nobody, build.TypeTick, &build.Tick{WallMillis: time.Now().UnixMilli()}) // tokens expire by its time
	r.driver.GenerateKeys(coordinator, secret.HPKE())
	for _, w := range workers {
		r.driver.Do(fsmtest.Key(w), build.TypeRegister, &build.Register{Key: fsmtest.Key(w).PublicPKIX(), Name: w, Pool: "house", Operator: w, Machine: w, Class: "linux/amd64/v3", Platforms: []string{"host"}, Slots: 1})
	}
}

// Propose implements service.Consensus.
func (r *rig) Propose(ctx context.Context, commands []build.Command) (_ []build.Outcome, _ uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err, r.down = r.down, nil; err != nil || len(commands) == 0 {
		return nil, r.driver.Index(), err
	}
	return r.driver.Propose(ctx, commands)
}

func (r *rig) ProposeHere(ctx context.Context, commands []build.Command) ([]build.Outcome, uint64, error) {
	return r.Propose(ctx, commands)
}

func (r *rig) Status() consensus.Status {
	return consensus.Status{State: "leader", Term: 1, Leader: consensus.Peer{Name: "coordinator"}}
}

// nothing is an empty archive and an empty log.
type nothing struct{ service.Evidence }

func (nothing) NextTry(build.ID) (build.ID, error) { return build.ID{}, nil }

func (nothing) Get(build.ID) (*build.Build, error)            { return nil, farmtasks.ErrNotArchived }
func (nothing) Lookup(build.ID) (*logpublisher.Logged, error) { return nil, nil }

// origin is a connection in memory that looks like one by TCP. Its client first writes where it is and who it is.
type origin struct {
	net.Conn
	ip  net.IP
	uid uint32
}

func (o origin) RemoteAddr() net.Addr { return &net.TCPAddr{IP: o.ip} }

type origins struct{ net.Listener }

func (l origins) Accept() (_ net.Conn, err error) {
	var o origin
	var ip string
	if o.Conn, err = l.Listener.Accept(); err == nil {
		_, err = fmt.Fscanln(o.Conn, &ip, &o.uid)
	}
	o.ip = net.ParseIP(ip)
	return o, err
}

// The addresses that callers seem to have. Nothing is sent to them.
const here, elsewhere = "127.0.0.1", "192.0.2.1"

func (r *rig) dialer(ip string, uid int) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := r.listener.DialContext(ctx)
		if err == nil {
			_, err = fmt.Fprintln(conn, ip, uid)
		}
		return conn, err
	}
}

// keyless returns the connection of a program without a key.
func (r *rig) keyless(ip string, uid int) grpc.ClientConnInterface {
	conn := must(grpc.NewClient("passthrough:memory", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(r.dialer(ip, uid))))
	r.Cleanup(func() { conn.Close() })
	return conn
}

// with returns the connection of a program of this machine that has a key.
func (r *rig) with(k fsmtest.Key) grpc.ClientConnInterface {
	client := must(api.Dial(r.Context(), api.Options{Endpoints: []string{here + ":1"}, Signer: k, Dial: r.dialer(here, 0)}))
	r.Cleanup(func() { client.Close() })
	return client.CASConn()
}
