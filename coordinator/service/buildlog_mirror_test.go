package service

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
	"gavel/raftfsm/build"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Each chunk comes to a node that has missed the chunk before.
func TestLogGoesOnAtAnyCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, id, assignment := t.Context(), build.ID{1}, build.ID{2}
		nodes := mirrortest.New(t, 3)
		var all []*Logs
		for _, n := range nodes {
			l, err := OpenLogs(t.TempDir())
			check(t, err)
			l.Mirror(n.Mirror)
			all = append(all, l)
		}
		for i := range 6 {
			mirrortest.Without(nodes, (i+1)%3)
			l := all[i%3]
			check(t, l.fetch(ctx, id, assignment))
			w, err := l.writer(id, assignment)
			check(t, err)
			check(t, w.append(uint64(i), bytes.Repeat(fmt.Append(nil, i), 5000)))
			check(t, l.spread(ctx, w))
			w.close()
			synctest.Wait()
		}
		whole, err := os.ReadFile(all[2].path(id, assignment))
		check(t, err)
		mirrortest.Without(nodes, 2)
		check(t, os.Truncate(all[0].path(id, assignment), 5*5004+100)) // zeros, as after a power cut
		check(t, nodes[0].CopyAll(ctx))
		if got, err := os.ReadFile(all[0].path(id, assignment)); len(got) != 6*5004 || !bytes.Equal(got, whole) {
			t.Errorf("the copy has %d bytes and differs: %v", len(got), err)
		}
	})
}

// A coordinator refused a worker's chunks after a power cut had left zeros at the end of the log.
func TestMirroredLogGoesOnAfterZeros(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	l.Mirror(mirrortest.New(t, 1)[0].Mirror)
	var id build.ID
	const first, second = "\x00\x00\x00\x01a", "\x00\x00\x00\x01b"
	check(t, os.MkdirAll(filepath.Dir(l.path(id, id)), 0o755))
	check(t, os.WriteFile(l.path(id, id), append([]byte(first), make([]byte, 20)...), 0o644))
	w, err := l.writer(id, id)
	check(t, err)
	defer w.close()
	check(t, w.append(1, []byte("b")))
	if got, err := os.ReadFile(l.path(id, id)); string(got) != first+second {
		t.Errorf("the log is %q: %v", got, err)
	}
}

// Whatever a peer sends, the log keeps its beginning and consists of whole chunks.
func FuzzLogCopy(f *testing.F) {
	const first = "\x00\x00\x00\x01a"
	f.Add(uint64(0), []byte(first+"\x00\x00\x00\x01b\x00\x00\x00\x05c"))
	f.Add(uint64(3), []byte("\x00\x00\x00\x02zz\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, from uint64, sent []byte) {
		l, err := OpenLogs(t.TempDir())
		check(t, err)
		var id build.ID
		key := logKey(id, id)
		check(t, localLogs{l}.Put(t.Context(), []mirror.Item{{Key: key, Content: bytes.NewBufferString(first)}, {Key: key, From: from, Content: bytes.NewBuffer(sent)}}))
		got, err := os.ReadFile(l.path(id, id))
		check(t, err)
		l.ends.Purge()
		w, err := l.writer(id, id)
		check(t, err)
		defer w.close()
		if !bytes.HasPrefix(got, []byte(first)) || w.size != int64(len(got)) {
			t.Errorf("the log is %q", got)
		}
	})
}

// smallRoom keeps 10 bytes of a log, and counts what it admits.
type smallRoom struct {
	admitted int64
	refusal  error
}

func (*smallRoom) LogBytes() int64 { return 10 }

func (r *smallRoom) AdmitLog(from, to int64) error {
	if r.refusal == nil {
		r.admitted += to - from
	}
	return r.refusal
}

func TestLogsAndTheirCopiesAreAdmitted(t *testing.T) {
	l, err := OpenLogs(t.TempDir())
	check(t, err)
	room, id, written := new(smallRoom), build.ID{1}, time.Now().Add(-time.Hour).Truncate(time.Second)
	l.Room = room
	w, err := l.writer(id, id)
	check(t, err)
	defer w.close()
	check(t, w.append(0, []byte("0123456789")))
	if err := w.append(1, []byte("0123456789")); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("a builder that ignores the bound hears %v", err)
	}
	const chunk = "\x00\x00\x00\x01a"
	key := logKey(id, build.ID{2})
	for _, room.refusal = range []error{nil, status.Error(codes.ResourceExhausted, "")} {
		content := bytes.NewBufferString(chunk)
		check(t, l.Mirrored().Put(cas.Routine(t.Context(), cas.LastUses{key: written}), []mirror.Item{{Key: key, From: uint64(room.admitted - 14), Content: content}}))
	}
	if info, err := os.Stat(l.pathOf(key)); err != nil || info.Size() != 5 || !info.ModTime().Equal(written) || room.admitted != 14+5 {
		t.Errorf("the copy is %+v (%v), and %d bytes were admitted", info, err, room.admitted)
	}
}

// Peers without room confirmed a chunk, so the worker dropped it while one coordinator had it.
func TestARefusedCopyOfALogIsNotConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room, id := &smallRoom{refusal: status.Error(codes.ResourceExhausted, "no room")}, build.ID{1}
		var all []*Logs
		for _, n := range mirrortest.New(t, 2) {
			l, err := OpenLogs(t.TempDir())
			check(t, err)
			l.Mirror(n.Mirror)
			all = append(all, l)
		}
		all[1].Room = room
		w, err := all[0].writer(id, id)
		check(t, err)
		defer w.close()
		check(t, w.append(0, []byte("chunk")))
		if err := all[0].spread(t.Context(), w); status.Code(err) != codes.Unavailable {
			t.Errorf("the worker hears %v, and should try again", err)
		}
		room.refusal = nil
		check(t, all[0].spread(t.Context(), w))
	})
}
