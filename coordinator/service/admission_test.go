package service

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/proof/monthstate"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// newPrivateFarm returns a farm whose only open pool is private.
func newPrivateFarm(t *testing.T) *farm {
	f := newFarm(t)
	f.asAdmin(build.TypeSetPool, &build.SetPool{Name: "spot", Close: true})
	return f
}

// listUsers makes these keys the members of the operator acme.
func (f *farm) listUsers(names ...string) {
	m := &build.Admit{Operator: "acme"}
	for _, name := range names {
		m.Members = append(m.Members, build.Member{Account: fsmtest.Key(name).ID()})
	}
	m.SortMembers()
	f.asAdmin(build.TypeAdmit, m)
}

// newcomer dials with a new key, and opens its account.
func (f *farm) newcomer(name string) *party {
	f.t.Helper()
	p := f.dial(name)
	_, err := p.Do(f.t.Context(), build.TypeOpen, &build.Open{Key: p.PublicPKIX(), Name: name})
	check(f.t, err)
	return p
}

func wantRefusal(t *testing.T, err error, code build.Code, words string) {
	t.Helper()
	if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != code || !strings.Contains(refused.Detail, words) {
		t.Errorf("got %v, want a refusal with code %d and %q", err, code, words)
	}
}

func TestPrivateFarmServesAKeyOnlyWhileItIsAdmitted(t *testing.T) {
	f := newPrivateFarm(t)
	ann := f.newcomer("ann")
	want := func(when string, code codes.Code) {
		t.Helper()
		_, listing := ann.Farm().Images(t.Context(), &gavelv1.ImagesRequest{})
		_, lookup := ann.blobs.Missing(t.Context(), []cas.Digest{cas.Of([]byte("a file"))})
		if status.Code(listing) != code || status.Code(lookup) != code {
			t.Errorf("%s: the images answer %v and the store %v, want %v", when, listing, lookup, code)
		}
		if code != codes.OK && !strings.Contains(listing.Error(), "--add ann") {
			t.Errorf("%s: %v does not say what to ask for", when, listing)
		}
	}
	want("before she is admitted", codes.PermissionDenied)
	f.listUsers("ann")
	want("as a member", codes.OK)
	f.listUsers()
	want("after she is dropped", codes.PermissionDenied)
	f.asAdmin(build.TypeSetPool, &build.SetPool{Name: "spot", Open: true})
	want("as a customer", codes.OK)
}

func TestStrangerReadsWhatTheLogShowsOnlyWhileItIsPublic(t *testing.T) {
	f := newPrivateFarm(t)
	eve := f.dial("eve")
	for public, want := range map[bool]codes.Code{true: codes.OK, false: codes.PermissionDenied} {
		f.server.PublicLog = public
		_, accounts := eve.Farm().Accounts(t.Context(), &gavelv1.AccountsRequest{})
		_, keys := eve.Farm().Keys(t.Context(), &gavelv1.KeysRequest{})
		if status.Code(accounts) != want || status.Code(keys) != want {
			t.Errorf("with a public log (%v) the accounts answer %v and the keys %v, want %v", public, accounts, keys, want)
		}
	}
}

// The job of a dropped payer could ask whether another CI job had run a command that it guessed.
func TestStrangerCannotSearchBuildsByTheirCommand(t *testing.T) {
	f := newPrivateFarm(t)
	f.server.PublicLog = true
	eve := f.newcomer("eve")
	_, err := eve.Farm().ListBuilds(t.Context(), &gavelv1.ListBuildsRequest{})
	check(t, err)
	_, err = eve.Farm().ListBuilds(t.Context(), &gavelv1.ListBuildsRequest{Command: make([]byte, 32)})
	wantCode(t, err, codes.PermissionDenied, "not admitted")
}

func TestAdminCannotNameAStrangerInATeamOrARule(t *testing.T) {
	f := newPrivateFarm(t)
	admin, squatter := f.dial("admin"), f.newcomer("second")
	commands := map[build.Type]wire.Record{
		build.TypeTeam:   &build.SetTeam{Name: "web", Members: build.TeamMembers{Accounts: []build.ID{squatter.ID()}}},
		build.TypeCIRule: &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: squatter.ID(), LifeMillis: 60_000}},
	}
	for kind, payload := range commands {
		_, err := admin.Do(t.Context(), kind, payload)
		wantRefusal(t, err, build.CodeRefused, "second is not admitted")
	}
	f.listUsers("second")
	for kind, payload := range commands {
		_, err := admin.Do(t.Context(), kind, payload)
		check(t, err)
	}
}

// Once even a refused command put up to 64 KiB of a stranger's text into the log, and each question for an unknown
// account or build added an empty entry.
func TestStrangersAddOnlyAFewAccountsAndReservations(t *testing.T) {
	f := newPrivateFarm(t)
	f.server.PublicLog = true
	f.asAdmin(build.TypeCIRule, &build.ChangeCIRule{Rule: build.CIRule{Name: "app", System: build.GitLab, Payer: f.requester.ID(), LifeMillis: 60_000}})
	before, proposed := f.Index(), map[build.Type]int{}
	for i := range 2 * maxStrangerCommands {
		k, name := fsmtest.Key(fmt.Sprint("eve", i)), fmt.Sprint("eve", i)
		open := f.Command(k, build.TypeOpen, &build.Open{Key: k.PublicPKIX(), Name: name})
		for _, m := range []build.Command{
			f.Command(k, build.TypeOpen, &build.Open{Key: k.PublicPKIX(), Name: "requester"}),
			open,
			open,
			f.Command(k, build.TypeReserveToken, &build.TokenUse{Key: k.PublicPKIX(), Token: k.ID(), ExpiresWallMillis: 60_000}),
			f.Command(k, build.TypeJoinWorker, &build.JoinWorker{Key: k.PublicPKIX(), Name: name, Machine: name}),
			f.Command(k, build.TypeStake, &build.Stake{Amount: 1}),
			f.Command(k, build.TypeRevoke, &build.Revoke{Account: k.ID(), Key: k.ID()}),
		} {
			_, index, err := f.server.checkAndPropose(t.Context(), &m, api.Purpose{})
			check(t, err)
			if index != 0 {
				proposed[m.Type]++
			}
		}
	}
	eve := f.dial("eve")
	for range 10 {
		_, err := eve.Farm().Self(t.Context(), &gavelv1.SelfRequest{})
		check(t, err)
		if _, err := gavelv1.NewJobsClient(eve.CASConn()).Exchange(t.Context(), &gavelv1.ExchangeRequest{Key: eve.PublicPKIX(), Token: "invented"}); err == nil {
			t.Fatal("an invented token logs in")
		}
	}
	if len(proposed) != 2 || proposed[build.TypeOpen] != maxWaitingAccounts || proposed[build.TypeReserveToken] != maxStrangerCommands-maxWaitingAccounts {
		t.Errorf("these commands were proposed: %v", proposed)
	}
	if entries := f.Index() - before; entries != maxStrangerCommands+1 { // one empty entry in each term
		t.Errorf("strangers caused %d entries, want %d", entries, maxStrangerCommands+1)
	}

	late := f.dial("late")
	open := &build.Open{Key: late.PublicPKIX(), Name: "late"}
	_, err := late.Do(t.Context(), build.TypeOpen, open)
	wantRefusal(t, err, build.CodeNotAllowed, "Open your account after that")
	f.listUsers("late")
	_, err = late.Do(t.Context(), build.TypeOpen, open)
	check(t, err)
}

func TestLimitOnStrangersSparesOthersAndEnds(t *testing.T) {
	f := newPrivateFarm(t)
	var n newcomers
	now := time.Now()
	taken := func(key, address string, tries int) (count int) {
		ctx := peer.NewContext(context.Background(), &peer.Peer{Addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))})
		f.FSM.Read(func(st *raftfsm.State) {
			for range tries {
				if n.count(st, fsmtest.Key(key).ID(), sourceOf(ctx), now).Code == build.Done {
					count++
				}
			}
		})
		return count
	}
	want := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %d commands were taken, want %d", what, got, want)
		}
	}
	want("one address", taken("ann", "[2001:db8::1]:1", 1000), maxStrangerCommands)
	want("the same network", taken("eve", "[2001:db8::2]:2", 1), 0)
	f.listUsers("ann")
	want("after the first key got in", taken("eve", "[2001:db8::2]:2", 1000), maxStrangerCommands)
	others := 0
	for i := range 10 {
		others += taken("eve", fmt.Sprintf("192.0.2.%d:1", i), 1000)
	}
	want("ten other addresses", others, maxStrangerCommandsAll-maxStrangerCommands)
	now = now.Add(strangerPeriod)
	want("later", taken("eve", "[2001:db8::2]:2", 1), 1)
}

// A stranger once made her token expire while the coordinator waited for an unknown build, and so got an entry for each call.
func TestExpiredTokenAddsNoEntry(t *testing.T) {
	f := newPrivateFarm(t)
	check(t, f.server.FollowLeader(t.Context()))
	eve := f.dial("eve")
	token, err := api.NewCredentials(eve.Cluster(), api.AudienceFarm, eve.Key).GetRequestMetadata(t.Context())
	check(t, err)
	call, before := metadata.NewIncomingContext(t.Context(), metadata.New(token)), f.Index()
	f.server.now = func() time.Time { return time.Now().Add(24 * time.Hour) }
	check(t, f.server.CatchUp(call))
	if f.Index() != before {
		t.Errorf("the call has added %d entries", f.Index()-before)
	}
}

func TestRevokedKeyLearnsOnlyItsOwnHistoryWhileTheLogIsKeptInside(t *testing.T) {
	f := newPrivateFarm(t)
	f.listUsers("ann", "ben")
	ann := f.newcomer("ann")
	for _, p := range []*party{ann, f.newcomer("ben")} {
		f.asAdmin(build.TypeRevoke, &build.Revoke{Account: p.ID(), Key: p.ID()})
	}
	got, err := ann.Farm().Keys(t.Context(), &gavelv1.KeysRequest{})
	if err != nil || len(got.Keys) != 1 || got.Keys[0].Name != "ann" {
		t.Errorf("ann's revoked key learns %v, %v", got, err)
	}
}

func TestStrangerGetsNoStateOfAMonth(t *testing.T) {
	f := newPrivateFarm(t)
	f.server.PublicLog = true
	parts, err := gavelv1.NewHistoryClient(f.newcomer("eve").CASConn()).Published(t.Context(), &gavelv1.PublishedRequest{Path: monthstate.Prefix + "2027-01"})
	check(t, err)
	_, err = parts.Recv()
	wantCode(t, err, codes.PermissionDenied, "not admitted")
}
