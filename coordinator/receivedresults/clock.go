package receivedresults

import (
	"context"
	"slices"
	"sync"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm"
)

const (
	// sampleEvery is how often farm time is sampled while it advances.
	sampleEvery = 500 * time.Millisecond
	// maxSamples bounds a clock's memory. Beyond it, older samples are thinned out.
	maxSamples = 8192
)

// clock maps past wall times of this process to farm time. Farm time runs slower while a farm is idle or down, so one
// hour of farm time may span days.
type clock struct {
	mu      sync.Mutex
	samples []sample // the oldest first
}

// sample records the farm time that had been reached at one wall time.
type sample struct {
	at         time.Time
	farmMillis int64
}

func (c *clock) add(s sample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.samples); n > 0 && c.samples[n-1].farmMillis == s.farmMillis {
		return
	}
	if len(c.samples) == maxSamples {
		for i := range maxSamples / 4 {
			c.samples[i] = c.samples[2*i]
		}
		c.samples = slices.Delete(c.samples, maxSamples/4, maxSamples/2)
	}
	c.samples = append(c.samples, s)
}

// farmTimeAt estimates the farm time (the clock for the farm's deadlines) at a past wall time. It returns the farm time
// of the newest sample that was taken before that wall time, so the estimate is never too late. It returns 0 if there
// is no such sample.
func (c *clock) farmTimeAt(at time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, _ := slices.BinarySearchFunc(c.samples, at, func(s sample, at time.Time) int { return s.at.Compare(at) })
	if i == 0 {
		return 0
	}
	return c.samples[i-1].farmMillis
}

// Run samples farm time and deletes old records of invocations, until ctx ends.
func (s *Server) Run(ctx context.Context) {
	var forgetting sync.WaitGroup
	defer forgetting.Wait()
	forgetting.Go(func() {
		for pause := time.Minute; retry.Pause(ctx, pause); pause = time.Hour {
			if err := s.Book.invocations.forget(s.Book.Uptime.Age(invocationsKept)); err != nil {
				s.Farm.Log.Warn("old records of invocations cannot be deleted", "error", err)
			}
		}
	})
	for {
		changed := s.Farm.FSM.Changed()
		s.Farm.FSM.Read(func(st *raftfsm.State) { s.clock.add(sample{time.Now(), st.Now()}) })
		if !retry.Pause(ctx, sampleEvery) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
