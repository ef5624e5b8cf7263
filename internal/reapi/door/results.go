package door

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/internal/assurance"
	"gavel/internal/reapi/actioncache"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// results implements pipeline.Cache.
type results struct {
	cache   *actioncache.Server
	account build.ID
}

func (r results) owner(a pipeline.Action) build.ID {
	return (&caller{account: r.account, user: a.User}).reader()
}

func (r results) Lookup(ctx context.Context, a pipeline.Action, o assurance.Order) (*repb.ActionResult, error) {
	return r.cache.Find(ctx, r.owner(a), a.Name, o)
}

func (r results) Keep(ctx context.Context, a pipeline.Action, result *repb.ActionResult) error {
	return r.cache.Keep(ctx, r.owner(a), a.Name, a.Prepared, result)
}
