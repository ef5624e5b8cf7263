package cli

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/api/client"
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
		root, worker, proxy := &cobra.Command{Use: "gavel"}, LinuxOnlyCommand("worker"), runs("proxy", "only-me")
		LinuxOnlyFlag(proxy, "only-me", "of this")
		worker.AddCommand(LinuxOnlyCommand("join"), runs("list", "json"))
		root.AddCommand(LinuxOnlyCommand("up"), worker, proxy)
		Understand(root)
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		root.SetArgs(strings.Fields(line))
		err := root.Execute()
		exit, refused := errors.AsType[*Exit](err)
		if ran != (want == "") || want != "" && (!refused || exit.Code != client.ExitUsage || exit.Err.Error() != want) {
			t.Errorf("%s: ran %t, %v", line, ran, err)
		}
	}
}
