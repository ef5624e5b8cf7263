package mirror_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gavel/cas"
	"gavel/coordinator/mirror"
	"gavel/internal/testkit/mirrortest"
)

// slow takes a millisecond for each write, and stores nothing.
type slow struct{ mirror.Local }

func (slow) Put(context.Context, []mirror.Item) error {
	time.Sleep(time.Millisecond)
	return nil
}

func TestConcurrentUploadsShareCalls(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		nodes[1].Add("other", slow{}, 0)
		blobs := nodes[0].Blobs("other", stores[0].here, 0, nil)
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() {
				content := fmt.Sprint(i)
				if err := blobs.Put(t.Context(), cas.Of([]byte(content)), strings.NewReader(content)); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if nodes[1].Calls.Load() > 2 {
			t.Errorf("50 uploads have made %d calls", nodes[1].Calls.Load())
		}
	})
}

func TestEachCallerGetsItsPartOfASharedAnswer(t *testing.T) {
	play(t, 2, func(t *testing.T, nodes []*mirrortest.Node, stores []store) {
		go nodes[0].Run(t.Context())
		synctest.Wait()
		if !nodes[0].Compared() {
			t.Fatal("lookups are merged only after a comparison")
		}
		var ds []cas.Digest
		for i := range 60 {
			ds = append(ds, cas.Of(fmt.Append(nil, i)))
			if i%3 == 0 {
				put(t, stores[1].here, fmt.Sprint(i))
			}
		}
		var all sync.WaitGroup
		for i, d := range ds {
			all.Go(func() {
				if missing, err := stores[0].blobs.Missing(t.Context(), []cas.Digest{d}); err != nil || (len(missing) == 0) != (i%3 == 0) {
					t.Errorf("blob %d: missing are %v, %v", i, missing, err)
				}
			})
		}
		all.Wait()
	})
}
