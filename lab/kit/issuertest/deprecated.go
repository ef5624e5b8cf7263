// Package issuertest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/issuertest.
package issuertest

import (
	"testing"

	"gavel/internal/testkit/issuertest"
)

type (
	Claims = issuertest.Claims
	Issuer = issuertest.Issuer
)

func GitHub(event, ref string) Claims { return issuertest.GitHub(event, ref) }

func GitLab(source, branch string) Claims { return issuertest.GitLab(source, branch) }

func New(t testing.TB) *Issuer { return issuertest.New(t) }
