//go:build linux

package recipe

import (
	"testing"

	"gavel/internal/project/jobfile"
)

// pipelineJobs has each form of a command with a pipeline, and a job without one.
var pipelineJobs = `[jobs.line]
command = "cat a b | gzip >line"
outputs = ["line"]
[jobs.list]
command = ["env", "A=b", "bash", "--norc", "-ec", "echo $(cat a | wc -l) >list"]
outputs = ["list"]
[jobs.inner]
command = "timeout 9 sh -c 'cat a | sort' >inner"
outputs = ["inner"]
[jobs.none]
command = "case a in a|b) grep 'a|b' a || true; esac >none"
outputs = ["none"]
` + releaseTable + "jobs = ['line', 'list', 'inner', 'none']\n"

// The digests come from the release ef2a0a81, and never change.
const version2Pipelines = `inner d6a57197fccd7ce96d9ff57e0b21a3eb81884ba4341b29a474d17b398e178a1c
line 811552d6d619ae4276d11393b7adbdf3470d5852e18a6e57c1046e547a973df9
list 194464976f9719e86df620c641292d055c573d2cda9176075ef11adf3dce2582
none 0f984dd87dc4c74820ba96d476176d2f33cc520eb7c59d9cea20e25bf7904d92
`

func TestVersion2LeavesPipelinesAsTyped(t *testing.T) {
	dir := t.TempDir()
	commit(t, dir, "v1", map[string]string{jobfile.Name: pipelineJobs, "a": "a\n"})
	givesVersion2(t, dir, "", version2Pipelines)
}

// The digests come from the release b4727526, and never change.
const version3Pipelines = `inner a44e5f407ff2c88a572929e9881e308908b8b1b651ff3c84d0db1c28d59703f6
line d49aff2343b5d672891e5ffe1e09f1335b73890ef471b191eb254af2270236ca
list 13aa8d8439da965065bd2bd21270d903a9c796cbd552192aafa909d76f3dd470
none 55c39a59a1a02a8deba1ac69e41c9114d8f2d684490118d33d2bfdeaf0e0cf81
`

func TestVersion3GivesItsVectorsForPipelines(t *testing.T) {
	dir := t.TempDir()
	commit(t, dir, "v1", map[string]string{jobfile.Name: pipelineJobs, "a": "a\n"})
	old, all := actions(t, dir, "v1", version2), actions(t, dir, "v1", func(c *Commit) { must(0, c.Use(3)) })
	if got := digests(all); got != version3Pipelines {
		t.Errorf("recipe 3 gives\n%s", got)
	}
	for name, a := range all {
		if same := a.Command == old[name].Command; same != (name == "none") || a.InputRoot != old[name].InputRoot {
			t.Errorf("job %s has the command %q, and had %q", name, a.Argv, old[name].Argv)
		}
	}
}
