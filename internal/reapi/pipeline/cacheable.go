package pipeline

import (
	"context"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
)

// Cacheable reports whether an action is readable and lacks do_not_cache. Only then may two requests share its result.
func (p *Pipeline) Cacheable(ctx context.Context, action cas.Digest) bool {
	var m repb.Action
	raw, err := p.farm.store.read(ctx, action, cas.MaxActionBytes)
	return err == nil && cas.Unmarshal(raw, &m) == nil && !m.DoNotCache
}
