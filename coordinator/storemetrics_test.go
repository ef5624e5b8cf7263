package coordinator

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/testkit/promtext"
	"gavel/raftfsm/build"
)

func TestSizeOfAStoreBehindALink(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "store")
	check(t, os.Mkdir(filepath.Join(dir, "blobs"), 0o755))
	check(t, os.WriteFile(filepath.Join(dir, "blobs", "a"), make([]byte, 1000), 0o644))
	check(t, os.WriteFile(filepath.Join(dir, "b"), make([]byte, 24), 0o644))
	check(t, os.Symlink(dir, link))
	if size, err := sizedDir(link).Size(t.Context()); size != 1024 || err != nil {
		t.Errorf("%d bytes, want 1024: %v", size, err)
	}
}

// A miss counts once, though a proxy asks again before it executes the action. An error is no miss.
func TestLookupsCount(t *testing.T) {
	m := newMetrics(&Config{MetricsListen: "127.0.0.1:1"}, nil)
	ask := func(ctx context.Context, answer codes.Code) {
		_, _ = m.unary(ctx, &repb.GetActionResultRequest{}, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return nil, status.Error(answer, "") })
	}
	for _, answer := range []codes.Code{codes.OK, codes.OK, codes.NotFound, codes.Unavailable} {
		ask(t.Context(), answer)
	}
	headers, _ := metadata.FromOutgoingContext(assurancepb.AsExecute(t.Context(), cas.Digest{}))
	ask(metadata.NewIncomingContext(t.Context(), headers), codes.NotFound)
	var text strings.Builder
	_, err := m.registry.WriteTo(&text)
	check(t, err)
	values, err := promtext.Read(text.String())
	if err != nil || values[`gavel_action_cache_lookups_total{result="hit"}`] != 2 || values[`gavel_action_cache_lookups_total{result="miss"}`] != 1 {
		t.Errorf("%v\n%s", err, &text)
	}
}

func TestTimeInTheQueue(t *testing.T) {
	for want, b := range map[float64]*build.Build{
		1.5: {SubmittedAt: 1000, FirstAwardedAt: 2500, AwardedAt: 7000, VerdictAt: 9000, Attempts: make([]build.Attempt, 2)},
		8:   {SubmittedAt: 1000, VerdictAt: 9000}, // it never had a builder
	} {
		if got := queueSeconds(b); got != want {
			t.Errorf("%v s, want %v", got, want)
		}
	}
}
