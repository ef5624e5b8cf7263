package receivedresults

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func clockOnly(t *testing.T) *raftfsm.FSM {
	world, err := audittest.New(audittest.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	fsm, err := raftfsm.New(world.Genesis)
	if err != nil {
		t.Fatal(err)
	}
	return fsm
}

// directOf returns a direct answer of a worker, or an early one for worker 0.
func directOf(worker byte) *pipeline.Given {
	g := &pipeline.Given{Client: cas.Of([]byte{1}), Action: cas.Of([]byte{2}), Manifest: &build.Manifest{Status: build.StatusExited}}
	if worker == 0 {
		g.Build = build.ID{9}
	} else {
		g.Worker, g.WorkerName, g.Signature = build.ID{worker}, "w", []byte("signed")
	}
	return g
}

func TestAnswersOutlastTheirProcess(t *testing.T) {
	path, fsm, ctx := filepath.Join(t.TempDir(), "answers.db"), clockOnly(t), t.Context()
	mine := Order{Account: build.ID{1}, ID: build.ID{5}, LogKey: "key"}
	b := open(t, path)
	r := b.Of(mine, fsm)
	var all []*pipeline.Given
	for worker := range byte(5) {
		all = append(all, directOf(worker))
		if err := r.Open(ctx, all[worker]); err != nil {
			t.Fatal(err)
		}
	}
	refuted := pipeline.Outcome{Build: &gavelv1.Build{Id: []byte{7}}, Row: 3}
	if err := errors.Join(r.Close(all[0], refuted), r.Close(all[1], pipeline.Outcome{Held: true}), r.Close(all[2], refuted), r.Close(all[3], pipeline.Outcome{}), b.Close()); err != nil {
		t.Fatal(err)
	}
	b = open(t, path)
	for worker := range byte(5) {
		if got := b.Distrusts(build.ID{worker}); got != (worker == 2) {
			t.Errorf("worker %d is distrusted: %v; want only the one whose direct answer was refuted", worker, got)
		}
	}
	if early, err := b.Since(mine.Account, 0); err != nil || early[all[0].Build] != Early {
		t.Errorf("the build of the early answer is recorded as %v: %v", early, err)
	}
	if got := b.Orphaned(); len(got) != 1 || got[0] != mine {
		t.Errorf("the orders with open answers are %v", got)
	}
	b.overdue = time.Now()
	if _, err := b.Fallen(ctx, mine.Account, 0); !errors.Is(err, ErrUntended) {
		t.Errorf("waiting for an answer that nobody has adopted: %v", err)
	}
	r = b.Of(mine, fsm)
	others, own, again := b.Of(Order{Account: mine.Account}, fsm).Unconfirmed(), r.Unconfirmed(), r.Unconfirmed()
	if len(others) != 0 || len(own) != 1 || len(again) != 0 || own[0].Worker != all[4].Worker || own[0].Client != all[4].Client {
		t.Fatalf("adopted are %v by another order, %v, and then %v", others, own, again)
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	if _, err := b.Fallen(ended, mine.Account, 0); !errors.Is(err, context.Canceled) {
		t.Errorf("with an open answer it returns %v, want it to wait", err)
	}
	for account, since := range map[build.ID]int64{{2}: 0, mine.Account: 1 << 60} {
		if got, err := b.Fallen(ended, account, since); err != nil || len(got.Answers) > 0 {
			t.Errorf("answers of another account or an earlier time count: %v, %v", got, err)
		}
	}
	closed := make(chan error, 1)
	go func() { closed <- r.Close(own[0], pipeline.Outcome{Held: true}) }()
	got, err := b.Fallen(ctx, mine.Account, 0)
	if err = errors.Join(err, <-closed); err != nil || !got.Direct || len(got.Answers) != 2 || got.Answers[0].Row != 3 || got.Answers[1].Row != -1 {
		t.Errorf("fallen are %v (%v), want those of workers 2 and 3", got, err)
	}
	if r.Close(own[0], pipeline.Outcome{}) == nil {
		t.Error("an answer was closed twice")
	}
}

// Formats 8 and 9 have the direct answers in another bucket, without their order.
func TestReleasedAnswersAreMoved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "answers.db")
	old := []*entry{
		{number: 4, account: build.ID{1}, worker: build.ID{1}, client: cas.Empty, action: cas.Empty, manifest: build.Manifest{Status: build.StatusExited}},
		{number: 7, account: build.ID{1}, worker: build.ID{2}, client: cas.Empty, action: cas.Empty, manifest: build.Manifest{Status: build.StatusExited},
			fallen: true, build: []byte{7}, fellMillis: time.Now().Add(-distrustFor).UnixMilli()},
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket(bucketDirect)
		for _, e := range old {
			err = errors.Join(err, bucket.Put(binary.BigEndian.AppendUint64(nil, e.number), bytes.TrimSuffix(wire.Encode(e), wire.Encode(new(ordered)))))
		}
		return err
	})
	if err = errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		b := open(t, path)
		if len(b.open) != 1 || len(b.fallen) != 1 || !reflect.DeepEqual(wire.Encode(b.open[4]), wire.Encode(old[0])) || b.last != 7 || !b.hasDirect {
			t.Errorf("open are %v, fallen %v, the last is %d", b.open, b.fallen, b.last)
		}
		if b.Distrusts(build.ID{2}) {
			t.Error("a worker is distrusted for longer than a day")
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func FuzzEntry(f *testing.F) {
	f.Add(wire.Encode(&entry{client: cas.Empty, action: cas.Empty, manifest: build.Manifest{Status: build.StatusExited}}))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var e entry
		if wire.Decode(raw, &e) == nil && !bytes.Equal(wire.Encode(&e), raw) {
			t.Errorf("%x is encoded as %x", raw, wire.Encode(&e))
		}
	})
}
