// Package mirrortest is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/mirrortest.
package mirrortest

import (
	"testing"

	"gavel/coordinator/members"
	"gavel/internal/testkit/mirrortest"
)

type Node = mirrortest.Node

func New(t *testing.T, n int) []*Node { return mirrortest.New(t, n) }

func Stand(t *testing.T, nodes []*Node, standings ...members.Standing) {
	mirrortest.Stand(t, nodes, standings...)
}

func Without(nodes []*Node, gone int) { mirrortest.Without(nodes, gone) }
