package api

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Jobs returns the gRPC client of the service for CI jobs.
func (c *Client) Jobs() gavelv1.JobsClient { return gavelv1.NewJobsClient(c.conn) }

// ReserveToken binds a CI system's token to the client's key. It returns nil only if a majority of the
// coordinators has signed the reservation. The token is then safe to send to any coordinator, because no other key
// can use it. To check the signatures, the client needs the coordinators' keys from a genesis (see
// Options.ReadGenesis).
func (c *Client) ReserveToken(ctx context.Context, use *build.TokenUse) error {
	if _, err := c.Do(ctx, build.TypeReserveToken, use); err != nil {
		return err
	}
	answer, err := c.Jobs().Reserved(ctx, &gavelv1.ReservedRequest{Use: wire.Encode(use)})
	if err != nil {
		return err
	}
	return signedByMajority(c.members(), use.ReservedBytes(c.Cluster()), answer.Vouches)
}

func signedByMajority(members map[[32]byte][]byte, msg []byte, vouches [][]byte) error {
	signed := map[build.ID]bool{}
	for _, raw := range vouches {
		var v build.Vouch
		if wire.Decode(raw, &v) == nil && wire.VerifySignature(members[v.Coordinator], msg, v.Signature) == nil {
			signed[v.Coordinator] = true
		}
	}
	if 2*len(signed) <= len(members) {
		return fmt.Errorf("only %d of %d coordinators confirm that the token is reserved for this job, so the token was not sent", len(signed), len(members))
	}
	return nil
}

// IssuerError returns the error that a coordinator sends when it cannot reach the issuer of a CI token. A client
// that gets this error tries the other coordinators.
func IssuerError(cause error) error {
	s := status.New(codes.Aborted, cause.Error())
	if marked, err := s.WithDetails(&gavelv1.IssuerUnreachable{}); err == nil {
		s = marked
	}
	return s.Err()
}

func issuerFailed(err error) bool {
	return slices.ContainsFunc(status.Convert(err).Details(), func(d any) bool {
		_, is := d.(*gavelv1.IssuerUnreachable)
		return is
	})
}
