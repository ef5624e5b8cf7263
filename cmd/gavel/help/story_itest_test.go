//go:build itest

package help_test

import (
	"testing"

	"gavel/internal/testkit/longtest"
)

func TestReadmeRuns(t *testing.T) {
	t.Parallel()
	tell(t, "testdata/readme.sh")
}

func TestEverydayExamplesRun(t *testing.T) {
	t.Parallel()
	tell(t, "testdata/everyday.sh")
}

func TestExamplesOfUpRun(t *testing.T) {
	t.Parallel()
	tell(t, "testdata/up.sh")
}

func TestLongExamplesRun(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	tell(t, "testdata/long.sh")
}
