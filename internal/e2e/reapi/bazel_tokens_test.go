package reapi

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/reapi/tokens"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
)

// configure writes the lines of gavel bazelrc, as a team commits them.
func (w *workspace) configure(f *farmtest.Farm) {
	w.t.Helper()
	w.write(".bazelrc", f.Cli(client.ExitDone, "bazelrc", "--no-bes"))
}

func (w *workspace) write(name, content string) {
	w.t.Helper()
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o644); err != nil {
		w.t.Fatal(err)
	}
}

// useToken makes a token, and gives it to a Bazel that has built nothing.
func (w *workspace) useToken(f *farmtest.Farm, name string, flags ...string) tokens.Token {
	w.t.Helper()
	token := f.Cli(client.ExitDone, append([]string{"keys", "token", "--name", name}, flags...)...)
	w.write("user.bazelrc", `build --remote_header=authorization="Bearer `+strings.TrimSpace(token)+"\"\n")
	w.bazel("clean")
	return must(tokens.Parse(token))(w.t)
}

func (w *workspace) fails(cause string, args ...string) {
	w.t.Helper()
	if out, err := w.command(append([]string{"build", "--verbose_failures"}, args...)...).CombinedOutput(); err == nil || !strings.Contains(string(out), cause) {
		w.t.Errorf("Bazel ended with %v and does not say %q:\n%s", err, cause, out)
	}
}

func TestTokensInAPrivatePool(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--private", "--early", "--workers", "4", "--restart")
	w := newWorkspace(t, 8)
	w.configure(f)
	token := w.useToken(f, "waits")
	w.bazel("build", "//...")
	w.right()
	conn := must(grpc.NewClient(f.File().Endpoints[0], grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	bearer := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token.String())
	if _, err := gavelv1.NewFarmClient(conn).Send(bearer, &gavelv1.SendRequest{}); status.Code(err) != codes.Unauthenticated {
		t.Errorf("a command with a token: %v", err)
	}
	text := token.String()
	w.fails("two different tokens", "--remote_header=authorization=Bearer "+tokens.Prefix+strings.Repeat("a", 128), "//:clock")
	wrong := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+text[:len(text)-16]+strings.Repeat("a", 16))
	if _, err := repb.NewContentAddressableStorageClient(conn).FindMissingBlobs(wrong, &repb.FindMissingBlobsRequest{}); !strings.Contains(status.Convert(err).Message(), "secret is wrong") {
		t.Errorf("a token with the right log key and another secret: %v", err)
	}

	w.bazel("clean")
	f.Kill(f.File().Nodes[0].Name)
	f.Leader()
	if out := w.bazel("build", "--remote_retries=20", "//..."); counted(out, "remote cache hit") == "0" || counted(out, "remote") != "0" {
		t.Errorf("after the coordinator's restart not all was cached:\n%s", out)
	}
	f.Cli(client.ExitDone, "keys", "token", "revoke", "waits")
	w.bazel("clean")
	w.fails("was revoked", "//:g0")

	w.useToken(f, "early", "--early")
	w.write("in.txt", "other\n")
	w.bazel("build", "//:g0", "//:g1", "//:g2")
	f.Cli(client.ExitDone, "keys", "token", "revoke", "early")
	f.Cli(client.ExitDone, "confirm")

	w.useToken(f, "short", "--for", "1s")
	farmtest.Eventually(t, func() bool { return listed(f, "short").State == tokenclient.Expired }, "the token expires")
	w.fails("token expired", "//:g0")
	f.Audits()
}

// Each token spends its own account's credits, and no more than its total.
func tokensInAMarket(t *testing.T, f *farmtest.Farm, w *workspace) {
	keys := f.Bidders(2)
	w.configure(f)
	w.write("in.txt", "not in the cache\n")
	token := w.useToken(f, "ample", "--key", keys["team-1"], "--budget", "100", "--total", "100.5") // a build that holds 100 leaves less than oneBuild
	w.bazel("build", "--nobuild", "//:g0", "//:g1")
	submitFor(f, keys["team-1"], token, "sleep 3") // as another coordinator would: Bazel must wait for the credits that it holds
	w.bazel("build", "//:g0", "//:g1")

	w.useToken(f, "small", "--key", keys["team-2"], "--budget", oneBuild, "--total", oneBuild)
	w.write("in.txt", "other\n")
	w.bazel("build", "//:g0")
	farmtest.Eventually(t, func() bool { return listed(f, "small", "--key", keys["team-2"]).Running == 0 }, "the build settles")
	w.fails("make a new token", "//:g1")
	for team, name := range map[string]string{"team-1": "ample", "team-2": "small"} {
		farmtest.Eventually(t, func() bool { return listed(f, name, "--key", keys[team]).Running == 0 }, "the builds settle")
		if got, a := listed(f, name, "--key", keys[team]), f.Account(team); got.Spent == 0 || int64(got.Spent) != 1000e6-int64(a.Available) {
			t.Errorf("the token is %+v, and its owner has %+v", got, a)
		}
	}
}
