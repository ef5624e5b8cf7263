package pipeline

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/anypb"

	"gavel/api/action"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// Compared says which parts of a result were compared between machines. The other parts come from one worker and are
// unchecked, whatever the verdict.
type Compared struct {
	Stdout, Stderr bool // other machines printed the same bytes
	Reports        bool // the output files were NOT compared, because they are test reports or the command hit a limit
	// Logs are the outputs that were NOT compared, because the client has declared them as logs.
	Logs []string
}

// ComparedOf returns which parts of one result were compared between machines. `all` is the build's streams_compared field, which
// has one byte of flags for each row. `row` is the action's number in a shift, or -1.
func ComparedOf(a *action.Action, m *build.Manifest, all []byte, row int) *Compared {
	var streams byte
	if row = max(0, row); row < len(all) {
		streams = all[row]
	}
	return &Compared{streams&sideoutputs.StdoutCompared != 0, streams&sideoutputs.StderrCompared != 0, a.Test || m.Status.ResourceLimit(), a.Reports}
}

// Describe sets a result's auxiliary metadata: the location of the proof, whether the result is provisional, and (if c
// is not nil) which parts were compared. m.Worker must already be set. docs/spec/PROTOCOL.md lists the properties.
//
// The metadata is a REAPI Platform message, a sorted list of names and values. A message type of our own would
// break clients, because protobuf's JSON printers fail on an Any of an unknown type. But every client that knows
// ActionResult also knows Platform.
func Describe(m *repb.ExecutedActionMetadata, provisional bool, c *Compared) {
	list := new(repb.Platform)
	add := func(name, value string) {
		list.Properties = append(list.Properties, &repb.Platform_Property{Name: "gavel-" + name, Value: value})
	}
	if c != nil {
		for _, log := range c.Logs {
			add("log", log)
		}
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

// reproducibleProperty is "false" for a result that does not reproduce. Other results do not have this property.
const reproducibleProperty = "gavel-reproducible"

func described(m *repb.ExecutedActionMetadata) *repb.Platform {
	list := new(repb.Platform)
	if all := m.GetAuxiliaryMetadata(); len(all) > 0 {
		_ = all[0].UnmarshalTo(list) // an uploaded result may hold a different message type
	}
	return list
}

// MarkNotReproducible sets gavel-reproducible to "false" in a result's auxiliary metadata. Call it after Describe.
func MarkNotReproducible(m *repb.ExecutedActionMetadata) {
	list := described(m)
	list.Properties = append(list.Properties, &repb.Platform_Property{Name: reproducibleProperty, Value: "false"})
	slices.SortStableFunc(list.Properties, func(a, b *repb.Platform_Property) int { return strings.Compare(a.Name, b.Name) })
	packed, _ := anypb.New(list) // fails only for text that is not UTF-8
	m.AuxiliaryMetadata = []*anypb.Any{packed}
}

// IsNotReproducible reports whether MarkNotReproducible has marked the result.
func IsNotReproducible(r *repb.ActionResult) bool {
	return slices.ContainsFunc(described(r.GetExecutionMetadata()).Properties, func(p *repb.Platform_Property) bool {
		return p.Name == reproducibleProperty && p.Value == "false"
	})
}

// LogsOf returns the clean paths of the outputs that Describe has marked as logs.
func LogsOf(r *repb.ActionResult) (logs []string) {
	for _, p := range described(r.GetExecutionMetadata()).Properties {
		if p.Name == "gavel-log" {
			logs = append(logs, p.Value)
		}
	}
	return logs
}
