package execution

import (
	"log/slog"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// What a client was given and did not hold is not built on, until the same file comes with a verdict.
func TestRefutedFiles(t *testing.T) {
	s := &Server{config: Config{Log: slog.New(slog.DiscardHandler)}}
	wrong, right := cas.Of([]byte("wrong")), cas.Of([]byte("right"))
	result := func(of ...cas.Digest) *repb.ActionResult {
		r := &repb.ActionResult{}
		for _, d := range of {
			r.OutputFiles = append(r.OutputFiles, &repb.OutputFile{Path: d.Hash[:4], Digest: d.Proto()})
		}
		return r
	}
	refused := func(d cas.Digest) bool {
		return s.check(&Prepared{files: func() []cas.Digest { return []cas.Digest{cas.Of([]byte("another")), d} }}) != nil
	}
	given := func(d cas.Digest, code uint32) bool {
		return s.mayGive(&build.Manifest{Status: build.StatusExited, ExitCode: code, Outputs: []build.Output{{Path: "out", Type: build.OutputFile, Digest: d.Sum(), Size: uint64(d.Size)}}})
	}
	if refused(wrong) || !given(wrong, 0) || given(right, 1) {
		t.Error("nothing is refuted yet, and only failures wait for their verdict")
	}
	s.refute(result(wrong, right), rowEnd{build: &gavelv1.Build{Id: make([]byte, 32)}}, rowEnd{})
	if !refused(wrong) || !refused(right) || given(wrong, 0) {
		t.Error("a refuted result is built on")
	}
	s.hold(result(right))
	if !refused(wrong) || refused(right) || !given(right, 0) {
		t.Error("a file that came with a verdict is still refused")
	}
}
