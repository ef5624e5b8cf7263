package bazelruns

import (
	"fmt"
	"net/url"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/wire"
)

// ActionPage returns the path of the window's page for an action of the run with an id.
func ActionPage(id string, n *gavelv1.InvocationNote) string {
	switch {
	case n.Build == nil:
		return "/bazel/" + url.PathEscape(id) + "/action/" + ActionKey(n)
	case n.Row != nil:
		return fmt.Sprintf("/build/%x/action/%d?of=%s", n.Build, *n.Row, url.QueryEscape(id))
	}
	return fmt.Sprintf("/build/%x?of=%s", n.Build, url.QueryEscape(id))
}

// ActionKey returns an id for an action that has no build, derived from its target, mnemonic and output.
func ActionKey(n *gavelv1.InvocationNote) string {
	return fmt.Sprintf("%.16x", wire.NewHasher("noted-action").Text(n.Target).Text(n.Mnemonic).Text(n.Output).Sum())
}
