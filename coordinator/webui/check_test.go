package webui

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"gavel/coordinator/ciruns"
	"gavel/coordinator/provenancesigner"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/prooftest"
	"gavel/raftfsm/build"
)

// oneStep is an index with one step. As the real one does, it shows others nothing before the verdict.
type oneStep struct {
	farm  *service.Server
	owner build.ID
	step  lineage.Producer
	proof *lineage.Proof
}

func (x *oneStep) Producers(ctx context.Context, files []lineage.Sum, _ ...lineage.Step) ([]lineage.Producer, error) {
	caller, err := x.farm.Caller(ctx)
	p := x.step
	p.Own, p.Readable = caller == x.owner, caller == x.owner
	if files[0] != p.File || !p.Own && p.Assurance.Verdict == assurance.Pending {
		return nil, err
	}
	return []lineage.Producer{p}, err
}

func (x *oneStep) Evidence(context.Context, []lineage.Producer) (*lineage.Proof, error) {
	return x.proof, nil
}

func TestALoginGetsTheProofOfItsSecondAccount(t *testing.T) {
	f := prooftest.New(t)
	id := f.Alone(audittest.Script{Validators: 2, Priced: true}, prooftest.Task{In: prooftest.Files{"in": "source"}, Out: prooftest.Files{"out": "made"}})
	h, proof := historyOf(t, f.World, 0), f.All()
	h.Farm.Hits = ciruns.OpenHits(ciruns.HitsConfig{DB: kvtest.Open(t)})
	first, second := h.requesters[0].ID, h.requesters[1].ID
	x := &oneStep{farm: h.Farm, owner: second, proof: proof, step: lineage.Producer{
		Step: lineage.Step{Build: id, Row: proof.Builds[0].Actions[0].Row}, File: sha256.Sum256([]byte("made")), Path: "out",
	}}
	ctx := provenancesigner.With(t.Context(), provenancesigner.New(h.Farm, func() lineage.Farm { return x }, nil))
	both := login{key: first, second: &login{key: second}}
	for _, c := range []struct {
		login
		verdict assurance.Verdict
		code    int
		begins  string
	}{
		{both, assurance.Pending, http.StatusConflict, "the verdict is pending"},
		{both, assurance.Reproduced, http.StatusOK, "gavel-proof"},
		{login{key: first}, assurance.Pending, http.StatusNotFound, "no build"},
		{login{key: first}, assurance.Reproduced, http.StatusNotFound, "no build"},
	} {
		x.step.Assurance.Verdict = c.verdict
		secret, err := h.logins.add(c.login, loginLife)
		h.must(err)
		r, out := httptest.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("/check/file/%x", x.step.File), nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set("Cookie", h.cookieName()+"="+secret)
		h.ServeHTTP(out, r)
		if out.Code != c.code || !strings.HasPrefix(out.Body.String(), c.begins) {
			t.Errorf("got %d %.80q, want %d %q", out.Code, out.Body, c.code, c.begins)
		}
	}
}
