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
