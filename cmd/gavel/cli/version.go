package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/raftfsm"
)

// release is the version that `make build VERSION=…` and `make dist` set at link time. If it is empty, the version
// is `unreleased`.
var release string

// unreleased is the version of a program that was built from a checkout.
const unreleased = "0.10-dev"

// builtFrom is the output of gavel version --json.
type builtFrom struct {
	Version  string `json:"version"`            // a release, or unreleased
	Commit   string `json:"commit,omitempty"`   // the commit from which it was built, if Go recorded it
	Time     string `json:"time,omitempty"`     // of the commit
	Modified bool   `json:"modified,omitempty"` // the checkout held more than the commit
	Go       string `json:"go"`
	Platform string `json:"platform"`
	// Protocol is the version that nodes and clients speak. DataFormat is the newest format
	// that this release writes. docs/guides/operating/UPGRADING.md lists the formats.
	Protocol   int `json:"protocol"`
	DataFormat int `json:"data_format"`
}

func ReadVersion() builtFrom {
	v := builtFrom{
		Version: cmp.Or(release, unreleased), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Protocol: api.Protocol, DataFormat: raftfsm.DataFormat,
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.time":
			v.Time = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	return v
}

// Version describes this program in one line.
func Version() string {
	v := ReadVersion()
	parts := []string{v.Version}
	if v.Commit != "" {
		commit := "commit " + v.Commit[:min(len(v.Commit), 12)]
		if v.Modified {
			commit += " with changes"
		}
		parts = append(parts, commit)
	}
	parts = append(parts, v.Go, v.Platform, fmt.Sprintf("protocol %d", v.Protocol), fmt.Sprintf("data format %d", v.DataFormat))
	return strings.Join(parts, ", ")
}

func VersionCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "version",
		Short: "show the version of this gavel",
		Long: `Shows the version of this gavel. gavel --version prints the same line.

  gavel version --json

The line has the release, the commit and the Go release from which it was built
(the commit only if Go recorded it), the protocol that nodes and clients speak,
and the newest data format that this gavel writes. You can open a farm's
directory with every release that has the same or a newer data format.`,
		Args: Wants(),
		RunE: func(c *cobra.Command, _ []string) error {
			if asJSON {
				return json.NewEncoder(c.OutOrStdout()).Encode(ReadVersion())
			}
			NewTerminal(c).Print("gavel %s", Version())
			return nil
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
