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

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/secure"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// challengeBytes is the length of a challenge.
const challengeBytes = 32

// ErrStranger says that a server did not show that it is a coordinator of the expected cluster.
// Nothing but the question was sent to it.
var ErrStranger = errors.New("this server does not show that it is the expected farm")

// greetingBytes is H("greeting" ‖ cluster ‖ coordinator ‖ challenge).
func greetingBytes(cluster, coordinator [32]byte, challenge []byte) []byte {
	h := wire.NewHasher("greeting").Fixed(cluster).Fixed(coordinator).Fixed([32]byte(challenge)).Sum()
	return h[:]
}

// Greet signs a caller's challenge, so that info shows which coordinator answers. Without a
// challenge it does nothing.
func Greet(info *gavelv1.InfoResponse, signer Signer, challenge []byte) error {
	if len(challenge) == 0 {
		return nil
	}
	if len(challenge) != challengeBytes {
		return status.Errorf(codes.InvalidArgument, "a challenge of %d bytes, want %d", len(challenge), challengeBytes)
	}
	id := build.AccountID(signer.PublicPKIX())
	signature, err := signer.Sign(greetingBytes([32]byte(info.Cluster), id, challenge))
	if err != nil {
		return status.Errorf(codes.Unavailable, "signing a challenge: %v", err)
	}
	info.Coordinator, info.Signature = id[:], signature
	return nil
}

// greet asks one coordinator for the farm's particulars, before any other call goes to it. If the
// client knows how to read a genesis, the coordinator must show that it is a member now.
func (c *Client) greet(ctx context.Context, conn *link) error {
	in := &gavelv1.InfoRequest{}
	if c.readGenesis != nil {
		in.Challenge = make([]byte, challengeBytes)
		if _, err := rand.Read(in.Challenge); err != nil {
			return fmt.Errorf("making a challenge: %w", err)
		}
	}
	var server peer.Peer
	info, err := gavelv1.NewFarmClient(conn).Info(ctx, in, grpc.Peer(&server))
	if err != nil {
		return err
	}
	if c.readGenesis != nil {
		if err := c.meet(info); err != nil {
			return err
		}
	}
	grown, err := c.changesIn(info)
	if err != nil {
		return err
	}
	id, err := c.identify(info, in.Challenge, &server)
	if err != nil && grown { // the members that it has named are asked next
		return status.Error(codes.Unavailable, err.Error())
	}
	if err != nil {
		return err
	}
	conn.who.Store(&id)
	c.learn(info)
	return nil
}

// identify returns which of the present coordinators answered. The id is zero for one of an earlier
// release that was sent no challenge.
func (c *Client) identify(info *gavelv1.InfoResponse, challenge []byte, server *peer.Peer) (id [32]byte, err error) {
	copy(id[:], info.Coordinator)
	members := c.members()
	switch {
	case c.removed(info.Coordinator):
		return id, fmt.Errorf("%w: it is not a coordinator of the farm any more", ErrStranger)
	case challenge != nil && wire.VerifySignature(members[id], greetingBytes(c.Cluster(), id, challenge), info.Signature) != nil:
		return id, fmt.Errorf("%w: none of the farm's coordinators signed the challenge", ErrStranger)
	}
	if who, encrypted := secure.IdentityOf(server); encrypted {
		if id, err = who.Coordinator, c.recognise(who, info, members); err != nil {
			return id, err
		}
	}
	if members == nil {
		members = coordinatorKeys(info)
	}
	if members[id] == nil && (len(info.Coordinator) > 0 || len(c.Rosters()) > 0) {
		return id, fmt.Errorf("%w: it is none of the farm's coordinators, or not yet", ErrStranger)
	}
	return id, nil
}

// recognise checks that the coordinator which gave an answer is at the other end of the connection, and
// not behind somebody who passes the answer on.
func (c *Client) recognise(who secure.Identity, info *gavelv1.InfoResponse, members map[[32]byte][]byte) error {
	switch {
	case !bytes.Equal(who.Cluster[:], info.Cluster):
		return fmt.Errorf("%w: its certificate is for cluster %x, and it answers for another; check the address", ErrStranger, who.Cluster[:4])
	case c.readGenesis != nil && !bytes.Equal(who.Coordinator[:], info.Coordinator):
		return fmt.Errorf("%w: the coordinator that answers is not the one that encrypts the connection, so somebody on the way can read it; use another network or address", ErrStranger)
	case members != nil && members[who.Coordinator] == nil:
		return fmt.Errorf("%w: its certificate is signed by the key %x, which is none of the farm's coordinators; check the address", ErrStranger, who.Coordinator[:4])
	}
	return nil
}

// meet checks that an answer has the genesis of the expected cluster, and trusts its keys from then on.
func (c *Client) meet(info *gavelv1.InfoResponse) error {
	expected := c.Cluster()
	cluster, keys, err := c.readGenesis(info.Genesis)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrStranger, err)
	case cluster != expected || len(keys) == 0:
		return fmt.Errorf("%w: it has the genesis of cluster %x, expected %x", ErrStranger, cluster[:4], expected[:4])
	case len(info.Signature) == 0:
		return fmt.Errorf("%w: it signs no challenge. Coordinators of earlier releases cannot: start the newest one on them", ErrStranger)
	}
	c.anchor(keys)
	return nil
}
