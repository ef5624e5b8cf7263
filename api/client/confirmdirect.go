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

// DirectAnswer is what a worker has signed when it gave a direct answer; see api.DirectAnswerBytes. All but
// Worker is in hexadecimal.
type DirectAnswer struct {
	Worker    string `json:"worker"`
	WorkerID  string `json:"worker_id"`
	Action    string `json:"action_digest"`
	Manifest  string `json:"manifest_digest"`
	Signature string `json:"signature"`
}

// refutedAnswers waits until the farm has built the actions of this account's direct answers since a farm
// time, and returns the answers that did not hold.
func (f *Farm) refutedAnswers(ctx context.Context, since int64) (*gavelv1.FallenAnswers, error) {
	found, err := gavelv1.NewDirectClient(f.CASConn()).Fallen(ctx, &gavelv1.FallenRequest{SinceMillis: since})
	// An earlier release has no direct answers, and neither has a key without an account.
	if code := status.Code(err); code == codes.Unimplemented || code == codes.PermissionDenied {
		return nil, nil
	}
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return found, nil
}

// direct notes a direct answer that did not hold.
func (c *confirmation) direct(ctx context.Context, a *gavelv1.FallenAnswer) error {
	if len(a.ActionDigest) != 32 {
		return fmt.Errorf("its action has a digest of %d bytes", len(a.ActionDigest))
	}
	d := cas.OfSum([32]byte(a.ActionDigest), int64(a.ActionBytes))
	if c.differs[d] {
		return nil // it is named as not reproducible
	}
	x := Fallen{Build: hex.EncodeToString(a.Build), Action: int(a.Row), Verdict: a.Verdict, Direct: &DirectAnswer{
		Worker: a.WorkerName, WorkerID: hex.EncodeToString(a.Worker), Action: d.Hash,
		Manifest: hex.EncodeToString(a.ManifestDigest), Signature: hex.EncodeToString(a.Signature),
	}}
	// The answer is named even if the farm no longer has its blobs.
	of, err := stored.Action(ctx, storedReader{c.store}, d)
	if err == nil {
		x.Command, x.Outputs = of.Argv, of.Outputs
	} else if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	m, err := readManifest(ctx, c.store, a.ManifestDigest, a.ManifestBytes)
	if err == nil && c.rebuilt[d][string(m.Bytes())] {
		return nil // a later build has confirmed it
	}
	if err == nil {
		c.spoil(m)
	} else if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	c.refuted, c.listed[d] = append(c.refuted, x), true
	return nil
}
