package retention

import "context"

// Run sweeps until ctx ends.
//
// Deprecated: use Repeat.
func (s *Sweeper) Run(ctx context.Context) { Repeat(ctx, s.config.Log, s.retain, s.Sweep) }
