package sim

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/tokens"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/powercut"
	"gavel/raftfsm/build"
)

// syncWatch passes the syncs of the process to whoever listens at the moment.
type syncWatch struct {
	atomic.Pointer[func(link string)]
}

// watchSyncs needs a test that has a process of its own.
func watchSyncs(t *testing.T) *syncWatch {
	w := new(syncWatch)
	w.listen(func(string) {})
	if err := powercut.WatchSyncs(func(link string) { (*w.Load())(link) }); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *syncWatch) listen(synced func(link string)) { w.Store(&synced) }

// oneMachine is the farm of gavel up.
var oneMachine = siting{bidders: 8}

// askPauses are the pauses of gavel submit while it waits for the attestations of its build.
var askPauses = retry.Backoff{First: 15 * time.Millisecond, Most: 200 * time.Millisecond}

// submitter makes the calls of gavel submit, with an auction for each build.
type submitter struct {
	*member
	client *api.Client
	store  *client.Client
	info   *gavelv1.InfoResponse

	reports []string // of each action
}

func (s *sites) submitter(account int) *submitter {
	m := must(s.member(account, way{pool: poolMarket}))
	c := must(m.dial())
	return &submitter{member: m, client: c, store: must(client.New([]grpc.ClientConnInterface{c.CASConn()}, client.Options{})), info: must(c.Info(s.ctx))}
}

// place uploads a new action and submits it.
func (s *submitter) place(ctx context.Context) (*gavelv1.Receipt, error) {
	inputs, input := blobs{}, []byte(rand.Text())
	root := inputs.addTree(map[string][]byte{"in": input})
	a := &action.Action{
		InputRoot: cas.Digest{Hash: root.Hash, Size: root.SizeBytes}, Argv: []string{"mix", fmt.Sprint(smallBytes), "in"},
		Outputs: []string{"out"}, Root: "host", TimeoutMillis: 60_000, Annexed: s.reports != nil, Reports: s.reports,
	}
	raw, command, err := a.Encode()
	if err != nil {
		return nil, err
	}
	order := blobs{}
	order.add(command)
	order.add(raw)
	for _, some := range []blobs{inputs, order} {
		if err := s.upload(ctx, some); err != nil {
			return nil, fmt.Errorf("uploading: %w", err)
		}
	}
	terms, err := tokens.Terms(&s.order, s.info, a)
	if err != nil {
		return nil, err
	}
	terms.ActionDigest, terms.ActionBytes = a.Digest.Sum(), uint64(a.Digest.Size)
	terms.InputBytes = uint64(len(input))
	return s.client.Do(ctx, build.TypeSubmit, &build.Submit{Terms: *terms})
}

func (s *submitter) upload(ctx context.Context, all blobs) error {
	var batch []cas.Blob
	for d, raw := range all {
		batch = append(batch, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	return s.store.Upload(ctx, batch, func(cas.Digest) {})
}

// settled waits until a build has settled, which must have passed.
func (s *submitter) settled(ctx context.Context, id build.ID) error {
	for b, err := range s.client.WatchBuild(ctx, id) {
		if err != nil {
			return err
		}
		if b.State == build.Settled.String() && b.Delivered {
			return nil
		}
	}
	return errors.New("the build has ended without a result")
}

// attested waits until a coordinator gives the attestations of a build with their proofs.
func attested(ctx context.Context, c *api.Client, id build.ID) (proved, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	pauses := askPauses
	for {
		answer, err := c.Farm().Attestations(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
		if err == nil && answer.Logged && len(answer.Attestations) == crew {
			return proved{id, answer.SummaryEnvelope}, nil
		}
		if !pauses.Pause(ctx) {
			return proved{}, errors.Join(fmt.Errorf("build %x has no proof after a minute, and %d attestations", id[:4], len(answer.GetAttestations())), err)
		}
	}
}

// build returns when a new build has its attestations.
func (s *submitter) build() (proved, error) {
	receipt, err := s.place(s.ctx)
	if err != nil {
		return proved{}, err
	}
	id := build.ID(receipt.Subject)
	if err := s.settled(s.ctx, id); err != nil {
		return proved{}, err
	}
	return attested(s.ctx, s.client, id)
}

// maxOfAuctioned limits the mean steps of a build in a chain of gavel submit. Lower a number when a change saves a step.
var maxOfAuctioned = map[int]int64{entries: 17, sent: 34, signatures: 26, beacons: 3, syncs: 45}

// maxBesideRaft limits the mean syncs of all files but Raft's. About 8 are the store's, for the uploads.
const maxBesideRaft = 15

// A follower once synced 94 times for one auctioned build. See "Counted steps" in docs/CONTRIBUTING.md.
func TestStepsOfAnAuctionedBuild(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	const builds = 50
	seed, watch := longtest.Seed(t), watchSyncs(t)
	inBubble(t, func(t *testing.T, dir string) {
		err := oneMachine.run(dir, seed, 1, mixer{}, 2, func(s *sites) {
			watch.listen(s.farm.countSync)
			by := s.submitter(0)
			all, files, err := s.farm.meter.count(func() (err error) {
				for i := 0; i < builds && err == nil; i++ {
					_, err = by.build()
				}
				return err
			})
			if err != nil {
				t.Error(err)
				return
			}
			t.Logf("syncs of %d builds, by file: %v", builds, files)
			if beside := all[syncs] - files["raft"]; beside > maxBesideRaft*builds {
				t.Errorf("%d builds take %d syncs beside Raft's, want at most %d each", builds, beside, maxBesideRaft)
			}
			for kind, name := range stepNames {
				if maximum, limited := maxOfAuctioned[kind]; limited {
					t.Logf("%.1f %s", float64(all[kind])/builds, name)
					checkLimit(t, "an auctioned build", kind, (all[kind]+builds-1)/builds, maximum)
				}
			}
		})
		if err != nil {
			t.Error(err)
		}
	})
}
