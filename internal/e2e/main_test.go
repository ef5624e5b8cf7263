package e2e

import (
	"testing"

	"gavel/internal/testkit/farmtest"
)

func TestMain(m *testing.M) { farmtest.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}
