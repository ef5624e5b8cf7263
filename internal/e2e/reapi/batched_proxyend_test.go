package reapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/draw"
)

// endingProxy starts a proxy. ends waits for its end, and checks its exit status and its last line.
func endingProxy(t *testing.T, f *farmtest.Farm, flags ...string) (r *remote, ends func(code int, why string)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	proxy := farmtest.Play(ctx, append([]string{"proxy", "--farm", f.Dir, "--listen", "127.0.0.1:0"}, flags...)...)
	var said farmtest.SyncBuffer
	proxy.Stderr = &said
	out, err := proxy.StdoutPipe()
	if err = errors.Join(err, proxy.Start()); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if !ok {
		t.Fatalf("gavel proxy printed %q (%v), and said %s", line, err, &said)
	}
	return dial(t, address), func(code int, why string) {
		t.Helper()
		err := proxy.Wait()
		_, last, _ := strings.Cut(said.String(), "the proxy ends, because ")
		if proxy.ProcessState.ExitCode() != code || !strings.Contains(last, why) || strings.Count(last, "\n") != 1 {
			t.Errorf("gavel proxy %s: %v, want status %d and a last line with %q:\n%s", flags, err, code, why, &said)
		}
	}
}

// A proxy whose order was over stayed up, and failed every build.
func TestAProxyEndsWithItsOrder(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "3", "--coordinators", "1")
	keys := f.Colleagues("team", "ann", "ben", "eve")
	issuer, job := issuertest.New(t), filepath.Join(t.TempDir(), "job")
	settings := strings.Fields(f.Cli(client.ExitDone, "ci", "add", "app", "--github", "acme/app", "--branch", "main", "--issuer", issuer.URL))
	login := farmtest.Play(t.Context(), "ci", "login", job)
	login.Env = append(append(login.Env, settings...), issuer.Runner("push", "refs/heads/main")...)
	if said, err := login.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	_, keyEnds := endingProxy(t, f, "--key", keys[0])
	_, tokenEnds := endingProxy(t, f, "--key", keys[1], "--early")
	_, jobEnds := endingProxy(t, f, "--key", job)
	f.Cli(client.ExitDone, "keys", "revoke", "ann", "--reason", "lost")
	_, listed, _ := strings.Cut(f.Cli(client.ExitDone, "keys", "token", "list", "--key", keys[1]), "\n")
	f.Cli(client.ExitDone, "keys", "token", "revoke", strings.Fields(listed)[0], "--key", keys[1])
	f.Cli(client.ExitDone, "ci", "logout", "--key", job)

	early, earlyEnds := endingProxy(t, f, "--key", keys[2], "--early", "--for", "8s")
	early.script(t, "echo early >out")
	late, lateEnds := endingProxy(t, f, "--for", "4s")
	late.script(t, "sleep 7; echo late >out") // it outlasts the order, and is delivered
	lateEnds(client.ExitDone, "--for")
	earlyEnds(client.ExitDone, "--for")
	f.Cli(client.ExitDone, "confirm", "--key", keys[2])
	keyEnds(client.ExitUsage, "the key of ann was revoked")
	tokenEnds(client.ExitUsage, "its token was revoked")
	jobEnds(client.ExitUsage, "its CI job has ended")
}

// oneBuild is enough credits for one short action in the default pool, and not for a second. Its escrow is 0.6112: three
// runs until the limit of 10 s, and the auctioneer's fee of 0.01.
const oneBuild = "0.62"

func TestAProxyEndsWhenItsTotalIsSpent(t *testing.T) {
	f := farmtest.New(t, "--workers", "6", "--coordinators", "1")
	r, ends := endingProxy(t, f, "--budget", oneBuild, "--total", oneBuild)
	r.script(t, "echo paid >out")
	second, err := r.action(t.Context(), "unpaid", 0)
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := r.run(t.Context(), second); !strings.Contains(fmt.Sprint(answer, err), "--total") {
		t.Errorf("the second action: %v, %v", answer, err)
	}
	ends(client.ExitUsage, "is spent")
}

// The token of gavel proxy --early ended after twelve hours.
func TestAHeldTokenIsRenewed(t *testing.T) {
	const life = 3 * time.Second
	f, ctx := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1"), t.Context()
	farm, err := client.Connect(ctx, f.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	h, err := tokenclient.Hold(ctx, farm, tokenclient.Order{Each: client.Order{Validators: 2, SamplePPM: draw.PPM}, For: life}, true)
	if err != nil {
		t.Fatal(err)
	}
	token := func() string {
		text, err := h.Token(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	first := token()
	old := dial(t, f.File().Endpoints[0], grpc.WithPerRPCCredentials(withToken(first)))
	farmtest.Eventually(t, func() bool { // nobody calls Keep, as in a sleep
		_, err := old.blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{})
		return err != nil
	}, "the first token does not expire")
	second := token()
	if _, err := dial(t, f.File().Endpoints[0], grpc.WithPerRPCCredentials(withToken(second))).blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{}); err != nil {
		t.Errorf("the token after a sleep: %v", err)
	}
	farmtest.Eventually(t, func() bool {
		if err := h.Keep(ctx); err != nil {
			t.Fatal(err)
		}
		list, err := tokenclient.List(ctx, farm)
		return err == nil && len(list) >= 3
	}, "Keep renews nothing")
}
