package pipeline

import (
	"fmt"
	"strconv"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/anypb"

	"gavel/api/action"
	"gavel/internal/annex"
	"gavel/raftfsm/build"
)

// Compared says which parts of a result other machines have checked. The rest is one worker's word, whatever the verdict.
type Compared struct {
	Stdout, Stderr bool // other machines printed the same
	Reports        bool // the outputs are not compared: they are a test's reports, or what a command left at a limit
}

// ComparedOf returns that for one result. all is its build's streams_compared, and row its number in a shift, or -1.
func ComparedOf(a *action.Action, m *build.Manifest, all []byte, row int) *Compared {
	var streams byte
	if row = max(0, row); row < len(all) {
		streams = all[row]
	}
	return &Compared{streams&annex.StdoutCompared != 0, streams&annex.StderrCompared != 0, a.Test || m.Status.ResourceLimit()}
}

// Describe sets the auxiliary metadata of a result whose worker is set: where its proof is, whether it is provisional,
// and what was compared, unless c is nil. docs/reference/PROTOCOL.md lists the properties.
//
// The message is REAPI's Platform, a sorted list of names and values. Protobuf's JSON printers fail on an Any whose type
// they lack, and every client that has ActionResult has Platform.
func Describe(m *repb.ExecutedActionMetadata, provisional bool, c *Compared) {
	list := new(repb.Platform)
	add := func(name, value string) {
		list.Properties = append(list.Properties, &repb.Platform_Property{Name: "gavel-" + name, Value: value})
	}
	if id, row, err := BuildOf(m.Worker); err == nil && row < 0 {
		add("proof", fmt.Sprintf("%x", id))
	} else if err == nil { // a direct answer has no build yet
		add("proof", fmt.Sprintf("%x/%d", id, row))
	}
	add("provisional", strconv.FormatBool(provisional))
	if c != nil {
		add("reports", strconv.FormatBool(c.Reports))
		add("stderr-compared", strconv.FormatBool(c.Stderr))
		add("stdout-compared", strconv.FormatBool(c.Stdout))
	}
	packed, _ := anypb.New(list) // fails only for text that is not UTF-8
	m.AuxiliaryMetadata = []*anypb.Any{packed}
}
