package bazel

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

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

func TestTheBazelrcOfAProxyHasNoTLSAndNoToken(t *testing.T) {
	const want = "build --remote_executor=grpc://shared.example:8980\nbuild --jobs=64\nbuild --remote_retries=20\n"
	if got := (bazelrc{address: "shared.example:8980", proxy: true}).String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
