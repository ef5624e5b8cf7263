package webui

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"

	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/service"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// history is the window of a coordinator whose builds have all settled, in pools of every lane. Its store
// and its archive are empty.
type history struct {
	*Window
	tb         testing.TB
	cookie     string
	requesters []*audittest.Party
	log        *logpublisher.Publisher
	logged     []logpublisher.LoggedBuild // the oldest first
}

func (h *history) must(err error) {
	h.tb.Helper()
	if err != nil {
		h.tb.Fatal(err)
	}
}

// newHistory has the state machine settle at least played builds. If the log is to have more, it gets
// copies of them under other ids.
func newHistory(tb testing.TB, played, logged int) *history {
	world, err := audittest.New(audittest.Options{Builds: played, Seed: 7})
	if err != nil {
		tb.Fatal(err)
	}
	return historyOf(tb, world, logged)
}

// historyOf is newHistory for a farm that a test has played itself.
func historyOf(tb testing.TB, world *audittest.World, logged int) *history {
	h := &history{tb: tb, requesters: world.Requesters}
	dir, quiet := tb.TempDir(), slog.New(slog.DiscardHandler)
	h.writeLog(world, logpublisher.LogDir(dir), logged)
	h.writeOutbox(filepath.Join(dir, "evidence.db"))
	fsm, err := raftfsm.New(world.Genesis)
	h.must(err)
	h.must(fsm.Restore(bytes.NewReader(world.Snapshot())))
	self := world.Coordinators[0]
	log, err := logpublisher.Open(logpublisher.Config{Genesis: world.Genesis, Self: self.ID, Dir: dir, Cluster: []*keys.Signer{{Public: world.ClusterKey.PKIX}}, State: fsm, Log: quiet})
	h.must(err)
	h.log = log
	archive, err := farmtasks.OpenArchive(filepath.Join(dir, "archive.db"))
	h.must(err)
	tb.Cleanup(func() { h.must(errors.Join(log.Close(), archive.Close())) })
	store, err := disk.Open(filepath.Join(dir, "blobs"), disk.Options{Cache: true})
	h.must(err)
	accounts := visibility.NewAccounts(kvtest.Open(tb))
	logs, err := service.OpenLogs(filepath.Join(dir, "logs"))
	h.must(err)
	farm := service.New(service.Config{
		Name: self.Name, Signer: partyKey{self}, FSM: fsm, Consensus: idleRaft{}, Archive: archive, Evidence: log, Logs: logs, Log: quiet,
		Blobs: service.NewBlobs(service.Store{Store: store, Kept: store}, accounts, nil, store, fsm),
	})
	h.Window = New(Config{Farm: farm, LogDir: logpublisher.LogDir(dir), Log: slog.New(slog.NewTextHandler(tb.Output(), nil))})
	h.logIn(world.Requesters[0])
	return h
}

func (h *history) writeLog(world *audittest.World, dir string, builds int) {
	served, err := world.Serve()
	h.must(err)
	for i, item := range served.Items {
		if c := item.Certified; c != nil {
			first, _ := slices.BinarySearch(served.Of, i)
			end, _ := slices.BinarySearch(served.Of, i+1)
			at := logpublisher.Place{First: uint64(first), Transcript: c.Transcript, Summary: served.Files[logleaves.SummaryPath(c.Build)] != nil}
			for attempt := range end - first - 1 {
				at.Attempts = append(at.Attempts, uint32(attempt))
			}
			h.logged = append(h.logged, logpublisher.LoggedBuild{Build: c.Build, Place: at})
		}
	}
	put := func(path string, content []byte) {
		path = filepath.Join(dir, path)
		h.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)))
	}
	tiles, err := tlog.OpenLog(dir)
	h.must(err)
	var copies []logpublisher.LoggedBuild
	for i := range builds - len(h.logged) {
		b := h.logged[i%len(h.logged)]
		id := wire.NewHasher("copy").U64(uint64(i)).Sum()
		raw := bytes.ReplaceAll(served.Transcripts[b.Place.Transcript], b.Build[:], id[:])
		leaves := served.Leaves[b.Place.First:][:len(b.Place.Attempts)+1]
		put(logleaves.SummaryPath(id), served.Files[logleaves.SummaryPath(b.Build)])
		b.Build, b.Place.Transcript, b.Place.First = id, build.TranscriptDigest(raw), uint64(len(served.Leaves))
		put(logleaves.TranscriptPath(b.Place.Transcript), raw)
		copies, served.Leaves = append(copies, b), append(served.Leaves, leaves...)
	}
	h.logged = append(copies, h.logged...)
	for path, content := range served.Files {
		put(path, content)
	}
	for leaves := range slices.Chunk(served.Leaves, 4096) {
		_, err := tiles.Append(leaves)
		h.must(err)
	}
	note, err := served.Checkpoint(tiles.Size(), tiles.Root())
	h.must(err)
	h.must(tiles.Publish(note))
}

// writeOutbox writes the index of builds as package logpublisher stores it.
func (h *history) writeOutbox(path string) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	h.must(err)
	item := uint64(0)
	for some := range slices.Chunk(h.logged, 1000) {
		h.must(db.Update(func(tx *bbolt.Tx) error {
			places, err := tx.CreateBucketIfNotExists([]byte("builds"))
			h.must(err)
			order, err := tx.CreateBucketIfNotExists([]byte("certified"))
			h.must(err)
			for _, b := range some {
				h.must(errors.Join(places.Put(b.Build[:], wire.Encode(&b.Place)), order.Put(binary.BigEndian.AppendUint64(nil, item), b.Build[:])))
				item++
			}
			return nil
		}))
	}
	h.must(db.Close())
}

type partyKey struct{ *audittest.Party }

func (p partyKey) PublicPKIX() []byte { return p.PKIX }

// idleRaft is a cluster that has applied everything.
type idleRaft struct{ service.Consensus }

func (idleRaft) Status() consensus.Status { return consensus.Status{} }

func (idleRaft) Propose(context.Context, []build.Command) ([]build.Outcome, uint64, error) {
	return nil, 0, nil
}

// logIn makes a party the reader.
func (h *history) logIn(as *audittest.Party) {
	secret, err := h.logins.add(login{key: as.ID}, loginLife)
	h.must(err)
	h.cookie = h.cookieName() + "=" + secret
}

// read returns a page, which must have an HTTP status.
func (h *history) read(path string, code int) string {
	h.tb.Helper()
	r, out := httptest.NewRequest(http.MethodGet, "http://127.0.0.1"+path, nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Cookie", h.cookie)
	r.Header.Set("Accept", "text/html")
	h.ServeHTTP(out, r)
	if out.Code != code {
		h.tb.Errorf("%s has status %d, want %d: %.2000s", path, out.Code, code, out.Body)
	}
	return out.Body.String()
}
