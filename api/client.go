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
	"gavel/internal/base/dialer"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// reconnect is gRPC's backoff for reopening a broken connection. Its pauses are short, because the client also pauses between retries of a call.
var reconnect = backoff.Config{BaseDelay: backoffFirst, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}

// Options holds the address of a farm and the identity of the caller.
type Options struct {
	// Endpoints lists at least one coordinator, as HOST:PORT. The client tries these before addresses that it discovers.
	Endpoints []string
	// Signer signs commands and tokens. If Signer is nil, calls are anonymous. The farm accepts only Info from an
	// anonymous caller.
	Signer Signer
	// Cluster is the id of the only cluster that the client accepts; zero accepts any.
	Cluster [32]byte
	// CoordinatorKeys are the coordinators' public keys in PKIX DER, taken from a trusted genesis. The client accepts only receipts signed
	// by one of them. After a membership change it uses the keys of the new roster (member list), if the old keys signed that roster. If
	// the field is empty, the client uses the keys that the server reports in Info, so a receipt is only as trustworthy as that server.
	CoordinatorKeys [][]byte
	// ReadGenesis parses a genesis and returns the cluster's id and the coordinators' keys, which replace CoordinatorKeys. If it is set, each
	// coordinator must prove its membership by signing a challenge before the client sends anything else. It requires Cluster to be set.
	ReadGenesis func(genesis []byte) (cluster [32]byte, coordinators [][]byte, err error)
	// Timeout is how long a call is retried while no coordinator can serve it. 0 means DefaultTimeout.
	Timeout time.Duration
	// Dial opens a connection to HOST:PORT. If Dial is nil, the client uses TCP, through the proxy in HTTPS_PROXY unless
	// NO_PROXY lists the host.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// NoProxy makes the client ignore HTTPS_PROXY.
	NoProxy bool
	// Follow makes the client poll for membership changes every second, so the client keeps working even if all
	// original coordinators are replaced. Without Follow, the client learns of changes only when it connects or
	// calls Info.
	Follow bool
	// Rosters are the lists of coordinators that an earlier client saved through Remember. The client dials the
	// coordinators of the newest list in addition to Endpoints, and refuses coordinators that were removed.
	Rosters build.Rosters
	// Remember, unless nil, is called with all known rosters (lists of coordinators) whenever the client learns of a new
	// roster.
	Remember func(build.Rosters)
	// Recoveries, unless nil, returns the ids of the farm recoveries that the caller accepts. A recovery replaces
	// the farm's coordinators after too many were lost. If the farm reports a recovery that is neither in this
	// list nor in Rosters, the client fails with a *build.UnacceptedError. The client does not cache the list: it
	// calls Recoveries each time it checks a recovery.
	Recoveries func() []build.ID
	// TakesInputs makes Client.Work also request the inputs of new assignments (Assignments.Inputs).
	TakesInputs bool
	// SeparateBulk sends blobs and logs over a connection of their own, so that they delay no other call on a slow line.
	SeparateBulk bool
	// Sandbox describes the worker's release and sandbox. Client.Work sends it to the coordinator. It may be nil.
	Sandbox *gavelv1.Sandbox
	// MoreEndpoints, unless nil, returns further addresses. The client calls it whenever it looks for a coordinator, so a
	// running program can follow a farm that has moved.
	MoreEndpoints func() []string
	// Contact, unless nil, is called after the client has looked for a coordinator at the given addresses. The error is nil
	// if one has answered. With Follow, a client without a connection looks every second.
	Contact func(addresses []string, err error)

	pinned bool // the client dials only Endpoints
}

// Client sends calls to one cluster, through any of its coordinators. It is safe for concurrent use.
type Client struct {
	conn        *failover
	turns       *transferTurns
	farm        gavelv1.FarmClient
	signer      Signer
	readGenesis func([]byte) ([32]byte, [][]byte, error) // nil if servers need not prove their identity
	remembered  build.Rosters                            // from Options.Rosters; not verified
	remember    func(build.Rosters)
	recoveries  func() []build.ID
	takesInputs bool
	sandbox     *gavelv1.Sandbox
	unfollow    func() // stops the goroutines failover.watch and Client.follow, and waits for them; nil until Dial starts them

	adopting sync.Mutex // held while rosters are added

	mu       sync.Mutex          // guards the fields below
	founders []build.Coordinator // the coordinators in the genesis; nil if the client trusts the keys from Info
	rosters  build.Rosters
	account  [32]byte // zero until it is known
	cluster  [32]byte
	info     *gavelv1.InfoResponse
	asked    time.Time // when info was received
}

// UserAgent is the gRPC user agent that this client sends to coordinators. A trial farm of release ef2a0a81 refuses
// clients without it.
const UserAgent = "gavel-client"

// Dial finds a coordinator that answers, and learns the cluster's id. It returns ErrNoCluster when ctx ends or Timeout runs
// out. If an HTTP proxy fails to connect, Dial returns ErrNoCluster immediately.
func Dial(ctx context.Context, o Options) (*Client, error) {
	if len(o.Endpoints) == 0 || len(o.Endpoints) > MaxEndpoints {
		return nil, fmt.Errorf("%d endpoints given, want 1 to %d: choose a farm with --farm DIR", len(o.Endpoints), MaxEndpoints)
	}
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Dial == nil {
		o.Dial = dialer.Of(ctx)
	}
	if o.Dial == nil && o.NoProxy {
		o.Dial = dialTCP
	}
	if o.ReadGenesis != nil && o.Cluster == [32]byte{} {
		return nil, errors.New("Options.ReadGenesis is set, but Options.Cluster is empty: the genesis cannot be checked without a cluster id")
	}
	c := &Client{turns: newTurns(), signer: o.Signer, cluster: o.Cluster, readGenesis: o.ReadGenesis, remembered: o.Rosters, remember: o.Remember, recoveries: o.Recoveries, takesInputs: o.TakesInputs, sandbox: o.Sandbox}
	c.conn = newFailover(append([]string(nil), o.Endpoints...), o.Timeout, o.Dial, c.greet)
	c.conn.more, c.conn.contact, c.conn.pinned = o.MoreEndpoints, o.Contact, o.pinned
	c.conn.separateBulk = o.SeparateBulk
	c.farm = gavelv1.NewFarmClient(c.conn)
	c.conn.addEndpoints(addressesOf(o.Rosters))
	if len(o.CoordinatorKeys) > 0 && o.ReadGenesis == nil {
		c.trustGenesisKeys(o.CoordinatorKeys)
	}
	if err := c.conn.awaitCoordinator(ctx); err != nil {
		return nil, errors.Join(wrapInfoError(err), c.conn.close())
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

// Close closes all connections. Calls that are in progress fail.
func (c *Client) Close() error {
	if c.unfollow != nil {
		c.unfollow()
	}
	return c.conn.close()
}

// Account returns the id of the signer's account. The id is the hash of the account's first key, and the signer may
// hold a later key, so Account asks the farm and caches the answer. A false answer cannot make the client act for
// another account, because a command is valid only if that account's key signed it.
func (c *Client) Account(ctx context.Context) ([32]byte, error) {
	c.mu.Lock()
	known := c.account
	c.mu.Unlock()
	if known != [32]byte{} {
		return known, nil
	}
	if c.signer == nil {
		return known, errors.New("the account is unknown, because no key was given")
	}
	self, err := c.farm.Self(ctx, &gavelv1.SelfRequest{})
	switch {
	case err != nil:
		return known, fmt.Errorf("looking up the key's account: %w", err)
	case len(self.Account) != 32:
		return known, fmt.Errorf("looking up the key's account: the account id has %d bytes, want 32", len(self.Account))
	}
	known = [32]byte(self.Account)
	if self.Known {
		c.mu.Lock()
		c.account = known
		c.mu.Unlock()
	}
	return known, nil
}

// Cluster returns the cluster's id, which is the digest of its genesis.
func (c *Client) Cluster() [32]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cluster
}

// Farm returns the gRPC client of the Farm service. Its unary calls fail over,
// and are retried while no coordinator can serve them.
func (c *Client) Farm() gavelv1.FarmClient { return c.farm }

// CASConn returns a connection for a client of content-addressed storage. Every
// coordinator serves ByteStream and ContentAddressableStorage.
func (c *Client) CASConn() grpc.ClientConnInterface { return c.conn }

// Info fetches fresh information from the farm. It returns an error if the answer is
// from a different cluster than the one that was dialled.
func (c *Client) Info(ctx context.Context) (*gavelv1.InfoResponse, error) {
	info, err := c.farm.Info(ctx, &gavelv1.InfoRequest{})
	if err != nil {
		return nil, wrapInfoError(err)
	}
	if _, err := c.adoptRosterChanges(info); err != nil {
		return info, err
	}
	c.storeInfo(info)
	return info, nil
}

func wrapInfoError(err error) error {
	if errors.Is(err, ErrStranger) || Unaccepted(err) {
		return err
	}
	return fmt.Errorf("asking for the farm's information: %w", err)
}

// adoptRosterChanges checks that info is from the expected cluster, and stores the membership changes that info lists. `grown`
// is true if any change was new to the client.
func (c *Client) adoptRosterChanges(info *gavelv1.InfoResponse) (grown bool, err error) {
	if len(info.Cluster) != 32 {
		return false, fmt.Errorf("the server is not a gavel coordinator: its cluster id has %d bytes, want 32; check the endpoints", len(info.Cluster))
	}
	id := [32]byte(info.Cluster)
	c.mu.Lock()
	c.cluster = cmp.Or(c.cluster, id)
	expected := c.cluster
	c.mu.Unlock()
	if expected != id {
		return false, fmt.Errorf("the server belongs to cluster %x, expected %x: the endpoints may belong to another farm", id[:4], expected[:4])
	}
	return c.adoptRosters(id, 0, info.RosterChanges)
}

// storeInfo caches a coordinator's Info response, and adds the coordinators' addresses in it to the client's endpoints.
func (c *Client) storeInfo(info *gavelv1.InfoResponse) {
	var addresses []string
	for _, m := range info.Coordinators {
		addresses = append(addresses, m.Address)
	}
	c.conn.addEndpoints(addresses)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.info, c.asked = info, time.Now()
}

// recentInfo returns the cached Info response and its age. If the response is older than infoMaxAge, recentInfo fetches
// a new one.
func (c *Client) recentInfo(ctx context.Context) (*gavelv1.InfoResponse, time.Duration, error) {
	c.mu.Lock()
	// Use the wall clock too, because the monotonic clock stops while the machine is suspended.
	info, age := c.info, max(time.Since(c.asked), time.Since(c.asked.Round(0)))
	c.mu.Unlock()
	if age <= infoMaxAge {
		return info, age, nil
	}
	info, err := c.Info(ctx)
	return info, 0, err
}

// FarmMillis returns the farm's clock, in milliseconds, as of the last Info response. The value may be up to ten
// minutes behind, so use it only for deadlines that are minutes away.
func (c *Client) FarmMillis(ctx context.Context) (int64, error) {
	info, _, err := c.recentInfo(ctx)
	if err != nil {
		return 0, err
	}
	return info.FarmMillis, nil
}

// Do signs and sends a command under a fresh random request id, and waits until the farm has applied the command.
// See DoAs for the errors.
func (c *Client) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	var request [16]byte
	if _, err := rand.Read(request[:]); err != nil {
		return nil, fmt.Errorf("generating a request id: %w", err)
	}
	return c.DoAs(ctx, request, kind, payload)
}

// DoAs is like Do, but the caller chooses the request id, and so can repeat the command after a restart. A
// *RefusedError means that nothing was changed. ErrOutcomeUnknown means that the command may have been applied.
// Any other error means that nothing was sent.
func (c *Client) DoAs(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	return c.do(ctx, request, kind, payload, Purpose{})
}

func (c *Client) do(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record, p Purpose) (*gavelv1.Receipt, error) {
	if c.signer == nil {
		return nil, fmt.Errorf("a %s command must be signed, but no key was given", kind)
	}
	info, age, err := c.recentInfo(ctx)
	if err != nil {
		return nil, err
	}
	until := info.FarmMillis + (age + commandValidity).Milliseconds()
	receipt, err := c.send(ctx, request, kind, payload, p, info, until)
	var refused *RefusedError
	if !errors.As(err, &refused) || refused.Code != build.CodeStale {
		return receipt, err
	}
	// A coordinator that has just restarted may have answered Info with an old farm time.
	// A command based on that time is already expired, so retry with a fresh time.
	fresh, infoErr := c.Info(ctx)
	if infoErr != nil || fresh.FarmMillis <= until {
		return receipt, err
	}
	return c.send(ctx, request, kind, payload, p, fresh, fresh.FarmMillis+commandValidity.Milliseconds())
}

// send signs a command that expires at the farm time `until`, sends it and checks the receipt.
func (c *Client) send(ctx context.Context, request [16]byte, kind build.Type, payload wire.Record, p Purpose, info *gavelv1.InfoResponse, until int64) (*gavelv1.Receipt, error) {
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
	receipt, err := c.farm.Send(ctx, &gavelv1.SendRequest{Command: raw, Purpose: p.Proto()})
	if err == nil && c.removed(receipt.Coordinator) { // the receipt's signer has since left the cluster, so get a new receipt from a current member
		receipt, err = c.farm.Send(ctx, &gavelv1.SendRequest{Command: raw, Purpose: p.Proto()})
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

// sendError wraps the error of a failed send. It adds ErrOutcomeUnknown if the
// command may have been applied.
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
