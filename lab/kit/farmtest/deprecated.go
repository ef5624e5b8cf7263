// Package farmtest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/farmtest.
package farmtest

import (
	"context"
	"os/exec"
	"testing"

	"gavel/internal/testkit/farmtest"
)

const (
	AnyExit      = farmtest.AnyExit
	FarmPatience = farmtest.FarmPatience
	Honest       = farmtest.Honest
	PlayVariable = farmtest.PlayVariable
)

type (
	Farm       = farmtest.Farm
	Submission = farmtest.Submission
	SyncBuffer = farmtest.SyncBuffer
)

func Beside(m *testing.M, tree map[string]string, args ...string) { farmtest.Beside(m, tree, args...) }

func Call(ctx context.Context, args ...string) (code int, stdout, stderr string) {
	return farmtest.Call(ctx, args...)
}

func CheckAudit(t *testing.T, f *Farm, builds uint64) { farmtest.CheckAudit(t, f, builds) }

func Eventually(t *testing.T, holds func() bool, format string, args ...any) {
	farmtest.Eventually(t, holds, format, args...)
}

func Main(m *testing.M) { farmtest.Main(m) }

func New(t *testing.T, args ...string) *Farm { return farmtest.New(t, args...) }

func NewWrapped(t *testing.T, wrap []string, args ...string) *Farm {
	return farmtest.NewWrapped(t, wrap, args...)
}

func Play(ctx context.Context, args ...string) *exec.Cmd { return farmtest.Play(ctx, args...) }

func ReadJSON(t *testing.T, path string, into any) { farmtest.ReadJSON(t, path, into) }

func Root(t *testing.T) string { return farmtest.Root(t) }

func Unpack(t *testing.T, archive string) *Farm { return farmtest.Unpack(t, archive) }
