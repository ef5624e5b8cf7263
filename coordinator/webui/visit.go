package webui

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/coordinator/revokedstreams"
	"gavel/coordinator/service"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// reader is the user who views a page. It is the zero value for a user who has not logged in.
type reader struct {
	Account build.ID
	Name    string
	Role    string
	key     build.ID
	logKey  *seal.PrivateKey // nil if it was withheld
	login   *login
}

// same reports whether two readers of one cookie are the same user. It compares no pointers, because a login that another
// coordinator holds is a new copy each time.
func (r reader) same(other reader) bool {
	return r.key == other.key && r.Account == other.Account && r.Name == other.Name && r.Role == other.Role
}

// visit is an HTTP request together with its user. Calls of Window.Farm with its Context have that user's permissions.
type visit struct {
	*http.Request
	Reader reader
	log    *buildLog // what was read for the stream's events so far
}

// handle registers a GET path whose handler writes its own response. On a private farm, the path needs a login. An
// error from serve is shown as a page, so serve may return one only before it has written anything. The error's gRPC
// code decides the HTTP status.
func (w *Window) handle(pattern string, serve func(http.ResponseWriter, *visit) error) {
	w.handleAnybody("GET "+pattern, func(out http.ResponseWriter, v *visit) error {
		if v.Reader.Name == "" && w.isPrivate() {
			return status.Error(codes.Unauthenticated, "this farm is private, so its pages need a login.")
		}
		return serve(out, v)
	})
}

// handleAnybody is like handle, but the path needs no login even on a private farm. pattern must include the HTTP
// method.
func (w *Window) handleAnybody(pattern string, serve func(http.ResponseWriter, *visit) error) {
	w.mux.Handle(pattern, new(http.CrossOriginProtection).Handler(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		out.Header().Set("Cache-Control", "no-store")
		r = r.WithContext(revokedstreams.Track(r.Context()))
		v := newVisit(r, w.identify(r))
		var err error
		if w.Behind != nil {
			err = w.Behind()
		}
		if err == nil {
			err = serve(out, v)
		}
		if err != nil {
			w.fail(out, v, err)
		}
	})))
}

// isPrivate reports whether the farm was founded with a private pool as its default, or currently serves no customers.
func (w *Window) isPrivate() (private bool) {
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		pools := st.Genesis().Pools
		private = len(pools) > 0 && pools[0].Lane == build.LaneHouse || !st.ServesCustomers()
	})
	return private
}

// hasPrices reports whether the farm has a pool with prices.
func (w *Window) hasPrices() (priced bool) {
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		priced = slices.ContainsFunc(st.Pools(), func(p *build.Pool) bool { return p.Lane != build.LaneHouse })
	})
	return priced
}

// aboutLocalBazel reports whether a request follows a link that Bazel printed on a private farm. On such a farm's own
// machine, Bazel builds as the account "local".
func (w *Window) aboutLocalBazel(v *visit) bool {
	return w.isPrivate() && (strings.HasPrefix(v.URL.Path, "/bazel") || v.URL.Query().Has("of"))
}

// identify returns the user whom a request's cookie identifies. It ends the login if its key has become invalid, or if
// the cookie crossed a network in plain text.
func (w *Window) identify(r *http.Request) reader {
	cookie, err := r.Cookie(w.cookieName())
	if err != nil {
		return reader{}
	}
	l := w.findLogin(r.Context(), cookie.Value, false)
	if l == nil {
		return reader{}
	}
	if !confidential(r) {
		_, _ = w.endLogin(r.Context(), cookie.Value) // the holder has just answered, and there is nobody to tell
		return reader{}
	}
	who, err := w.readerOf(r.Context(), l)
	if err != nil {
		w.logins.end(cookie.Value) // another holder judges the key itself, because this coordinator may be behind
		return reader{}
	}
	return w.readerFor(r, l, who)
}

// readerOf returns the account to which a login's key currently belongs. It returns an error if the key has no account.
func (w *Window) readerOf(ctx context.Context, l *login) (who reader, err error) {
	account, err := w.Farm.Caller(service.As(ctx, l.key))
	if err != nil {
		return who, err
	}
	w.Farm.FSM.Read(func(st *raftfsm.State) {
		if a, ok := st.Account(account); ok {
			who = reader{Account: account, Name: a.Name, Role: a.Role.String(), key: l.key, logKey: l.logKey}
		} else {
			err = status.Error(codes.PermissionDenied, "this key has no account in the farm: create an account with gavel account open")
		}
	})
	return who, err
}

// position parses the query parameter `name` as a position in a list. It returns 0 if the parameter is missing or
// invalid.
func (v *visit) position(name string) int {
	n, _ := strconv.ParseUint(v.FormValue(name), 10, 30)
	return int(n)
}
