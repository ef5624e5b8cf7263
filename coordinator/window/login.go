package window

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/api/secure"
	"gavel/raftfsm"
)

// Register registers the gRPC service that gives out links.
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
	who, err := s.w.readerOf(&l)
	if err != nil {
		return nil, err
	}
	if len(in.LogKey) > 0 {
		if l.logKey, err = seal.NewKey(in.LogKey); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "the log key: %v", err)
		}
	}
	pages := secure.Pages(farm.LogURL)
	if pages == "" {
		return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s serves no pages: set log_listen in its configuration", farm.Name)
	}
	out := &gavelv1.WindowLoginResponse{Account: who.Name, Coordinator: farm.Name, LinkMillis: linkLife.Milliseconds(), LoginMillis: loginLife.Milliseconds()}
	if strings.HasPrefix(pages, "https:") && !strings.HasPrefix(farm.LogURL, "https:") { // the TLS is this coordinator's own
		sum := sha256.Sum256(s.w.Certificate)
		out.Certificate = sum[:]
	}
	secret, err := s.w.logins.add(l, linkLife)
	if err != nil {
		return nil, err
	}
	out.Link = pages + "/login?link=" + secret
	return out, nil
}

// confidential reports whether nobody on a network can read a request and its answer.
func confidential(r *http.Request) bool { return r.TLS != nil || secure.Loopback(r.RemoteAddr) }

var errOldLink = status.Error(codes.Unauthenticated, "this link was used already, or is too old.")

// linked returns the login of the link that was opened.
func (w *Window) linked(v *visit) (secret string, l *login, err error) {
	secret = v.URL.Query().Get("link")
	if l = w.logins.find(secret, true); l == nil {
		return "", nil, errOldLink
	}
	if !confidential(v.Request) {
		w.logins.end(secret)
		return "", nil, status.Error(codes.Unauthenticated, "this link came without encryption, so it no longer works. Open the next one with https.")
	}
	return secret, l, nil
}

// askLogin says how to log in, or shows the button that uses a link. Opening a link does not use it,
// because browsers and chat programs open links by themselves.
func (w *Window) askLogin(out http.ResponseWriter, v *visit) error {
	data := map[string]any{}
	if v.URL.Query().Has("link") {
		_, l, err := w.linked(v)
		if err != nil {
			return err
		}
		if data["As"], err = w.readerOf(l); err != nil {
			return err
		}
		data["Logs"] = l.logKey != nil
	}
	return w.render(out, v, http.StatusOK, &view{Template: "login", Title: "Log in", Data: data})
}

// logIn exchanges a link for a cookie.
func (w *Window) logIn(out http.ResponseWriter, v *visit) error {
	secret, l, err := w.linked(v)
	if err != nil {
		return err
	}
	if !w.logins.end(secret) {
		return errOldLink
	}
	if secret, err = w.logins.add(login{key: l.key, logKey: l.logKey}, loginLife); err != nil {
		return err
	}
	w.replaceCookie(out, v, secret, int(loginLife.Seconds()))
	return nil
}

func (w *Window) logOut(out http.ResponseWriter, v *visit) error {
	w.replaceCookie(out, v, "", -1)
	return nil
}

// replaceCookie ends the login that a browser had, and sends it to the first page with another.
func (w *Window) replaceCookie(out http.ResponseWriter, v *visit, secret string, seconds int) {
	if old, err := v.Cookie(w.cookieName()); err == nil {
		w.logins.end(old.Value)
	}
	http.SetCookie(out, &http.Cookie{
		Name: w.cookieName(), Value: secret, Path: "/", MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: v.TLS != nil || strings.HasPrefix(w.Farm.LogURL, "https:"),
	})
	http.Redirect(out, v.Request, "/", http.StatusSeeOther)
}

// cookieName differs between coordinators, because all ports of a host share their cookies.
func (w *Window) cookieName() (name string) {
	w.Farm.FSM.Read(func(st *raftfsm.State) { name = fmt.Sprintf("gavel-%.4x-%s", st.Cluster(), w.Farm.Name) })
	return name
}
