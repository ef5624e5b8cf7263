package webui

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/base/lazyregexp"
	"gavel/raftfsm"
)

// Register registers the gRPC service that issues login links for the web pages.
func (w *Window) Register(g grpc.ServiceRegistrar) { gavelv1.RegisterWindowServer(g, linkServer{w: w}) }

type linkServer struct {
	gavelv1.UnimplementedWindowServer
	w *Window
}

// Login implements gavelv1.WindowServer.
func (s linkServer) Login(ctx context.Context, in *gavelv1.WindowLoginRequest) (*gavelv1.WindowLoginResponse, error) {
	farm := s.w.Farm
	key, err := farm.CallerKey(ctx)
	if err != nil {
		return nil, err
	}
	l := login{key: key, link: true}
	who, err := s.w.readerOf(ctx, &l)
	if err != nil {
		return nil, err
	}
	if len(in.LogKey) > 0 {
		if l.logKey, err = seal.NewKey(in.LogKey); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "invalid log key: %v", err)
		}
	}
	pages := farm.Pages()
	if pages == "" {
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s serves no pages: set log_listen in its configuration", farm.Name)
	}
	out := &gavelv1.WindowLoginResponse{Account: who.Name, Coordinator: farm.Name, LinkMillis: linkLife.Milliseconds(), LoginMillis: loginLife.Milliseconds(), Everywhere: true}
	ownTLS := farm.PublicPages != "" || !strings.HasPrefix(farm.LogURL, "https:") // a load balancer may pass TLS through
	if strings.HasPrefix(pages, "https:") && ownTLS {
		shown := s.w.Certificate
		if shown == nil && farm.Certificate != nil {
			shown = farm.Certificate().Certificate[0] // an operator's certificate may have been renewed
		}
		sum := sha256.Sum256(shown)
		out.Certificate = sum[:]
		others, _ := farm.PeerCertificates(ctx) // a coordinator that does not answer shows the browser nothing either
		for _, other := range others {
			sum := sha256.Sum256(other)
			out.PeerCertificates = append(out.PeerCertificates, sum[:])
		}
	}
	secret, err := s.w.logins.add(l, linkLife)
	if err != nil {
		return nil, err
	}
	out.Link = pages + "/login?link=" + secret
	return out, nil
}

// loginAddress returns the address at which a user gets a link to this coordinator's pages. It returns "" if the links of all
// coordinators lead to the same pages.
func (w *Window) loginAddress() string {
	if w.Farm.PublicPages != "" {
		return ""
	}
	return w.Farm.Address
}

// confidential reports whether a request is safe from eavesdroppers, because it uses TLS or comes from a loopback
// address.
func confidential(r *http.Request) bool { return r.TLS != nil || farmtls.Loopback(r.RemoteAddr) }

var errOldLink = status.Error(codes.Unauthenticated, "this link was used already, or is too old.")

// loginOfLink returns the login that the opened login link grants, and the link's secrets, one for each account.
func (w *Window) loginOfLink(v *visit) (secrets []string, l *login, err error) {
	secrets = v.URL.Query()["link"]
	if len(secrets) == 0 || len(secrets) > maxLoginAccounts {
		return nil, nil, errOldLink
	}
	if !confidential(v.Request) {
		w.endLinks(v.Context(), secrets)
		return nil, nil, status.Error(codes.Unauthenticated, "this link was opened without encryption, so it no longer works. Get a new link and open it with https.")
	}
	for _, secret := range slices.Backward(secrets) {
		found := w.findLogin(v.Context(), secret, true)
		if found == nil {
			return nil, nil, errOldLink
		}
		l = &login{key: found.key, logKey: found.logKey, second: l}
	}
	return secrets, l, nil
}

// askLogin serves the login page. It explains how to log in, or shows the button that redeems a login link. Merely
// opening a link does not redeem it, because browsers and chat programs open links by themselves. A browser that
// already has the link's login is redirected to the link's target page.
func (w *Window) askLogin(out http.ResponseWriter, v *visit) error {
	data := map[string]any{"Address": w.loginAddress()}
	if v.URL.Query().Has("link") {
		secrets, l, err := w.loginOfLink(v)
		if err != nil {
			return err
		}
		if page := askedPage(v); page != "" && v.Reader.login.covers(l) {
			w.endLinks(v.Context(), secrets)
			http.Redirect(out, v.Request, page, http.StatusSeeOther)
			return nil
		}
		if data["As"], err = w.readerOf(v.Context(), l); err != nil {
			return err
		}
		if all := w.readersOf(v.Context(), l); len(all) > 1 {
			data["Second"] = all[1].Name
		}
		data["Logs"] = l.logKey != nil
	}
	return w.render(out, v, http.StatusOK, &view{Template: "login", Title: "Log in", Data: data})
}

// logIn exchanges a link for a cookie, and sends the browser to the page that asked for the login.
func (w *Window) logIn(out http.ResponseWriter, v *visit) error {
	secrets, l, err := w.loginOfLink(v)
	if err != nil {
		return err
	}
	if !w.endLinks(v.Context(), secrets) {
		return errOldLink
	}
	secret, err := w.logins.add(*l, loginLife)
	if err != nil {
		return err
	}
	_ = w.replaceCookie(out, v, secret, int(loginLife.Seconds())) // the user may log in again because the holder is lost
	http.Redirect(out, v.Request, cmp.Or(askedPage(v), w.rememberedPage(out, v)), http.StatusSeeOther)
	return nil
}

func (w *Window) logOut(out http.ResponseWriter, v *visit) error {
	if err := w.replaceCookie(out, v, "", -1); err != nil {
		return status.Error(codes.Unavailable, "this browser is logged out. But the coordinator that holds the login does not answer, so a copy of the cookie may work until the login expires.")
	}
	http.Redirect(out, v.Request, "/", http.StatusSeeOther)
	return nil
}

// replaceCookie ends the browser's previous login, and sets a cookie with the new secret. It sets the cookie even if it
// returns an error, which means that the previous login may not have ended.
func (w *Window) replaceCookie(out http.ResponseWriter, v *visit, secret string, seconds int) error {
	w.setCookie(out, v, w.cookieName(), secret, seconds)
	old, err := v.Cookie(w.cookieName())
	if err != nil {
		return nil // there is no previous login
	}
	_, err = w.endLogin(v.Context(), old.Value)
	return err
}

func (w *Window) setCookie(out http.ResponseWriter, v *visit, name, value string, seconds int) {
	http.SetCookie(out, &http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: v.TLS != nil || strings.HasPrefix(w.Farm.LogURL, "https:") || strings.HasPrefix(w.Farm.PublicPages, "https:"),
	})
}

// bazelLink matches the paths of the links that Bazel prints. After a login, the browser is sent back only to such a
// path, because a server on any port of the same host can set the cookie that stores the path.
var bazelLink = lazyregexp.New(`^/(bazel|build)/[\w/-]{1,100}(\?of=[\w-]{1,100})?$`)

// askedPage returns the page to open after a login, which a command with the flag --web puts into its login link. It
// returns "" unless the link asks for the list of builds or for the page of a Bazel invocation.
func askedPage(v *visit) string {
	if page := v.URL.Query().Get("page"); page == "/builds" || bazelLink.MatchString(page) {
		return page
	}
	return ""
}

// rememberPage stores in a cookie the path of the build or invocation that the user could not open, so that a later
// login can return there.
func (w *Window) rememberPage(out http.ResponseWriter, v *visit) {
	if page := v.URL.RequestURI(); bazelLink.MatchString(page) {
		w.setCookie(out, v, w.cookieName()+"-page", page, int(linkLife.Seconds()))
	}
}

// rememberedPage returns the path that rememberPage stored, and clears the cookie. It returns "/" if there is none.
func (w *Window) rememberedPage(out http.ResponseWriter, v *visit) string {
	c, err := v.Cookie(w.cookieName() + "-page")
	if err != nil || !bazelLink.MatchString(c.Value) {
		return "/"
	}
	w.setCookie(out, v, c.Name, "", -1)
	return c.Value
}

// cookieName returns the name of the login cookie. Each farm uses a different name, because all ports of a host share
// their cookies.
func (w *Window) cookieName() (name string) {
	w.Farm.FSM.Read(func(st *raftfsm.State) { name = fmt.Sprintf("gavel-%.4x", st.Cluster()) })
	return name
}
