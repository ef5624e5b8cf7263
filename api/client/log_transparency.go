package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/refusal"
	"gavel/raftfsm"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// TransparencyLog returns a reader of the farm's transparency log. It normally reads over this connection. If the key has no account,
// it reads from the farm's log URL instead; if the farm then has no such URL, the result is nil, nil.
// If the farm refuses the key and its log is not public, the error is the farm's refusal.
func (f *Farm) TransparencyLog(ctx context.Context) (tlog.Source, error) {
	log := published{f.Client}
	_, refused := log.Read(ctx, logleaves.GenesisPath, raftfsm.MaxGenesisBytes)
	switch status.Code(refused) {
	case codes.OK:
		return log, nil
	case codes.PermissionDenied, codes.Unauthenticated:
	default:
		return nil, refusal.Plain(refused)
	}
	info, err := f.Info(ctx)
	if err != nil {
		return nil, refusal.Plain(err)
	}
	if info.LogUrl == "" {
		return nil, nil
	}
	public := tlog.HTTPSource(info.LogUrl, nil)
	if _, err := public.Read(ctx, firstEntries, 1); errors.Is(err, tlog.ErrPrivate) {
		return nil, refusal.Plain(refused)
	}
	return public, nil
}

// firstEntries is a path that a private log refuses to strangers, also before that file exists.
const firstEntries = "tile/entries/000"

// published is a tlog.Source that reads the transparency log from a farm's coordinators.
type published struct{ from *api.Client }

// Grows is a marker method. It tells an audit that the farm is running, so the audit may wait for files that are not
// published yet.
func (published) Grows() {}

// Read implements tlog.Source.
func (p published) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	content, err := p.from.Published(ctx, path, limit)
	if int64(len(content)) > limit {
		return nil, fmt.Errorf("reading %s of the farm's log: %w: more than %d bytes", path, tlog.ErrTooLarge, limit)
	}
	return content, err
}
