package client

import (
	"context"
	"fmt"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// notComparedDir is the subdirectory into which Download writes a result's side outputs. These are files, such as test
// reports, that are not compared between machines.
const notComparedDir = "not-compared"

// Stream is the stdout or stderr of a command that Bazel or another REAPI client submitted.
type Stream struct {
	Name string `json:"name"`          // stdout or stderr
	Row  *int   `json:"row,omitempty"` // the action's index in a shift (a batch of actions)
	Size uint64 `json:"size"`
	// Compared is true if the stream was compared between machines, and the other machines printed the same bytes.
	Compared bool `json:"compared"`
	// Cut says that the stream was truncated, because it exceeded the farm's size limit.
	Cut bool `json:"cut,omitempty"`
}

// readAnnex returns the side outputs of a delivered result: its non-empty stdout and stderr, and the files that were
// not compared between machines. If the build is a shift (a batch of actions), each file's path starts with the output
// directory of the action that wrote the file.
func readAnnex(ctx context.Context, from *client.Client, b *gavelv1.Build) (streams []Stream, files []build.Output, err error) {
	if len(b.Annex) == 0 {
		return nil, nil, nil
	}
	if len(b.Annex) != len(build.ID{}) || b.AnnexBytes > sideoutputs.MaxBytes {
		return nil, nil, fmt.Errorf("reading the result: its list of side outputs is invalid (digest length %d, size %d bytes)", len(b.Annex), b.AnnexBytes)
	}
	raw, err := cas.ReadAll(ctx, from, cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes)))
	if err != nil {
		return nil, nil, fmt.Errorf("reading the result's side outputs: %w", err)
	}
	x, err := sideoutputs.Decode(raw)
	if err != nil {
		return nil, nil, err
	}
	shift := len(x.Runs) > 1 || storedAction(ctx, from, b).Rows() > 0
	for i := range x.Runs {
		var row *int
		var below string
		if shift {
			row, below = &i, action.RowOutputs(i)+"/"
		}
		for bit, name := range []string{"stdout", "stderr"} {
			if s := x.Runs[i].Streams()[bit]; s.Plain.Size > 0 {
				compared := i < len(b.StreamsCompared) && b.StreamsCompared[i]>>bit&1 != 0
				streams = append(streams, Stream{Name: name, Row: row, Size: s.Plain.Size, Compared: compared, Cut: s.Cut})
			}
		}
		for _, f := range x.Runs[i].Files {
			f.Path = below + f.Path
			files = append(files, f)
		}
	}
	return streams, files, nil
}

// withNotCompared returns a new manifest that lists m's outputs and, in the directory notComparedDir, the side outputs `files`.
func withNotCompared(m *build.Manifest, files []build.Output) *build.Manifest {
	out := &build.Manifest{Outputs: slices.Clone(m.Outputs)}
	for _, f := range files {
		f.Path = notComparedDir + "/" + f.Path
		out.Outputs = append(out.Outputs, f)
	}
	out.Sort()
	return out
}

func regularFiles(outputs []build.Output) (out []Output) {
	for _, o := range outputs {
		if o.Type == build.OutputFile {
			out = append(out, Output{Path: o.Path, Digest: SHA256(o.Digest[:]), Size: o.Size})
		}
	}
	return out
}
