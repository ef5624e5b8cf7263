package linuxonly

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

func TestRefusals(t *testing.T) {
	for line, want := range map[string]string{
		"up --dir farm":          "`gavel up` runs only on Linux",
		"worker --config a.json": "`gavel worker` runs only on Linux",
		"worker join TEXT":       "`gavel worker join` runs only on Linux",
		"worker list --json":     "",
		"proxy":                  "",
		"proxy --only-me=false":  "",
		"proxy --only-me":        "--only-me works only on Linux, because of this",
	} {
		ran := false
		runs := func(name, flag string) *cobra.Command {
			c := &cobra.Command{Use: name, Run: func(*cobra.Command, []string) { ran = true }}
			c.Flags().Bool(flag, false, "")
			return c
		}
		root, worker, proxy := &cobra.Command{Use: "gavel"}, Command("worker"), runs("proxy", "only-me")
		Flag(proxy, "only-me", "of this")
		worker.AddCommand(Command("join"), runs("list", "json"))
		root.AddCommand(Command("up"), worker, proxy)
		cli.Understand(root)
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields(line))
		err := root.Execute()
		exit, refused := errors.AsType[*cli.Exit](err)
		if ran != (want == "") || want != "" && (!refused || exit.Code != client.ExitUsage || exit.Err.Error() != want) {
			t.Errorf("%s: ran %t, %v", line, ran, err)
		}
	}
}
