package ui

import (
	"cmp"
	"fmt"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
)

// ResultLine formats a rejected or unconfirmed result for a list: its build, its Bazel target, its outputs and the
// reason. action is the result's position in a build of several actions, or negative.
func ResultLine(build string, action int, target string, outputs []string, why string) string {
	text := cmp.Or(strings.TrimSpace(cli.Visible(target)+"  "+words.First(outputs)), "its outputs") + ": " + why
	switch {
	case build == "":
		return text
	case action >= 0:
		return fmt.Sprintf("%s action %d  %s", client.ShortID(build), action, text)
	}
	return client.ShortID(build) + "  " + text
}

// WithdrawnLine formats an uploaded result that a verified build has contradicted.
func WithdrawnLine(x client.Fallen) string {
	if len(x.Outputs) == 0 {
		x.Outputs = []string{cmp.Or(strings.Join(x.Command, " "), "action "+x.Upload.Action)}
	}
	return ResultLine(x.Build, x.Action, x.Target, x.Outputs, "this build contradicts the upload of "+x.Upload.Uploader+", which is withdrawn: "+x.Upload.Why)
}
