package pipeline

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
)

// Cacheable reports whether two requests may share an action's result. The action must be readable, and must not set
// do_not_cache.
func (p *Pipeline) Cacheable(ctx context.Context, action cas.Digest) bool {
	var m repb.Action
	raw, err := p.farm.store.read(ctx, action, cas.MaxActionBytes)
	return err == nil && cas.Unmarshal(raw, &m) == nil && !m.DoNotCache
}
