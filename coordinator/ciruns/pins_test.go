package ciruns

import (
	"testing"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// A coordinator keeps the exit statuses of a failed shift beside the pins, and does not parse them. A worker could send
// the fact "removed" as that file, and the rule then accepted a later owner of the repository's name.
func TestAShiftsExitStatusesCannotBeAFactAboutAPin(t *testing.T) {
	p := pin{rule: build.ID{1}}
	for _, fact := range [][]byte{p.pinned(), p.pinnedTo("75"), p.removed()} {
		result := &build.Manifest{Outputs: []build.Output{{Path: attest.EndsSubject, Type: build.OutputFile, Digest: cas.Of(fact).Sum(), Size: uint64(len(fact))}}}
		if attest.EndsToRead(result) != nil {
			t.Errorf("a coordinator would keep %.100q for a worker", fact)
		}
	}
}
