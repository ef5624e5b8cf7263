package reapi

import (
	"bufio"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// A CI job ends, and its proxy with it, as soon as Bazel has its answers.
func TestAnswersOutliveTheirProxy(t *testing.T) {
	f := farmtest.New(t, "--private", "--direct", "--workers", "3", "--coordinators", "1")
	proxy := farmtest.Play(t.Context(), "proxy", "--early", "--farm", f.Dir, "--listen", "127.0.0.1:0")
	out, err := proxy.StdoutPipe()
	if err == nil {
		err = proxy.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	address, ok := strings.CutPrefix(strings.TrimSpace(line), "ready ")
	if !ok {
		t.Fatalf("gavel proxy printed %q: %v", line, err)
	}
	given := dial(t, address).direct(t, "echo said; printf through >out")
	if err := proxy.Process.Kill(); err != nil || proxy.Wait() == nil {
		t.Fatalf("the proxy was not killed: %v", err)
	}
	f.Cli(client.ExitDone, "confirm")
	cached, err := dial(t, f.Proxy()).results.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: given.action})
	if err != nil || cached.OutputFiles[0].Digest.Hash != given.out().Hash || string(cached.StdoutRaw) != "said\n" {
		t.Errorf("a proxy that waits for verdicts finds %v in the cache (%v), want the answer", cached, err)
	}
	if said := f.Cli(client.ExitDone, "confirm"); !strings.Contains(said, " and 1 cache hit in the last ") {
		t.Errorf("confirm does not count the hit: %s", said)
	}
}
