package worker

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"gavel/daemon"
	"gavel/internal/testkit/proxytest"
	"gavel/raftfsm/build"
)

func TestAWorkerTellsThatItsProxyRefuses(t *testing.T) {
	p, dir := proxytest.Start(t, nil), t.TempDir()
	ctx, cancel := context.WithCancelCause(t.Context())
	progress := daemon.NewProgress(daemon.Host{Tell: func(_ daemon.Condition, sentence string) { cancel(errors.New(sentence)) }})
	_, err := dial(ctx, Config{Dir: dir, Endpoints: []string{"one.example:7300"}}, Surroundings{}, build.Sandbox{}, nil, slog.New(slog.DiscardHandler), progress)
	p.Blamed(t, err)
	p.Blamed(t, context.Cause(ctx))
}
