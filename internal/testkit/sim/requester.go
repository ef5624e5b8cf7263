package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/retry"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// requester submits one build after the other, and holds the farm to what it is told.
type requester struct {
	farm   *farm
	host   string
	signer party
	random *rand.Rand
	client *api.Client
	store  *client.Client

	private bool // it submits to the private pool alone
}

// run submits builds until next has no more. It says done for each that has settled.
func (r *requester) run(ctx context.Context, next func() (number int, ok bool), done func(verdict string)) error {
	var err error
	if r.client, err = r.farm.dial(ctx, r.host, r.signer, r.random.IntN(len(r.farm.nodes))); err != nil {
		return err
	}
	defer r.client.Close()
	if r.store, err = client.New([]grpc.ClientConnInterface{r.client.CASConn()}, client.Options{}); err != nil {
		return err
	}
	for {
		number, ok := next()
		if !ok {
			return nil
		}
		verdict, err := r.order(ctx, number)
		if err != nil {
			return fmt.Errorf("build %d of %s: %w", number, r.host, err)
		}
		done(verdict)
		if !retry.Pause(ctx, time.Duration(r.random.Int64N(int64(time.Second)))) {
			return ctx.Err()
		}
	}
}

// order submits a build and waits until it has settled.
func (r *requester) order(ctx context.Context, number int) (verdict string, err error) {
	terms, err := r.terms(ctx, number)
	if err != nil {
		return "", err
	}
	id, err := r.submit(ctx, terms)
	if err != nil {
		return "", err
	}
	// What one coordinator has acknowledged every other knows.
	if _, err := insist(ctx, func() (*gavelv1.Build, error) {
		other, err := r.farm.dial(ctx, r.host, r.signer, r.random.IntN(len(r.farm.nodes)))
		if err != nil {
			return nil, err
		}
		defer other.Close()
		return other.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	}); err != nil {
		r.farm.history.find("build %x was acknowledged, and another coordinator says: %v", id[:4], err)
	}
	for {
		for b, err := range r.client.WatchBuild(ctx, id) {
			if err != nil {
				break
			}
			if b.State == build.Settled.String() {
				return b.Verdict, r.judge(ctx, b, number)
			}
		}
		if !retry.Pause(ctx, 100*time.Millisecond) {
			return "", ctx.Err()
		}
	}
}

// insist repeats a call while no coordinator can answer it.
func insist[T any](ctx context.Context, call func() (T, error)) (T, error) {
	for {
		v, err := call()
		if err == nil || ctx.Err() != nil || !errors.Is(err, api.ErrNoCluster) && !errors.Is(err, api.ErrOutcomeUnknown) {
			return v, err
		}
		retry.Pause(ctx, 200*time.Millisecond)
	}
}

// submit submits a build. While too many workers are away the farm refuses it, and it is
// submitted again.
func (r *requester) submit(ctx context.Context, t *build.Terms) (id build.ID, err error) {
	for {
		id, err := r.submitOnce(ctx, t)
		if refused := new(api.RefusedError); !errors.As(err, &refused) || !retry.Pause(ctx, time.Second) {
			return id, err
		}
	}
}

func (r *requester) submitOnce(ctx context.Context, t *build.Terms) (id build.ID, err error) {
	var request [16]byte
	for i := range request {
		request[i] = byte(r.random.Uint32())
	}
	receipt, err := insist(ctx, func() (*gavelv1.Receipt, error) {
		return r.client.DoAs(ctx, request, build.TypeSubmit, &build.Submit{Terms: *t})
	})
	if err != nil {
		return id, fmt.Errorf("submitting: %w", err)
	}
	r.farm.acknowledged(request, receipt)
	return build.ID(receipt.Subject), nil
}

// ordered is what a requester has built.
func ordered(number int) command { return command{program: "make", name: fmt.Sprint(number)} }

// terms uploads an action that there was never before, and says what it may cost.
func (r *requester) terms(ctx context.Context, number int) (*build.Terms, error) {
	a := &action.Action{InputRoot: cas.Of(nil), Argv: ordered(number).argv(), Outputs: []string{"out"}, Root: "host", TimeoutMillis: 60_000}
	raw, command, err := a.Encode()
	if err != nil {
		return nil, err
	}
	for _, blob := range [][]byte{nil, command, raw} {
		if _, err := insist(ctx, func() (any, error) { return nil, r.store.Put(ctx, cas.Of(blob), bytes.NewReader(blob)) }); err != nil {
			return nil, fmt.Errorf("uploading: %w", err)
		}
	}
	now, err := insist(ctx, func() (int64, error) { return r.client.FarmMillis(ctx) })
	if err != nil {
		return nil, err
	}
	key, err := seal.GenerateKey()
	if err != nil {
		return nil, err
	}
	t := &build.Terms{
		Pool: poolHouse, ActionDigest: a.Digest.Sum(), ActionBytes: uint64(a.Digest.Size), Platform: "host", TimeoutMillis: a.TimeoutMillis,
		Validators: 2, SamplePPM: 1_000_000, DeadlineMillis: now + time.Hour.Milliseconds(), LogKey: build.ID(key.Public()),
	}
	if !r.private && r.random.IntN(3) > 0 {
		g := r.farm.genesis
		t.Pool = []string{poolSecond, poolRate, poolRate, poolMarket}[r.random.IntN(4)]
		pool := g.Pools[slices.IndexFunc(g.Pools, func(p build.Pool) bool { return p.Name == t.Pool })].Under(g.Rules)
		t.Size = build.Size{Millis: 1 + r.random.Int64N(5_000), CPUMillis: 1_000}
		t.Reserve = pool.Rate.Most(t)
		t.Budget = pool.LeastBudget(&g.Params, t)
		t.Value = auction.Constant(t.Reserve)
	}
	return t, nil
}

// judge holds a settled build to what honest workers make of it, and downloads its output.
func (r *requester) judge(ctx context.Context, b *gavelv1.Build, number int) error {
	out := ordered(number).output()
	m := ordered(number).manifest(out)
	if want := cas.Of(m.Bytes()).Sum(); b.Delivered && !bytes.Equal(b.Manifest, want[:]) {
		r.farm.history.find("build %x delivered a forged result as %q", b.Id[:4], b.Verdict)
	}
	for _, name := range b.Slashed {
		if !slices.ContainsFunc(r.farm.workers, func(w *worker) bool { return w.name == name && w.forges }) {
			r.farm.history.find("build %x slashed the honest %s: %s", b.Id[:4], name, b.Reason)
		}
	}
	if !b.Delivered {
		return nil
	}
	for _, want := range [][]byte{m.Bytes(), out} {
		got, err := insist(ctx, func() ([]byte, error) { return read(ctx, r.store, cas.Of(want)) })
		if errors.Is(err, cas.ErrNotFound) || err == nil && !bytes.Equal(got, want) {
			r.farm.history.find("build %x says that its output can be downloaded: %v", b.Id[:4], err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
