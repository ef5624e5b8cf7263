package webui

import (
	"context"
	"net/http"
	"slices"

	"gavel/coordinator/bazelruns"
	"gavel/coordinator/service"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// A login may hold a second account: the owner of a private farm also has the key of local, as which Bazel builds
// without a proxy. A page about a build or an invocation of the second account is read as that account.

// readersOf returns the accounts of a login whose keys are still valid, in the login's order.
func (w *Window) readersOf(ctx context.Context, l *login) (all []reader) {
	for each := l; each != nil; each = each.second {
		if who, err := w.readerOf(ctx, each); err == nil {
			who.login = l
			all = append(all, who)
		}
	}
	return all
}

// readerFor chooses the account with which to serve a request, since a browser may be logged in with several. It
// returns the account that owns the requested build or invocation. If none does, it returns the argument `first`.
func (w *Window) readerFor(r *http.Request, l *login, first reader) reader {
	if l.second != nil {
		for _, who := range w.readersOf(r.Context(), l) {
			if w.isAbout(r, who.Account) {
				return who
			}
		}
	}
	first.login = l
	return first
}

// isAbout reports whether the path of a request names a build or an invocation of an account.
func (w *Window) isAbout(r *http.Request, account build.ID) bool {
	if id := r.PathValue("invocation"); id != "" {
		runs, _ := w.Farm.Bazel.List(r.Context(), id) // the page reports an error
		return slices.ContainsFunc(runs, func(run *bazelruns.Run) bool { return run.Account == account })
	}
	id, whole := shortid.Whole(r.PathValue("id"))
	if !whole {
		return false
	}
	b, _ := w.Farm.FindHere(r.Context(), id) // the page reports an error
	return b != nil && b.Requester == account
}

// visits returns one copy of the request for each account of the user's login, or only v if the login has a single
// account.
func (w *Window) visits(v *visit) (all []*visit) {
	if v.Reader.login == nil || v.Reader.login.second == nil {
		return []*visit{v}
	}
	for _, who := range w.readersOf(v.Context(), v.Reader.login) {
		all = append(all, newVisit(v.Request, who))
	}
	return all
}

func newVisit(r *http.Request, who reader) *visit {
	return &visit{Request: r.WithContext(service.As(r.Context(), who.key)), Reader: who}
}
