package compareresults

import (
	"gavel/raftfsm/build"
)

// Why is the kind of difference between two results, or between two files at the same path.
type Why string

// These are the kinds of differences. The first three concern the whole result, and have no path.
const (
	Status   Why = "status"
	ExitCode Why = "exit code"
	Signal   Why = "signal"
	Missing  Why = "missing"
	Type     Why = "type"
	Mode     Why = "mode"
	Target   Why = "target"
	Content  Why = "content"
)

// Difference is one way in which result a and result b differ.
type Difference struct {
	Path string // empty if the difference concerns the whole result
	Why  Why
	// A and B describe the two sides, such as "exited", "executable", "target x", "absent", or a
	// digest.
	A, B string
}

// Compare returns all differences between two valid manifests. Differences of the whole result come first, followed by
// the differences of paths in bytewise order. The list is empty if and only if the manifests have the same encoding. If
// a path has a different type on each side, only the type is reported.
func Compare(a, b *build.Manifest) []Difference {
	out := compareEnds(a, b)
	i, j := 0, 0
	for i < len(a.Outputs) || j < len(b.Outputs) {
		switch {
		case j == len(b.Outputs) || i < len(a.Outputs) && a.Outputs[i].Path < b.Outputs[j].Path:
			out = append(out, Difference{a.Outputs[i].Path, Missing, typeName(a.Outputs[i].Type), absent})
			i++
		case i == len(a.Outputs) || b.Outputs[j].Path < a.Outputs[i].Path:
			out = append(out, Difference{b.Outputs[j].Path, Missing, absent, typeName(b.Outputs[j].Type)})
			j++
		default:
			out = append(out, compareOutput(&a.Outputs[i], &b.Outputs[j])...)
			i++
			j++
		}
	}
	return out
}

const absent = "absent"

// compareEnds compares how the two commands ended.
func compareEnds(a, b *build.Manifest) (out []Difference) {
	if a.Status != b.Status {
		out = append(out, Difference{Why: Status, A: a.Status.String(), B: b.Status.String()})
	}
	if a.ExitCode != b.ExitCode {
		out = append(out, Difference{Why: ExitCode, A: decimal(a.ExitCode), B: decimal(b.ExitCode)})
	}
	if a.Signal != b.Signal {
		out = append(out, Difference{Why: Signal, A: decimal(a.Signal), B: decimal(b.Signal)})
	}
	return out
}

// compareOutput compares the outputs at one path.
func compareOutput(a, b *build.Output) (out []Difference) {
	if a.Type != b.Type {
		return []Difference{{a.Path, Type, typeName(a.Type), typeName(b.Type)}}
	}
	if a.Executable != b.Executable {
		out = append(out, Difference{a.Path, Mode, modeName(a.Executable), modeName(b.Executable)})
	}
	if a.Target != b.Target {
		out = append(out, Difference{a.Path, Target, a.Target, b.Target})
	}
	// Files with the same digest and different sizes cannot exist, but the manifests differ, so
	// report it.
	if a.Digest != b.Digest || a.Size != b.Size {
		out = append(out, Difference{a.Path, Content, contentName(a), contentName(b)})
	}
	return out
}

// FirstContent returns the path of the first file that exists in both results with different content. Pass the two
// versions of that file to FirstDifference.
func FirstContent(differences []Difference) (path string, ok bool) {
	for _, d := range differences {
		if d.Why == Content {
			return d.Path, true
		}
	}
	return "", false
}
