package coordinator

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/internal/testkit/ports"
	"gavel/internal/testkit/promtext"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestOnlyTheLastInvitationOfAnOperatorAndPoolWarns(t *testing.T) {
	now, day := time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC), 24*time.Hour
	ending := func(operator, pool string, in time.Duration) build.JoinInvitation {
		return build.JoinInvitation{Operator: operator, Pool: pool, ExpiresWallMillis: now.Add(in).UnixMilli()}
	}
	for name, c := range map[string]struct {
		all  []build.JoinInvitation
		want string // a part of the only warning, or "" for none
	}{
		"far":              {[]build.JoinInvitation{ending("a", "p", 8*day)}, ""},
		"near":             {[]build.JoinInvitation{ending("a", "p", 6*day)}, "expires at 2030-01-16T00:00:00Z"},
		"expired":          {[]build.JoinInvitation{ending("a", "p", -day)}, "expired at 2030-01-09T00:00:00Z"},
		"long expired":     {[]build.JoinInvitation{ending("a", "p", -8*day)}, ""},
		"replaced":         {[]build.JoinInvitation{ending("a", "p", day), ending("a", "p", 30*day), ending("a", "p", -day)}, ""},
		"both near":        {[]build.JoinInvitation{ending("a", "p", day), ending("a", "p", 2*day)}, "expires at 2030-01-12"},
		"another operator": {[]build.JoinInvitation{ending("a", "p", 30*day), ending("b", "p", day)}, "--operator b --pool p --reusable"},
		"another pool":     {[]build.JoinInvitation{ending("a", "p", 30*day), ending("a", "q", day)}, "--operator a --pool q --reusable"},
	} {
		var got []string
		for _, e := range lastEnds(c.all) {
			if e.near(now) {
				got = append(got, e.warning(now))
			}
		}
		if len(got) != min(1, len(c.want)) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// fetch returns the status and the text of a page on a node's metrics port.
func fetch(t *testing.T, address, path string) (int, string) {
	t.Helper()
	answer, err := http.Get("http://" + address + path)
	check(t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	check(t, err)
	return answer.StatusCode, string(text)
}

// An admin learned that the workers' invitation had expired from the first worker that could not start.
func TestStatusAndMetricsWarnOfAnInvitationUntilItIsRevoked(t *testing.T) {
	c := newCluster(t, 2)
	c.genesis.Rules = build.NewestRules
	check(t, c.genesis.Sign(c.admin.Sign))
	check(t, os.Remove(c.configs[0].Genesis))
	check(t, WriteGenesis(c.configs[0].Genesis, c.genesis))
	metrics := ports.Apart(t, 1)[0]
	c.configs[0].MetricsListen = metrics
	c.start(0)
	c.start(1)
	c.ready(0)
	c.ready(1)
	admin, err := api.Dial(t.Context(), api.Options{Endpoints: c.endpoints(), Signer: commandKey{c.admin}})
	check(t, err)
	defer admin.Close()
	v, err := invitation.New(build.JoinInvitation{
		Cluster: c.genesis.Digest(), Role: escrow.Worker, Operator: "acme", Pool: "house", ExpiresWallMillis: time.Now().Add(time.Hour).UnixMilli(),
	}, c.endpoints(), c.admin.Sign)
	check(t, err)
	for _, want := range []int{1, 0} { // a limit of 0 revokes the invitation
		_, err = admin.Do(t.Context(), build.TypeReusable, &build.Reusable{Invitation: v.JoinInvitation, AtOnce: uint32(want), WaitMillis: 1000, ForgetMillis: 1000})
		check(t, err)
		eventually(t, "status and metrics agree with the invitation", func() bool {
			view, err := admin.Farm().Cluster(t.Context(), &gavelv1.ClusterRequest{})
			check(t, err)
			warnings := strings.Join(append(view.Nodes[0].Warnings, view.Nodes[1].Warnings...), "\n")
			_, text := fetch(t, metrics, "/metrics")
			values, err := promtext.Read(text)
			check(t, err)
			ending, reported := values[`gavel_invitations_ending{pool="house"}`]
			left := values[`gavel_invitation_left_seconds{pool="house",operator="acme"}`]
			return strings.Count(warnings, "invitation of operator acme") == want && reported && int(ending) == want && (left > 3000) == (want == 1)
		})
	}
}
