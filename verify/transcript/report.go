package transcript

import (
	"encoding/hex"
	"fmt"

	"gavel/raftfsm/build"
)

// Deviation is a violation: a field of the record whose value differs from the one that the rules require.
type Deviation struct {
	Field string // as in build.Transcript, such as "Build.Attempts[2].Slashed"
	Want  string // the required value
	Got   string // the recorded value
}

func (d Deviation) String() string {
	return fmt.Sprintf("%s: want %s, got %s", d.Field, d.Want, d.Got)
}

// Signature is a beacon signature that the coordinators must have made for this build with their group key.
type Signature struct {
	Field     string
	Message   []byte
	Signature [48]byte
}

// Report is the result of Judge.
type Report struct {
	Transcript *build.Transcript
	Facts      Facts
	Deviations []Deviation
	// Signatures are the coordinators' group signatures. Judge has verified them, unless Trust.Defer is set. In that case
	// the caller must verify them.
	Signatures []Signature
	// Proven lists the facts that were recomputed; it means nothing if there are violations. NotProven lists facts that the transcript and the given
	// Trust do not establish. NotChecked lists facts that only a replay of the log can show.
	Proven, NotProven, NotChecked []string
}

func (j *judge) deviate(field, want, got string) {
	j.report.Deviations = append(j.report.Deviations, Deviation{field, want, got})
}

func (j *judge) deviatef(field, want, got string, args ...any) {
	j.deviate(field, want, fmt.Sprintf(got, args...))
}

func (j *judge) proven(format string, args ...any) {
	j.report.Proven = append(j.report.Proven, fmt.Sprintf(format, args...))
}

func (j *judge) notProven(format string, args ...any) {
	j.report.NotProven = append(j.report.NotProven, fmt.Sprintf(format, args...))
}

func (j *judge) notChecked(format string, args ...any) {
	j.report.NotChecked = append(j.report.NotChecked, fmt.Sprintf(format, args...))
}

// expect reports a violation in field unless got equals want. It returns whether they are equal.
func expect[T comparable](j *judge, field string, want, got T) bool {
	if want == got {
		return true
	}
	j.deviate(field, show(want), show(got))
	return false
}

func show(v any) string {
	switch v := v.(type) {
	case [16]byte:
		return hex.EncodeToString(v[:])
	case [32]byte:
		return hex.EncodeToString(v[:])
	case [48]byte:
		return hex.EncodeToString(v[:])
	case [96]byte:
		return hex.EncodeToString(v[:])
	case string:
		return fmt.Sprintf("%q", v)
	case build.AttemptState:
		return stateName(v)
	}
	return fmt.Sprint(v)
}

// stateName is AttemptState.String, but also accepts invalid states.
func stateName(s build.AttemptState) string {
	if s > build.AttemptLimited {
		return fmt.Sprintf("state-%d", uint8(s))
	}
	return s.String()
}

func attemptField(i int, name string) string { return fmt.Sprintf("Build.Attempts[%d].%s", i, name) }

func bidField(i int, name string) string { return fmt.Sprintf("Build.Bids[%d].%s", i, name) }
