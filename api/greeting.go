package api

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// challengeBytes is the length of a challenge: the random bytes that a coordinator signs to prove its identity.
const challengeBytes = 32

// ErrStranger says that a server did not prove that it is a coordinator of the expected cluster. The client has
// sent that server nothing but an Info request.
var ErrStranger = errors.New("this server does not prove that it is the expected farm")

// strangerError is a retryable form of ErrStranger: a server did not prove its identity, but another server may still
// answer. Its gRPC code is Unavailable. It does not wrap ErrStranger, because callers give up when they see ErrStranger.
type strangerError string

func (e strangerError) Error() string              { return e.GRPCStatus().Err().Error() }
func (e strangerError) GRPCStatus() *status.Status { return status.New(codes.Unavailable, string(e)) }

// MetStranger is a marker method. Package farmdir uses it to recognise this error and add advice.
func (strangerError) MetStranger() {}

// greetingBytes returns the message that a coordinator signs to answer a challenge: H("greeting" ‖ cluster ‖
// coordinator ‖ challenge).
func greetingBytes(cluster, coordinator [32]byte, challenge []byte) []byte {
	h := wire.NewHasher("greeting").Fixed(cluster).Fixed(coordinator).Fixed([32]byte(challenge)).Sum()
	return h[:]
}

// Greet signs a caller's challenge and stores the signature in info, to prove which coordinator is answering.
// Greet does nothing if the challenge is empty.
func Greet(info *gavelv1.InfoResponse, signer Signer, challenge []byte) error {
	if len(challenge) == 0 {
		return nil
	}
	if len(challenge) != challengeBytes {
		return status.Errorf(codes.InvalidArgument, "the challenge has %d bytes, want %d", len(challenge), challengeBytes)
	}
	id := build.AccountID(signer.PublicPKIX())
	signature, err := signer.Sign(greetingBytes([32]byte(info.Cluster), id, challenge))
	if err != nil {
		return status.Errorf(codes.Unavailable, "signing a challenge: %v", err)
	}
	info.Coordinator, info.Signature = id[:], signature
	return nil
}

// greet makes the first call on a new connection, which is always Info, and checks the server's identity. If
// Options.ReadGenesis is set, the server must also sign a challenge to prove that it is a current coordinator.
func (c *Client) greet(ctx context.Context, conn *link) error {
	in := &gavelv1.InfoRequest{}
	if c.readGenesis != nil {
		in.Challenge = make([]byte, challengeBytes)
		if _, err := rand.Read(in.Challenge); err != nil {
			return fmt.Errorf("generating a challenge: %w", err)
		}
	}
	var server peer.Peer
	info, err := gavelv1.NewFarmClient(conn).Info(ctx, in, grpc.Peer(&server))
	if err != nil {
		return err
	}
	if c.readGenesis != nil {
		if err := c.checkGenesis(info); err != nil {
			return err
		}
	}
	grown, err := c.adoptRosterChanges(info)
	if err != nil {
		return err
	}
	id, err := c.identify(info, in.Challenge, &server)
	if err != nil && grown { // the server failed the check, but reported new coordinators; a retryable error lets the client try those
		return strangerError(err.Error())
	}
	if err != nil {
		return err
	}
	conn.who.Store(&id)
	c.storeInfo(info)
	return nil
}

// identify returns the id of the coordinator that answered, which must be a current member. The id is zero if the
// coordinator runs an earlier release and was sent no challenge.
func (c *Client) identify(info *gavelv1.InfoResponse, challenge []byte, server *peer.Peer) (id [32]byte, err error) {
	copy(id[:], info.Coordinator)
	members := c.members()
	switch {
	case c.removed(info.Coordinator):
		return id, fmt.Errorf("%w: it is not a coordinator of the farm any more", ErrStranger)
	case challenge != nil && wire.VerifySignature(members[id], greetingBytes(c.Cluster(), id, challenge), info.Signature) != nil:
		return id, fmt.Errorf("%w: no coordinator of the farm signed the challenge (the random bytes sent to test the server's identity)", ErrStranger)
	}
	if who, encrypted := farmtls.IdentityOf(server); encrypted {
		if id, err = who.Coordinator, c.checkCertificate(who, info, members); err != nil {
			return id, err
		}
	}
	if members == nil {
		members = coordinatorKeys(info)
	}
	if members[id] == nil && (len(info.Coordinator) > 0 || len(c.Rosters()) > 0) {
		return id, fmt.Errorf("%w: it is not one of the farm's coordinators, or has not finished joining", ErrStranger)
	}
	return id, nil
}

// checkCertificate checks that the TLS certificate belongs to the coordinator that answered Info. This detects a man in
// the middle that relays a real coordinator's answer.
func (c *Client) checkCertificate(who farmtls.Identity, info *gavelv1.InfoResponse, members map[[32]byte][]byte) error {
	switch {
	case !bytes.Equal(who.Cluster[:], info.Cluster):
		return fmt.Errorf("%w: its certificate is for cluster %x, but its reply names another cluster; check the address", ErrStranger, who.Cluster[:4])
	case c.readGenesis != nil && !bytes.Equal(who.Coordinator[:], info.Coordinator):
		return fmt.Errorf("%w: the TLS certificate and the reply are from different coordinators, so a man in the middle may read the traffic; use another network or address", ErrStranger)
	case members != nil && members[who.Coordinator] == nil:
		return fmt.Errorf("%w: its certificate is signed by the key %x, which belongs to none of the farm's coordinators; check the address", ErrStranger, who.Coordinator[:4])
	}
	return nil
}

// checkGenesis checks that info contains the expected cluster's genesis. From then on, the client trusts the coordinator
// keys in that genesis.
func (c *Client) checkGenesis(info *gavelv1.InfoResponse) error {
	expected := c.Cluster()
	cluster, keys, err := c.readGenesis(info.Genesis)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrStranger, err)
	case cluster != expected || len(keys) == 0:
		return fmt.Errorf("%w: its genesis belongs to cluster %x, but this client expects cluster %x", ErrStranger, cluster[:4], expected[:4])
	case len(info.Signature) == 0:
		return fmt.Errorf("%w: it sent no signature to prove its identity", ErrStranger)
	}
	c.trustGenesisKeys(keys)
	return nil
}
