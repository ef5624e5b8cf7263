//go:build linux

package commands_test

import (
	"testing"

	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

func TestReadmeRuns(t *testing.T) {
	machineneeds.Programs(t, "bazel", "jq", "cc")
	farmtest.NeedSandbox(t)
	t.Parallel()
	tell(t, "testdata/stories/readme.sh")
}

func TestEverydayExamplesRun(t *testing.T) {
	machineneeds.Programs(t, "busybox", "jq")
	farmtest.NeedSandbox(t)
	t.Parallel()
	tell(t, "testdata/stories/everyday.sh")
}

func TestExamplesOfUpRun(t *testing.T) {
	farmtest.NeedSandbox(t)
	t.Parallel()
	tell(t, "testdata/stories/up.sh")
}

func TestLongExamplesRun(t *testing.T) {
	longtest.Long(t)
	farmtest.NeedSandbox(t)
	t.Parallel()
	tell(t, "testdata/stories/long.sh")
}
