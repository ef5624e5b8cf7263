package window

import (
	"net/url"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/secure"
	"gavel/coordinator/service"
	"gavel/raftfsm/build"
)

// actionRows is the length of one page of an invocation's actions. A row has up to 3 KB.
const actionRows = 25

// invocation is a run of Bazel.
type invocation struct{ service.Invocation }

// Path returns the address of its page.
func (i invocation) Path() string { return "/bazel/" + url.PathEscape(i.ID) }

// When returns the time at which the farm first heard of it.
func (i invocation) When() string { return i.First.UTC().Format(time.DateTime) }

// Count returns the number of its actions.
func (i invocation) Count() int { return i.Cached + i.Built + i.Failed }

// CachedPercent returns the share of its actions that the cache answered.
func (i invocation) CachedPercent() int { return 100 * i.Cached / max(1, i.Count()) }

// bazelList shows the reader's invocations.
func (w *Window) bazelList(v *visit) (*view, error) {
	all, err := w.Farm.Invocations(v.Context())
	var list []invocation
	for _, i := range all {
		list = append(list, invocation{i})
	}
	data := map[string]any{"Invocations": list, "Reader": v.Reader.Name, "Pages": secure.Pages(w.Farm.LogURL)}
	return &view{Template: "bazel", Title: "Bazel", Tab: "Bazel", Live: true, Data: data}, err
}

// bazelPage shows one invocation. To other accounts it looks like one that does not exist.
func (w *Window) bazelPage(v *visit) (*view, error) {
	if v.Reader.Account == (build.ID{}) {
		return nil, status.Error(codes.Unauthenticated, "only the account that ran Bazel sees an invocation.")
	}
	all, err := w.Farm.Invocations(v.Context())
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(all, func(i service.Invocation) bool { return i.ID == v.PathValue("invocation") })
	if at < 0 {
		return nil, status.Errorf(codes.NotFound, "account %s has no such invocation here. A coordinator keeps the newest ones until it stops. "+
			"If Bazel ran without gavel proxy, log in with: gavel login --web --farm FARM --key FARM/keys/local", v.Reader.Name)
	}
	listed := partOf(v, all[at].Actions, actionRows)
	return &view{Template: "invocation", Title: "Invocation " + all[at].ID, Tab: "Bazel", Live: true, Data: map[string]any{"Run": invocation{all[at]}, "Listed": listed}}, nil
}
