package receivedresults

import (
	"crypto/ed25519"
	"crypto/x509"
	"testing"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// An answer counts only if the worker that was asked has signed this success of this action, for this farm.
func TestOnlySignedAnswersCount(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	cluster, w := build.ID{1}, candidate{workerStream: &workerStream{worker: build.ID{2}}, key: key}
	a := &action.Action{Digest: cas.Of([]byte("action")), Outputs: []string{"out"}}
	result := func(content string, code uint32) []byte {
		out := build.Output{Path: "out", Type: build.OutputFile, Digest: cas.Of([]byte(content)).Sum(), Size: uint64(len(content))}
		return (&build.Manifest{Status: build.StatusExited, ExitCode: code, Outputs: []build.Output{out}}).Bytes()
	}
	sign := func(cluster, worker, of build.ID, manifest []byte) []byte {
		return ed25519.Sign(private, api.DirectAnswerBytes(cluster, worker, of, cas.Of(manifest).Sum()))
	}
	right, failed, sum := result("right", 0), result("right", 1), a.Digest.Sum()
	for name, c := range map[string]struct {
		manifest, signature []byte
		counts              bool
	}{
		"signed":         {right, sign(cluster, w.worker, sum, right), true},
		"not signed":     {right, nil, false},
		"another result": {result("wrong", 0), sign(cluster, w.worker, sum, right), false},
		"another action": {right, sign(cluster, w.worker, build.ID{9}, right), false},
		"another worker": {right, sign(cluster, build.ID{9}, sum, right), false},
		"another farm":   {right, sign(build.ID{9}, w.worker, sum, right), false},
		"a failure":      {failed, sign(cluster, w.worker, sum, failed), false},
	} {
		if err := w.readAnswer(&gavelv1.DirectAnswer{Manifest: c.manifest, Signature: c.signature}, cluster, a, new(build.Manifest)); (err == nil) != c.counts {
			t.Errorf("%s: %v", name, err)
		}
	}
}
