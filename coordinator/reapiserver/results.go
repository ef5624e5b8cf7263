package reapiserver

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/coordinator/actioncache"
	"gavel/internal/assurance"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// results implements pipeline.Cache.
type results struct {
	cache   *actioncache.Server
	account build.ID
}

func (r results) query(a pipeline.Action) actioncache.Query {
	return actioncache.Query{Caller: (&caller{account: r.account, user: a.User}).reader(), Action: a.Name, Blake3: a.Blake3, Instance: a.Instance}
}

func (r results) Lookup(ctx context.Context, a pipeline.Action, o assurance.Order) (*repb.ActionResult, error) {
	return r.cache.Find(ctx, r.query(a), o)
}

func (r results) Keep(ctx context.Context, a pipeline.Action, result *repb.ActionResult) error {
	return r.cache.Keep(ctx, r.query(a), a.Prepared, result)
}
