package caches

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestManyCallersCostOneCallAndOutliveTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, calls := NewRecent[string, int](time.Minute), 0
		get := func(ctx context.Context) (int, error) {
			return a.Get(ctx, "question", func() (int, bool, error) {
				calls++
				time.Sleep(time.Second)
				return calls, true, ctx.Err()
			})
		}
		leaving, leave := context.WithCancel(t.Context())
		go func() {
			if _, err := get(leaving); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}()
		synctest.Wait()
		leave()
		want := func(n int) {
			if got, err := get(t.Context()); got != n || err != nil {
				t.Errorf("%d, %v; want %d", got, err, n)
			}
		}
		for range 100 {
			go want(2)
		}
		time.Sleep(time.Minute)
		want(2)
		time.Sleep(time.Minute)
		want(3)
		a.Forget()
		want(4)
	})
}
