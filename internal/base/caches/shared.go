package caches

import "sync"

// This file lets many goroutines wait for one slow call. It starts no goroutine, and never repeats the call.

// Once is like sync.OnceValues, for a function that blocks for a long time. Its callers wait on a channel,
// because the clock of testing/synctest does not advance while a goroutine waits for a mutex.
func Once[T any](f func() (T, error)) func() (T, error) {
	turn, first := make(chan struct{}, 1), sync.OnceValues(f)
	return func() (T, error) {
		turn <- struct{}{}
		defer func() { <-turn }()
		return first()
	}
}
