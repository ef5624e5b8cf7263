package builds

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
)

// The farm is asked why a build waits when nothing has happened to it for reasonsFirst, and then after twice as long
// each time, up to reasonsMost.
const (
	reasonsFirst = 5 * time.Second
	reasonsMost  = time.Minute
)

// reasons tells why a followed build waits, whenever the reasons change.
type reasons struct {
	id      atomic.Pointer[[32]byte] // a stopped build is submitted again under another one
	changed chan struct{}
	stop    func()
}

func explainWaits(ctx context.Context, f *client.Farm, term *cli.Terminal, prefix string) *reasons {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	r := &reasons{changed: make(chan struct{}, 1), stop: func() { cancel(); asking.Wait() }}
	asking.Go(func() {
		var told []string
		for wait := reasonsFirst; ; {
			select {
			case <-ctx.Done():
				return
			case <-r.changed:
				wait = reasonsFirst
				continue
			case <-time.After(wait):
				wait = min(2*wait, reasonsMost)
			}
			id := r.id.Load()
			if id == nil {
				continue
			}
			b, _ := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}) // the wait itself reports a farm that is gone
			if now := b.GetWaiting().GetReasons(); len(now) > 0 && !slices.Equal(now, told) {
				told = now
				for _, line := range now {
					term.Say("%s%s", prefix, line)
				}
			}
		}
	})
	return r
}

// saw notes that something has happened to the build.
func (r *reasons) saw(id [32]byte) {
	r.id.Store(&id)
	select {
	case r.changed <- struct{}{}:
	default:
	}
}
