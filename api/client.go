package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// reconnect says how soon a broken connection is tried again. The pauses are short,
// because the calls that use the connection already pause between rounds.
var reconnect = backoff.Config{BaseDelay: backoffFirst, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}

// Options say where a farm is and who calls.
type Options struct {
	// Endpoints are HOST:PORT of coordinators, at least one. Those that the farm
	// itself names are tried after them.
	Endpoints []string
	// Signer signs commands and tokens; nil calls anonymously, which only Info allows.
	Signer Signer
	// Cluster is the id of the only cluster that the client accepts; zero accepts any.
	Cluster [32]byte
	// CoordinatorKeys are the keys whose receipts the client accepts: PKIX DER, from a
	// genesis that the caller trusts. After a change of members it accepts those of the roster
	// that follows from them. Without them the client accepts the keys that Info
	// names. A receipt then proves to others only as much as they trust that Info.
	CoordinatorKeys [][]byte
	// ReadGenesis returns the id of a genesis' cluster and the keys of its coordinators. If it
	// is set, Cluster must be too. A coordinator then shows by a fresh signature that it is of
	// that cluster before anything else is sent to it, and CoordinatorKeys are those of the
	// genesis.
	ReadGenesis func(genesis []byte) (cluster [32]byte, coordinators [][]byte, err error)
	// Patience bounds how long a call goes on while no coordinator can serve it;
	// 0 is DefaultPatience.
	Patience time.Duration
	// Secure refuses coordinators on other machines that speak plain text, as those of earlier
	// releases do. ReadGenesis does too.
	Secure bool
	// Dial opens a connection to HOST:PORT; TCP unless set.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Follow has the client ask for changes of members every second, so that it outlives all
	// coordinators that it began with. Other clients learn of changes when they connect or call Info.
	Follow bool
	// Rosters are the changes of members that an earlier client gave to Remember. The client tries the
	// newest members too, and refuses removed ones.
	Rosters build.Rosters
	// Remember, unless nil, is called with all changes of members whenever there are more.
	Remember func(build.Rosters)
	// Recoveries, unless nil, returns the ids of the recoveries that the caller accepts. The client refuses a
	// farm with another one that is not in Rosters, with a *build.UnacceptedError. It asks anew each time.
	Recoveries func() []build.ID
}

// Client speaks to one cluster through any of its coordinators. It is safe for
// concurrent use.
type Client struct {
	conn        *failover
	turns       *turns
	farm        gavelv1.FarmClient
	signer      Signer
	readGenesis func([]byte) ([32]byte, [][]byte, error) // nil: servers need not show who they are
	remembered  build.Rosters                            // unchecked
	remember    func(build.Rosters)
	recoveries  func() []build.ID
	unfollow    func() // ends watch and follow and waits for them; nil if they do not run

	adopting sync.Mutex // held while rosters are added

	mu       sync.Mutex          // guards what follows
	founders []build.Coordinator // ids and keys of the genesis; nil: the client believes Info
	rosters  build.Rosters
	account  [32]byte // zero until it is known
	cluster  [32]byte
	info     *gavelv1.InfoResponse
	asked    time.Time // when info came
}

// Dial finds a coordinator that answers and learns which cluster it is of. It
// gives up with ErrNoCluster when ctx ends or patience does.
func Dial(ctx context.Context, o Options) (*Client, error) {
	if len(o.Endpoints) == 0 || len(o.Endpoints) > MaxEndpoints {
		return nil, fmt.Errorf("%d endpoints given, want 1 to %d: name a farm with --farm DIR", len(o.Endpoints), MaxEndpoints)
	}
	if o.Patience == 0 {
		o.Patience = DefaultPatience
	}
	if o.ReadGenesis != nil && o.Cluster == [32]byte{} {
		return nil, errors.New("a genesis can only be checked against a cluster's id: set Cluster")
	}
	c := &Client{turns: newTurns(), signer: o.Signer, cluster: o.Cluster, readGenesis: o.ReadGenesis, remembered: o.Rosters, remember: o.Remember, recoveries: o.Recoveries}
	c.conn = newFailover(append([]string(nil), o.Endpoints...), o.Patience, o.Dial, c.greet)
	c.conn.secure = o.Secure || o.ReadGenesis != nil
	c.farm = gavelv1.NewFarmClient(c.conn)
	c.conn.learn(addressesOf(o.Rosters))
	if len(o.CoordinatorKeys) > 0 && o.ReadGenesis == nil {
		c.anchor(o.CoordinatorKeys)
	}
	if err := c.conn.reach(ctx); err != nil {
		return nil, errors.Join(asking(err), c.conn.close())
	}
	if c.signer != nil {
		c.conn.authenticate(NewCredentials(c.Cluster(), AudienceFarm, c.signer))
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var following sync.WaitGroup
	following.Go(func() { c.conn.watch(ctx) })
	if o.Follow {
		following.Go(func() { c.follow(ctx) })
	}
	c.unfollow = func() { cancel(); following.Wait() }
	return c, nil
}

// Close ends all connections; calls under way fail.
func (c *Client) Close() error {
	if c.unfollow != nil {
		c.unfollow()
	}
	return c.conn.close()
}

// Account is the id of the signer's account, which is the hash of the account's first
// key. If the signer's key replaced that one, only the farm knows the account, so Account
// asks it once. A farm gains nothing by a false answer, because it accepts commands for an
// account from that account's own key only.
func (c *Client) Account(ctx context.Context) ([32]byte, error) {
	c.mu.Lock()
	known := c.account
	c.mu.Unlock()
	if known != [32]byte{} {
		return known, nil
	}
	if c.signer == nil {
		return known, errors.New("nobody's account: no key was given")
	}
	self, err := c.farm.Self(ctx, &gavelv1.SelfRequest{})
	switch {
	case err != nil:
		return known, fmt.Errorf("asking whose key this is: %w", err)
	case len(self.Account) != 32:
		return known, fmt.Errorf("asking whose key this is: an account id of %d bytes", len(self.Account))
	}
	known = [32]byte(self.Account)
	if self.Known {
		c.mu.Lock()
		c.account = known
		c.mu.Unlock()
	}
	return known, nil
}

// Cluster is the id of the cluster, its genesis' digest.
func (c *Client) Cluster() [32]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster
}

// Farm makes the plain calls of the contract; unary ones fail over and are
// repeated while no coordinator can serve them.
func (c *Client) Farm() gavelv1.FarmClient { return c.farm }

// CASConn carries the calls of a content-addressed storage client: ByteStream
// and ContentAddressableStorage are served by every coordinator.
func (c *Client) CASConn() grpc.ClientConnInterface { return c.conn }

// Info asks the farm anew. It returns an error if another cluster answers than the one
// that was dialled.
func (c *Client) Info(ctx context.Context) (*gavelv1.InfoResponse, error) {
	info, err := c.farm.Info(ctx, &gavelv1.InfoRequest{})
	if err != nil {
		return nil, asking(err)
	}
	if _, err := c.changesIn(info); err != nil {
		return info, err
	}
	c.learn(info)
	return info, nil
}

// asking is the error of an Info that failed.
func asking(err error) error {
	if errors.Is(err, ErrStranger) || Unaccepted(err) {
		return err
	}
	return fmt.Errorf("asking the farm for its particulars: %w", err)
}

// changesIn checks that an answer is of the expected cluster, and adopts its changes of members.
func (c *Client) changesIn(info *gavelv1.InfoResponse) (grown bool, err error) {
	if len(info.Cluster) != 32 {
		return false, fmt.Errorf("what answers is no gavel coordinator: its cluster id has %d bytes; check the endpoints", len(info.Cluster))
	}
	id := [32]byte(info.Cluster)
	c.mu.Lock()
	c.cluster = cmp.Or(c.cluster, id)
	expected := c.cluster
	c.mu.Unlock()
	if expected != id {
		return false, fmt.Errorf("what answers is cluster %x, expected %x: do the endpoints belong to another farm?", id[:4], expected[:4])
	}
	return c.adopt(id, 0, info.RosterChanges)
}

// learn keeps what a coordinator says of the farm.
func (c *Client) learn(info *gavelv1.InfoResponse) {
	var addresses []string
	for _, m := range info.Coordinators {
		addresses = append(addresses, m.Address)
	}
	c.conn.learn(addresses)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.info, c.asked = info, time.Now()
}

// recent returns an Info of at most infoMaxAge and how old it is.
func (c *Client) recent(ctx context.Context) (*gavelv1.InfoResponse, time.Duration, error) {
	c.mu.Lock()
	info, age := c.info, time.Since(c.asked)
	c.mu.Unlock()
	if age <= infoMaxAge {
		return info, age, nil
	}
	info, err := c.Info(ctx)
	return info, 0, err
}

// FarmMillis is the farm's time when it last answered Info, at most ten minutes ago. The
// farm's time now is later, so use FarmMillis only for deadlines that are minutes away.
func (c *Client) FarmMillis(ctx context.Context) (int64, error) {
	info, _, err := c.recent(ctx)
	if err != nil {
		return 0, err
	}
	return info.FarmMillis, nil
}

// Do signs and sends a command under a fresh random request id, and returns
// when it is applied. See DoAs for the errors.
func (c *Client) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	var request [16]byte
	if _, err := rand.Read(request[:]); err != nil {
		return nil, fmt.Errorf("making a request id: %w", err)
	}
	return c.DoAs(ctx, request, kind, payload)
}

// DoAs is Do under a request id that the caller chose, so that it can repeat
// the command after its own restart. After a *RefusedError nothing was changed. After
// ErrOutcomeUnknown the command may have been applied. After any other error nothing was sent.
func (c *Client) DoAs(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if c.signer == nil {
		return nil, fmt.Errorf("a %s command must be signed: no key was given", kind)
	}
	info, age, err := c.recent(ctx)
	if err != nil {
		return nil, err
	}
	until := info.FarmMillis + (age + commandValidity).Milliseconds()
	receipt, err := c.send(ctx, request, kind, payload, info, until)
	var refused *RefusedError
	if !errors.As(err, &refused) || refused.Code != build.CodeStale {
		return receipt, err
	}
	// A coordinator that has just restarted may have answered Info with an old farm time.
	// Every command signed by that time has expired before it is sent.
	fresh, infoErr := c.Info(ctx)
	if infoErr != nil || fresh.FarmMillis <= until {
		return receipt, err
	}
	return c.send(ctx, request, kind, payload, fresh, fresh.FarmMillis+commandValidity.Milliseconds())
}

// send signs a command that is valid until a farm time, sends it and checks the receipt.
func (c *Client) send(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record, info *gavelv1.InfoResponse, until int64) (*gavelv1.Receipt, error) {
	account, err := c.Account(ctx)
	if err != nil {
		return nil, err
	}
	command := build.Command{Version: build.Version, Type: kind, Request: request, Sender: account, ValidUntilMillis: until, Payload: wire.Encode(payload)}
	cluster := c.Cluster()
	if command.Signature, err = c.signer.Sign(command.SigningBytes(cluster)); err != nil {
		return nil, fmt.Errorf("signing a %s command: %w", kind, err)
	}
	raw := wire.Encode(&command)
	receipt, err := c.farm.Send(ctx, &gavelv1.SendRequest{Command: raw})
	if err == nil && c.removed(receipt.Coordinator) { // meanwhile: a member gives a receipt for the same command
		receipt, err = c.farm.Send(ctx, &gavelv1.SendRequest{Command: raw})
	}
	if err != nil {
		return nil, sendError(kind, err)
	}
	keys := c.members()
	if keys == nil {
		keys = coordinatorKeys(info)
	}
	if err := VerifyReceipt(cluster, keys, raw, receipt); err != nil {
		return nil, fmt.Errorf("sending a %s command: %w: %w", kind, ErrOutcomeUnknown, err)
	}
	if receipt.Code != uint32(build.Done) {
		return receipt, &RefusedError{Code: build.Code(receipt.Code), Detail: receipt.Detail}
	}
	return receipt, nil
}

// sendError says what is known of a command whose sending failed.
func sendError(kind build.Type, err error) error {
	if retryable(err) || isCut(err) {
		return fmt.Errorf("sending a %s command: %w: %w", kind, ErrOutcomeUnknown, err)
	}
	return fmt.Errorf("sending a %s command: %w", kind, err)
}

func coordinatorKeys(info *gavelv1.InfoResponse) map[[32]byte][]byte {
	keys := make(map[[32]byte][]byte)
	for _, m := range info.Coordinators {
		keys[build.AccountID(m.PublicKey)] = m.PublicKey
	}
	return keys
}
