package cheat

import (
	"context"
	"encoding/hex"
	"iter"
	"log/slog"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/worker"
)

// withholder never uploads outputs, because it hides the farm's requests for uploads from
// the worker.
type withholder struct {
	worker.Farm
	log  *slog.Logger
	told map[string]bool // assignments whose withheld outputs were logged already
}

// Work implements worker.Farm. A worker calls it again only when the last call has ended.
func (w *withholder) Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error] {
	return func(yield func(*gavelv1.Assignments, error) bool) {
		for a, err := range w.Farm.Work(ctx) {
			for _, u := range a.GetUploads() {
				if !w.told[string(u.Lease)] {
					w.told[string(u.Lease)] = true
					w.log.Warn("withholds its outputs", "build", hex.EncodeToString(u.Build), "evidence", u.Evidence)
				}
			}
			if a != nil {
				a.Uploads = nil
			}
			if !yield(a, err) {
				return
			}
		}
	}
}
