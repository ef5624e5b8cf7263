package lineageclient

import (
	"fmt"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
)

// MaxAsked is how many files or steps one call may name.
const MaxAsked = 10_000

// Sum converts a digest or id from a protocol message, and checks that it has 32 bytes.
func Sum(raw []byte) (lineage.Sum, error) {
	if len(raw) != len(lineage.Sum{}) {
		return lineage.Sum{}, fmt.Errorf("a digest or id has %d bytes, want 32", len(raw))
	}
	return lineage.Sum(raw), nil
}

// StepMessage converts a lineage.Step to its protocol message. Step converts it back.
func StepMessage(s lineage.Step) *gavelv1.Step {
	return &gavelv1.Step{Build: s.Build[:], Row: int32(s.Row)}
}

// Step converts a protocol message to a lineage.Step.
func Step(m *gavelv1.Step) (lineage.Step, error) {
	id, err := Sum(m.GetBuild())
	if err == nil && m.Row < lineage.Alone {
		err = fmt.Errorf("the row number %d is out of range", m.Row)
	}
	return lineage.Step{Build: id, Row: int(m.GetRow())}, err
}

// StepMessages converts steps to their protocol messages. Steps converts them back.
func StepMessages(steps []lineage.Step) (out []*gavelv1.Step) {
	for _, s := range steps {
		out = append(out, StepMessage(s))
	}
	return out
}

// Steps reads a list of steps.
func Steps(list []*gavelv1.Step) (out []lineage.Step, err error) {
	out = make([]lineage.Step, len(list))
	for i := 0; i < len(list) && err == nil; i++ {
		out[i], err = Step(list[i])
	}
	return out, err
}

// AssuranceMessage converts an assurance.Assurance to its protocol message. Assurance converts it back.
func AssuranceMessage(a assurance.Assurance) *gavelv1.StepAssurance {
	return &gavelv1.StepAssurance{
		Verdict: uint32(a.Verdict), Validators: uint32(a.Validators), Confirmations: uint32(a.Confirmations), Contradictions: uint32(a.Contradictions),
		Pool: a.Pool, Image: a.Image, Tools: a.Tools, Failed: a.Failed, Withdrawn: a.Withdrawn, Warm: a.Warm, Draw: assurancepb.DrawMessage(a.Draw),
	}
}

// Assurance converts a protocol message to an assurance.Assurance.
func Assurance(m *gavelv1.StepAssurance) assurance.Assurance {
	return assurance.Assurance{
		Verdict: assurance.Verdict(min(m.GetVerdict(), 255)), Validators: int(m.GetValidators()), Confirmations: int(m.GetConfirmations()),
		Contradictions: int(m.GetContradictions()), Pool: m.GetPool(), Image: m.GetImage(), Tools: m.GetTools(), Failed: m.GetFailed(), Withdrawn: m.GetWithdrawn(), Warm: m.GetWarm(),
		Draw: assurancepb.Draw(m.GetDraw()),
	}
}

// ProducerMessage converts a lineage.Producer to its protocol message. Producer converts it back.
func ProducerMessage(p lineage.Producer) *gavelv1.Producer {
	return &gavelv1.Producer{
		Step: StepMessage(p.Step), File: p.File[:], Path: p.Path, Assurance: AssuranceMessage(p.Assurance), Refuted: p.Refuted, Own: p.Own, Readable: p.Readable,
		Others: p.Others, Beside: p.Beside,
	}
}

// Producer converts a protocol message to a lineage.Producer.
func Producer(m *gavelv1.Producer) (p lineage.Producer, err error) {
	p = lineage.Producer{
		Path: m.GetPath(), Assurance: Assurance(m.GetAssurance()), Refuted: m.GetRefuted(), Own: m.GetOwn(), Readable: m.GetReadable(),
		Others: m.GetOthers(), Beside: m.GetBeside(),
	}
	if p.Step, err = Step(m.GetStep()); err == nil {
		p.File, err = Sum(m.GetFile())
	}
	return p, err
}
