package tokens

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A token's order is public, so only the secret keeps others from building on the owner's account.
func TestCheck(t *testing.T) {
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w, err := audittest.NewScripted()
	ok(err)
	farm, err := raftfsm.ResumeReplay(w.Genesis, w.Snapshot())
	ok(err)
	owner, index := w.Requesters[0], w.Entries[len(w.Entries)-1].Index
	do := func(request byte, kind build.Type, payload wire.Record) {
		t.Helper()
		c := build.Command{Version: build.Version, Type: kind, Sender: owner.ID, Request: [16]byte{request}, ValidUntilMillis: farm.State().Now() + 60_000, Payload: wire.Encode(payload)}
		c.Signature, err = owner.Sign(c.SigningBytes(w.Cluster))
		ok(err)
		index++
		if out := farm.Apply(index, wire.Encode(&build.Batch{Commands: []build.Command{c}})).Outcomes[0]; out.Code != build.Done {
			t.Fatal(out)
		}
	}
	logKey, err := seal.GenerateKey()
	ok(err)
	open := func(request byte) Token {
		m := &build.OpenOrder{LifeMillis: time.Hour.Milliseconds(), Order: build.StandingOrder{Pool: "house", Validators: 2, SamplePPM: 1_000_000}}
		token := New(build.OrderID(w.Cluster, owner.ID, [16]byte{request}), logKey, 0, &m.Order)
		do(request, build.TypeOpenOrder, m)
		return token
	}
	good, revoked := open(1), open(2)
	do(3, build.TypeRevokeOrder, &build.RevokeOrder{Order: revoked.order})
	order, _ := farm.State().StandingOrder(good.order)
	end := time.UnixMilli(order.UntilWallMillis)
	now := end.Add(-time.Minute)

	if got, err := Check(farm.State(), good, now); err != nil || got.SecretHash != order.SecretHash {
		t.Errorf("a good token gives %+v, %v", got, err)
	}
	logKeyOnly := good
	clear(logKeyOnly.secret[logKeyBytes:])
	for name, c := range map[string]struct {
		token Token
		at    time.Time
		says  string
	}{
		"no secret":              {Token{order: good.order}, now, "secret is wrong"},
		"only the log key":       {logKeyOnly, now, "secret is wrong"},
		"another token's secret": {Token{good.order, revoked.secret}, now, "secret is wrong"},
		"an unknown order":       {Token{build.ID{1}, good.secret}, now, "does not know the token"},
		"revoked":                {revoked, now, "was revoked"},
		"expired":                {good, end.Add(time.Millisecond), "expired"},
		"made in the future":     {good, time.UnixMilli(order.OpenedWallMillis).AddDate(-1, 0, 0), "in the future"},
	} {
		if _, err := Check(farm.State(), c.token, c.at); status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want a refusal that says %q", name, err, c.says)
		}
	}
}

func TestATokenKeepsItsLimits(t *testing.T) {
	logKey, err := seal.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []Limits{0, ReadOnly, IgnoreUploads, ReadOnly | IgnoreUploads} {
		var o build.StandingOrder
		token, err := Parse(New(build.ID{1}, logKey, want, &o).String())
		if got, ok := token.Limits(&o); err != nil || !ok || got != want {
			t.Errorf("limits %d became %d, %v, %v", want, got, ok, err)
		}
		released := wire.NewHasher("token-secret").Fixed(token.order).Var(token.secret[:]).Sum()
		if takes := released == o.SecretHash; takes != (want == 0) {
			t.Errorf("limits %d: a released coordinator takes the token: %v", want, takes)
		}
	}
}
