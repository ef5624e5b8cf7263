// Package sandboxtest is the old place of the test kit lab/kit/sandboxtest. It holds aliases of the
// names that moved and no code of its own. It keeps every name that it had, so that
// tests written for it still compile.
//
// Deprecated: use gavel/lab/kit/sandboxtest.
package sandboxtest

import (
	"testing"

	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

// Deprecated: use those of gavel/lab/kit/sandboxtest.
const (
	VaryPath      = sandboxtest.VaryPath
	VaryHostname  = sandboxtest.VaryHostname
	VaryUser      = sandboxtest.VaryUser
	VaryUmask     = sandboxtest.VaryUmask
	VaryLocale    = sandboxtest.VaryLocale
	VaryTimeZone  = sandboxtest.VaryTimeZone
	VaryCPUs      = sandboxtest.VaryCPUs
	VaryOrder     = sandboxtest.VaryOrder
	VaryAddresses = sandboxtest.VaryAddresses
	VaryClock     = sandboxtest.VaryClock
)

// Config is the runner under test.
//
// Deprecated: use sandboxtest.Config of gavel/lab/kit.
type Config = sandboxtest.Config

// Entry is one entry of a layer.
//
// Deprecated: use sandboxtest.Entry of gavel/lab/kit.
type Entry = sandboxtest.Entry

// Contract runs the whole suite against one runner.
//
// Deprecated: use sandboxtest.Contract of gavel/lab/kit.
func Contract(t *testing.T, c Config) { sandboxtest.Contract(t, c) }

// Archive returns a layer's tar archive with these entries, in their order.
//
// Deprecated: use sandboxtest.Archive of gavel/lab/kit.
func Archive(tb testing.TB, entries ...Entry) []byte { return sandboxtest.Archive(tb, entries...) }

// Image returns an image for this machine with the given layers.
//
// Deprecated: use sandboxtest.Image of gavel/lab/kit.
func Image(tb testing.TB, layers ...[]byte) sandbox.Image { return sandboxtest.Image(tb, layers...) }
