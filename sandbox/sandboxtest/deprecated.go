// Package sandboxtest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/sandboxtest.
package sandboxtest

import (
	"testing"

	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

const (
	VaryAddresses = sandboxtest.VaryAddresses
	VaryCPUs      = sandboxtest.VaryCPUs
	VaryClock     = sandboxtest.VaryClock
	VaryHostname  = sandboxtest.VaryHostname
	VaryLocale    = sandboxtest.VaryLocale
	VaryOrder     = sandboxtest.VaryOrder
	VaryPath      = sandboxtest.VaryPath
	VaryTimeZone  = sandboxtest.VaryTimeZone
	VaryUmask     = sandboxtest.VaryUmask
	VaryUser      = sandboxtest.VaryUser
)

type (
	Config = sandboxtest.Config
	Entry  = sandboxtest.Entry
)

func Archive(tb testing.TB, entries ...Entry) []byte { return sandboxtest.Archive(tb, entries...) }

func Contract(t *testing.T, c Config) { sandboxtest.Contract(t, c) }

func Image(tb testing.TB, layers ...[]byte) sandbox.Image { return sandboxtest.Image(tb, layers...) }
