package webui

import (
	"context"
	"encoding/base32"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/coordinator/members"
	"gavel/raftfsm/build"
)

// A login has private log keys, so it is never replicated or written. It stays in the memory of the coordinator that
// made its secret: the holder. Another coordinator asks the holder at each request, and forgets the answer with the
// request. So only the holder decides whether a link was used, and whether a login has ended.
//
// A secret begins with its holder's prefix. So only the holder is asked, and no third coordinator learns the secret.
// Nobody is asked about a secret of an earlier release, which has no prefix.

// holderPrefix returns the text with which the secrets of a coordinator begin.
func holderPrefix(coordinator build.ID) string {
	return base32.StdEncoding.EncodeToString(coordinator[:holderPrefixBytes])
}

// holderOf returns the other coordinator that a secret names.
func (w *Window) holderOf(secret string) (members.Peer, bool) {
	if w.Farm.Members == nil || len(secret) > maxSecretBytes {
		return members.Peer{}, false
	}
	for _, p := range w.Farm.Members.Others() {
		if strings.HasPrefix(secret, holderPrefix(p.ID)) {
			return p, true
		}
	}
	return members.Peer{}, false
}

// findLogin returns the login of a link's or a cookie's secret. It returns nil if there is none, or if its holder does
// not answer.
func (w *Window) findLogin(ctx context.Context, secret string, link bool) *login {
	holder, elsewhere := w.holderOf(secret)
	if !elsewhere {
		return w.logins.find(secret, link)
	}
	answer, err := w.askHolder(ctx, holder, &gavelv1.HeldLoginRequest{Secret: secret, Link: link})
	var l *login
	if err == nil {
		l, err = decodeLogin(answer.Accounts)
	}
	if err != nil {
		w.Log.Debug("cannot get a login from its holder", "coordinator", holder.Name, "err", err) // a stranger can cause this
	}
	return l
}

// endLogin ends a login in the whole farm, and reports whether it existed. Of several concurrent callers at any
// coordinators, at most one gets true. An error means that the holder has not answered.
func (w *Window) endLogin(ctx context.Context, secret string) (bool, error) {
	holder, elsewhere := w.holderOf(secret)
	if !elsewhere {
		return w.logins.end(secret), nil
	}
	// The login must end even if the browser hangs up.
	answer, err := w.askHolder(context.WithoutCancel(ctx), holder, &gavelv1.HeldLoginRequest{Secret: secret, End: true})
	return answer.GetEnded(), err
}

// endLinks ends login links, and reports whether this call has ended each of them.
func (w *Window) endLinks(ctx context.Context, secrets []string) bool {
	all := true
	for _, secret := range secrets {
		ended, _ := w.endLogin(ctx, secret) // ended is false after an error
		all = all && ended
	}
	return all
}

// askHolder calls the holder of a login. Anybody can cause such a call with a made-up cookie, so the calls are limited
// in number and in time.
func (w *Window) askHolder(ctx context.Context, holder members.Peer, in *gavelv1.HeldLoginRequest) (*gavelv1.HeldLoginResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	select {
	case w.askingHolders <- struct{}{}:
		defer func() { <-w.askingHolders }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return gavelv1.NewWindowClient(holder.Conn).Held(ctx, in, grpc.PerRPCCredentials(needsTLS(!farmtls.Loopback(holder.Address))))
}

// needsTLS, if true, makes gRPC fail a call before it is sent in plain text. In a farm that is not secure, a connection
// between coordinators may have fallen back to plain text.
type needsTLS bool

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (needsTLS) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return nil, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (n needsTLS) RequireTransportSecurity() bool { return bool(n) }

// Held implements gavelv1.WindowServer.
func (s linkServer) Held(ctx context.Context, in *gavelv1.HeldLoginRequest) (*gavelv1.HeldLoginResponse, error) {
	w := s.w
	if _, err := w.Farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if in.End {
		return &gavelv1.HeldLoginResponse{Ended: w.logins.end(in.Secret)}, nil
	}
	l := w.logins.find(in.Secret, in.Link)
	if l != nil && !in.Link {
		if _, err := w.readerOf(ctx, l); err != nil {
			w.logins.end(in.Secret)
			l = nil
		}
	}
	return &gavelv1.HeldLoginResponse{Accounts: encodeLogin(l)}, nil
}

// encodeLogin returns the accounts of a login, which may be nil.
func encodeLogin(l *login) (accounts []*gavelv1.HeldLoginResponse_Account) {
	for each := l; each != nil; each = each.second {
		account := &gavelv1.HeldLoginResponse_Account{Key: each.key[:]}
		if each.logKey != nil {
			account.LogKey = each.logKey.Bytes()
		}
		accounts = append(accounts, account)
	}
	return accounts
}

// decodeLogin is the inverse of encodeLogin.
func decodeLogin(accounts []*gavelv1.HeldLoginResponse_Account) (l *login, err error) {
	for _, account := range slices.Backward(accounts) {
		if len(accounts) > maxLoginAccounts || len(account.Key) != len(build.ID{}) {
			return nil, errors.New("the login is malformed")
		}
		l = &login{key: build.ID(account.Key), second: l}
		if len(account.LogKey) == 0 {
			continue
		}
		if l.logKey, err = seal.NewKey(account.LogKey); err != nil {
			return nil, err
		}
	}
	return l, nil
}
