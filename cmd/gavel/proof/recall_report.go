package proof

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/assurance"
	"gavel/internal/display/words"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
)

// recallReport is the JSON output of gavel recall.
type recallReport struct {
	Of    string         `json:"of"`
	Steps []recalledStep `json:"steps"`
	// Unsettled is the number of builds that were not searched because they are still running.
	Unsettled uint64 `json:"unsettled"`
	// Since is the date before which matching steps may be missing, because the farm's index has dropped them. It is empty
	// if no such step was dropped.
	Since string `json:"since,omitempty"`
	// Lacks lists the reasons why Steps may be incomplete. It is empty if the list is complete.
	Lacks []string `json:"lacks"`
}

type recalledStep struct {
	Build     string `json:"build"` // empty for a direct answer that no build has checked
	Row       int    `json:"row"`   // in its shift, or -1
	Depth     int    `json:"depth"` // 0 if it used the thing itself
	Through   string `json:"through,omitempty"`
	Requester string `json:"requester,omitempty"`
	Settled   string `json:"settled,omitempty"` // RFC 3339
	// Confirmations is how many other machines got the step's result. Doubt is empty if the result passes a strict check.
	Confirmations int            `json:"confirmations"`
	Refuted       bool           `json:"refuted"`
	Doubt         string         `json:"doubt,omitempty"`
	Outputs       []recalledFile `json:"outputs"`
	MoreOutputs   int            `json:"more_outputs,omitempty"`
}

type recalledFile struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
}

// add merges the farm's answer for one account into the report. It removes duplicates, because accounts of one team see
// the same steps.
func (r *recallReport) add(answer *gavelv1.RecallResponse) {
	for _, m := range answer.Steps {
		r.Steps = append(r.Steps, recalledStepOf(m))
	}
	slices.SortStableFunc(r.Steps, func(a, b recalledStep) int {
		return cmp.Or(cmp.Compare(a.Depth, b.Depth), strings.Compare(a.Settled, b.Settled))
	})
	seen := map[string]bool{}
	r.Steps = slices.DeleteFunc(r.Steps, func(s recalledStep) bool {
		key := fmt.Sprint(s.name(), s.Refuted, s.Outputs)
		again := seen[key]
		seen[key] = true
		return again
	})
	r.Unsettled = max(r.Unsettled, answer.Unsettled)
	for _, name := range answer.Silent {
		r.Lacks = append(r.Lacks, lineageclient.Silent(name))
	}
	if answer.SinceMillis > 0 {
		since := time.UnixMilli(answer.SinceMillis).UTC().Format(time.DateOnly)
		r.Since, r.Lacks = max(r.Since, since), append(r.Lacks, fmt.Sprintf("The farm no longer knows the inputs of old steps, such as those from before %s", since))
	} else if n := answer.UnknownInputs; n > 0 {
		r.Lacks = append(r.Lacks, fmt.Sprintf("The inputs of %s had left the store before the farm indexed them", words.Count(n, "old step")))
	}
	r.Lacks = slices.Compact(slices.Sorted(slices.Values(r.Lacks)))
	if r.Lacks == nil {
		r.Lacks = []string{}
	}
}

func recalledStepOf(m *gavelv1.RecalledStep) recalledStep {
	a := lineageclient.Assurance(m.Assurance)
	s := recalledStep{
		Row: int(m.Step.GetRow()), Depth: int(m.Depth), Through: hex.EncodeToString(m.Through), Requester: m.Requester,
		Confirmations: a.Confirmations, Refuted: m.Refuted, Outputs: []recalledFile{}, MoreOutputs: int(m.MoreOutputs),
	}
	if id := hex.EncodeToString(m.Step.GetBuild()); strings.Trim(id, "0") != "" {
		s.Build = id
	}
	if m.WallMillis > 0 {
		s.Settled = time.UnixMilli(m.WallMillis).UTC().Format(time.RFC3339)
	}
	err := a.Meets(assurance.Strict())
	if m.Refuted && !a.Withdrawn {
		s.Doubt = "the farm did not uphold this answer"
	} else if err != nil {
		s.Doubt = err.Error()
	}
	for _, o := range m.Outputs {
		s.Outputs = append(s.Outputs, recalledFile{o.Path, hex.EncodeToString(o.File)})
	}
	return s
}

func (s *recalledStep) name() string {
	switch {
	case s.Build == "":
		return "a direct answer"
	case s.Row == lineage.Alone:
		return fmt.Sprintf("%.12s", s.Build)
	}
	return fmt.Sprintf("%.12s/%d", s.Build, s.Row)
}

func (r *recallReport) show(term *cli.Terminal) {
	if len(r.Steps) == 0 {
		term.Print("No step that you may see was built with %s", r.Of)
		return
	}
	direct := 0
	for _, s := range r.Steps {
		how := fmt.Sprintf("through sha256:%.12s", s.Through)
		if s.Depth == 0 {
			how, direct = "directly", direct+1
		}
		checked := cmp.Or(s.Doubt, assurance.ReproducedBy(s.Confirmations))
		term.Print("%s", strings.Join(slices.DeleteFunc([]string{s.name(), s.Settled, s.Requester, how + "; " + checked}, func(s string) bool { return s == "" }), "  "))
		for _, o := range s.Outputs {
			term.Print("  %s  %s", o.SHA256, o.Path)
		}
		if s.MoreOutputs > 0 {
			term.Print("  and %s", words.Count(s.MoreOutputs, "more file"))
		}
	}
	term.Print("Built with %s: %s, %d of them directly", r.Of, words.Count(len(r.Steps), "step"), direct)
}
