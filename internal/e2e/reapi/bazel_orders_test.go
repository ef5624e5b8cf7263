package reapi

import (
	"bytes"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/internal/project/upload"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/reapi/tokens"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
)

// refuses runs a command that the farm must refuse for a cause.
func refuses(f *farmtest.Farm, cause string, args ...string) {
	f.T.Helper()
	code, stdout, stderr := farmtest.Call(f.T.Context(), append(args, "--farm", f.Dir)...)
	if code != client.ExitUsage || stdout != "" || !strings.Contains(stderr, cause) {
		f.T.Errorf("gavel %v: exit status %d, %q, %q; want %q", args, code, stdout, stderr, cause)
	}
}

func listed(f *farmtest.Farm, name string, flags ...string) tokenclient.Listed {
	f.T.Helper()
	var list []tokenclient.Listed
	f.Ask(&list, append([]string{"keys", "token", "list"}, flags...)...)
	return must(tokenclient.Find(list, name))(f.T)
}

// submitFor plays a coordinator's front end: it submits a script under the token of a key's account.
func submitFor(f *farmtest.Farm, key string, token tokens.Token, script string) (id string) {
	t, ctx := f.T, f.T.Context()
	owner := must(client.ConnectKey(ctx, f.Dir, key))(t)
	defer owner.Close()
	name := f.File().Nodes[0].Name
	coordinator := must(client.ConnectKey(ctx, f.Dir, filepath.Join(f.Dir, "keys", name)))(t)
	defer coordinator.Close()
	order := must(client.NewOrder(t.TempDir(), []string{"sh", "-c", script + "; echo > out"}, "out"))(t)
	store := must(casclient.New([]grpc.ClientConnInterface{owner.CASConn()}, casclient.Options{}))(t)
	if err := os.WriteFile(filepath.Join(order.Dir, "in"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	must((&upload.Inputs{Dir: order.Dir, Action: &order.Action}).Upload(ctx, store))(t)
	action, command, err := order.Action.Encode()
	if err != nil {
		t.Fatal(err)
	}
	terms, _, err := order.Terms(must(owner.Info(ctx))(t), token.LogKey().Public())
	if err != nil {
		t.Fatal(err)
	}
	terms.ActionDigest, terms.ActionBytes = cas.Of(action).Sum(), uint64(len(action))
	terms.Budget = max(terms.Budget, listed(f, token.String(), "--key", key).Budget)
	submit := &build.SubmitFor{Order: token.Order(), Terms: *terms}
	if _, err := coordinator.Do(ctx, build.TypeSubmitFor, submit); err == nil || !strings.Contains(err.Error(), "not all uploaded") {
		t.Errorf("an action that the owner does not have: %v", err)
	}
	for _, raw := range [][]byte{command, action} {
		blob := cas.Blob{Digest: cas.Of(raw), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }}
		if err := store.Upload(ctx, []cas.Blob{blob}, func(cas.Digest) {}); err != nil {
			t.Fatal(err)
		}
	}
	return hex.EncodeToString(must(coordinator.Do(ctx, build.TypeSubmitFor, submit))(t).Subject)
}

// The build is the owner's, who reads its log with a key's line alone.
func TestCoordinatorSubmitsUnderAnOrder(t *testing.T) {
	f := farmtest.New(t)
	key := f.Bidders(1)["team-1"]
	line := strings.TrimSpace(f.Cli(client.ExitDone, "keys", "export", key))
	refuses(f, "--total", "keys", "token")
	refuses(f, "too little", "keys", "token", "--total", "1")
	refuses(f, "only private pools", "keys", "token", "--total", "50", "--early")
	token := must(tokens.Parse(f.Cli(client.ExitDone, "keys", "token", "--key", key, "--pool", "default", "--total", "50", "--name", "laptop")))(t)
	refuses(f, "no token", "keys", "token", "revoke", token.String())

	id := submitFor(f, key, token, "echo for the owner")
	if said := f.Cli(client.ExitDone, "wait", id, "--key", key); !strings.Contains(said, "submitted by a coordinator") {
		t.Errorf("gavel wait:\n%s", said)
	}
	if log := f.Cli(client.ExitDone, "logs", id, "--key", line); log != "for the owner\n" {
		t.Errorf("the owner reads %q", log)
	}
	f.Cli(client.ExitDone, "keys", "token", "revoke", "laptop", "--key", filepath.Join(f.Dir, "keys", "admin"))
	if got := listed(f, "laptop", "--key", key); got.State != tokenclient.Revoked || got.Spent == 0 || int64(got.Spent) != 1000e6-int64(f.Account("team-1").Available) {
		t.Errorf("the token is %+v, and its owner has %+v", got, f.Account("team-1"))
	}
	farmtest.CheckAudit(t, f, 1)
}

func TestTokensOfAPrivateFarm(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3")
	refuses(f, "ask its admin to allow them", "keys", "token", "--early")
	refuses(f, "has no prices", "keys", "token", "--total", "5")
	f.Cli(client.ExitDone, "keys", "token")
}
