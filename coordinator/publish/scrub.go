package publish

import (
	"context"
	"fmt"
)

// Scrub checks all tiles of this node's log, and replaces damaged ones by those of peers. It returns how
// many it has replaced. pace is told the size of each file, and ends the scrub by returning false.
func (p *Publisher) Scrub(ctx context.Context, pace func(bytes int64) bool) (mended int, err error) {
	paths, err := p.log().Scrub(pace, func(path string, limit int64, check func([]byte) error) ([]byte, error) {
		return p.readPeers(ctx, path, limit, check)
	})
	for _, path := range paths {
		p.config.Log.Error("a file of the transparency log was damaged on disk, and is replaced", "file", path)
	}
	if err != nil {
		err = fmt.Errorf("its transparency log is damaged: %w", err)
	}
	return len(paths), err
}
