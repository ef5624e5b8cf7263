// Package part is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/part.
package part

import (
	"testing"
	"time"

	"gavel/internal/testkit/part"
)

func Patience(d time.Duration) time.Duration { return part.Patience(d) }

func Runs(whole, few int) int { return part.Runs(whole, few) }

func Seed(tb testing.TB) uint64 { return part.Seed(tb) }

func Slow(tb testing.TB) { part.Slow(tb) }

func Some[T any](tb testing.TB, n int, all []T) []T { return part.Some(tb, n, all) }

func Whole() bool { return part.Whole() }
