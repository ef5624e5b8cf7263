package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/stored"
	"gavel/cas"
)

// DirectAnswer is the data that a worker signed when it answered an action directly, before the farm built the
// action; see api.DirectAnswerBytes. All fields except Worker are hexadecimal.
type DirectAnswer struct {
	Worker    string `json:"worker"`
	WorkerID  string `json:"worker_id"`
	Action    string `json:"action_digest"`
	Manifest  string `json:"manifest_digest"`
	Signature string `json:"signature"`
}

// refutedAnswers returns the direct answers that this account got after the farm time `since` and that the farm could
// not confirm. It first waits until the farm has built their actions again.
func (f *Farm) refutedAnswers(ctx context.Context, since int64) (*gavelv1.FallenAnswers, error) {
	found, err := gavelv1.NewDirectClient(f.CASConn()).Fallen(ctx, &gavelv1.FallenRequest{SinceMillis: since})
	// Earlier releases give no direct answers, and a key without an account has received none.
	if code := status.Code(err); code == codes.Unimplemented || code == codes.PermissionDenied {
		return nil, nil
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return found, nil
}

// recordRefutedDirect adds a refuted direct answer to c.refuted, unless a later build confirmed the answer or the
// action is not reproducible.
func (c *confirmation) recordRefutedDirect(ctx context.Context, a *gavelv1.FallenAnswer) error {
	if len(a.ActionDigest) != 32 {
		return fmt.Errorf("the action digest has %d bytes, want 32", len(a.ActionDigest))
	}
	d := cas.OfSum([32]byte(a.ActionDigest), int64(a.ActionBytes))
	if c.differs[d] {
		return nil // the action is listed as not reproducible instead
	}
	x := Fallen{Build: hex.EncodeToString(a.Build), Action: int(a.Row), Verdict: a.Verdict, Direct: &DirectAnswer{
		Worker: a.WorkerName, WorkerID: hex.EncodeToString(a.Worker), Action: d.Hash,
		Manifest: hex.EncodeToString(a.ManifestDigest), Signature: hex.EncodeToString(a.Signature),
	}}
	// Report the answer even if the farm no longer has its blobs.
	of, err := stored.Action(ctx, storedReader{c.store}, d)
	if err == nil {
		x.Command, x.Outputs = of.Argv, of.Outputs
	} else if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	m, err := readManifest(ctx, c.store, a.ManifestDigest, a.ManifestBytes)
	if err == nil && c.rebuilt[d][string(m.Bytes())] {
		return nil // a later build has confirmed the answer
	}
	if err == nil {
		c.spoil(m)
	} else if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	c.refuted, c.listed[d] = append(c.refuted, x), true
	return nil
}
