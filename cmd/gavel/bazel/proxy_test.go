package bazel

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
)

func TestAProxyWarnsIfOtherMachinesCanUseIt(t *testing.T) {
	for _, c := range []struct {
		address       string
		onlyMe, warns bool
	}{{"127.0.0.1:8980", false, false}, {"192.0.2.2:8980", false, true}, {"[::]:8980", false, true}, {"192.0.2.2:8980", true, false}} {
		var said strings.Builder
		command := new(cobra.Command)
		command.SetErr(&said)
		(&proxyFlags{onlyMe: c.onlyMe}).warnIfOpen(cli.NewTerminal(command), c.address)
		if strings.Contains(said.String(), "whoever reaches "+c.address) != c.warns {
			t.Errorf("%+v: the proxy said %q", c, &said)
		}
	}
}

// A system that cannot tell users apart has no --only-me, so only the address keeps other machines out.
func TestAProxyServesOtherMachinesOnlyOnRequest(t *testing.T) {
	for _, c := range []struct {
		flags   proxyFlags
		refused bool
	}{
		{proxyFlags{listen: proxyAddress}, false}, {proxyFlags{listen: "0.0.0.0:8980"}, true}, {proxyFlags{listen: ":8980"}, true},
		{proxyFlags{listen: "0.0.0.0:8980", shared: true}, false}, {proxyFlags{listen: "0.0.0.0:8980", onlyMe: true}, false},
	} {
		if err := c.flags.checkAddress(); (err != nil) != c.refused {
			t.Errorf("%+v: %v", c.flags, err)
		}
	}
}

// keyFarm answers the questions of a keyWatch.
type keyFarm struct {
	gavelv1.FarmClient
	self             *gavelv1.SelfResponse
	selfErr, keysErr error
}

func (f keyFarm) Self(context.Context, *gavelv1.SelfRequest, ...grpc.CallOption) (*gavelv1.SelfResponse, error) {
	return f.self, f.selfErr
}

func (f keyFarm) Keys(context.Context, *gavelv1.KeysRequest, ...grpc.CallOption) (*gavelv1.KeysResponse, error) {
	return nil, f.keysErr
}

func TestAProxyEndsOnlyForALastingReason(t *testing.T) {
	refused := status.Error(codes.Unauthenticated, "no")
	for what, c := range map[string]struct {
		farm       keyFarm
		hadAccount bool
		want       error
	}{
		"a valid key":       {keyFarm{self: &gavelv1.SelfResponse{Known: true}}, true, nil},
		"no account yet":    {keyFarm{self: &gavelv1.SelfResponse{}}, false, nil},
		"no network":        {keyFarm{selfErr: status.Error(codes.Unavailable, "no")}, true, nil},
		"a wrong clock":     {keyFarm{selfErr: refused, keysErr: refused}, true, nil},
		"a revoked key":     {keyFarm{selfErr: refused}, true, errKeyRefused},
		"a closed account":  {keyFarm{self: &gavelv1.SelfResponse{}}, true, errKeyRefused},
		"a job that's over": {keyFarm{self: &gavelv1.SelfResponse{Known: true, JobEnded: true}}, true, errJobEnded},
	} {
		if err := (&keyWatch{c.farm, c.hadAccount}).check(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", what, err, c.want)
		}
	}
}

func TestTheBazelrcOfAProxyHasNoTLSAndNoToken(t *testing.T) {
	const want = "build --remote_executor=grpc://shared.example:8980\nbuild --jobs=64\nbuild --remote_retries=20\n"
	if got := (bazelrc{address: "shared.example:8980", proxy: true}).String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
