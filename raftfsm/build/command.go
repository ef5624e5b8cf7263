package build

import (
	"crypto/sha256"
	"fmt"

	"gavel/raftfsm/wire"
)

// Type is the type of a command. Numbers are append-only, because an old log must keep
// its meaning when it is replayed.
type Type uint16

// These are the command types. Commands marked "signed" carry the signature of Sender, except TypeMismatch and
// TypeStored, which carry those of a threshold (t) of coordinators. TypeBeacon and TypeOpening carry their own proof.
// TypeTick needs none, because only the leader proposes it.
const (
	TypeTick       Type = 1  // farm time advances
	TypeDeal       Type = 2  // signed, coordinator: a dealer's part of the key generation
	TypeComplain   Type = 3  // signed, coordinator: the dealers whose shares were wrong; an empty list confirms all deals
	TypeJustify    Type = 4  // signed, coordinator: a dealer answers a complaint in public
	TypeAdmit      Type = 5  // signed, admin: an operator and its machines may take part
	TypeMint       Type = 6  // signed, admin
	TypeBurn       Type = 7  // signed, admin
	TypeGrant      Type = 8  // signed, admin: credits from the treasury
	TypeOpen       Type = 9  // signed: a requester's account
	TypeRegister   Type = 10 // signed: a worker joins a pool
	TypeUpdate     Type = 11 // signed, worker: what it offers now; also ends its absence
	TypeStake      Type = 12 // signed: moves credits to stake, or (negative) back after the unbonding time
	TypeSubmit     Type = 13 // signed, requester
	TypeCancel     Type = 14 // signed, requester
	TypeBid        Type = 15 // signed, worker
	TypeReveal     Type = 16 // signed, worker
	TypeAuctioneer Type = 17 // signed, coordinator: the drawn auctioneer opens, closes or clears
	TypeBeacon     Type = 18 // a threshold signature that the state demands
	TypeStart      Type = 19 // signed, worker: the command begins
	TypeHeartbeat  Type = 20 // signed, worker
	TypeCommit     Type = 21 // signed, worker
	TypeAbandon    Type = 22 // signed, worker: gives an assignment up
	TypeOpening    Type = 23 // the result and nonce behind a commitment
	TypeMismatch   Type = 24 // signed by t coordinators: the lodged opening does not match
	TypeStored     Type = 25 // signed by t coordinators: the outputs are stored
	TypePool       Type = 26 // signed, admin: a new pool
	TypeAsk        Type = 27 // signed, worker: a sealed ask for a batch pool's next epoch
	TypeOpenAsk    Type = 28 // signed, worker: opens it
	TypeLeaseBid   Type = 29 // signed, requester: a bid for capacity ahead of time
	TypeTickets    Type = 30 // signed, requester: buys lottery tickets
	TypeCommunity  Type = 31 // signed, admin: gives a community slot of a lease pool to a holder
	TypeRevoke     Type = 32 // signed, owner or admin: a key is invalid from this entry on
	TypeRotate     Type = 33 // signed, owner, admin or a coordinator: replaces a key by a new one
	TypeChallenge  Type = 34 // signed, any account: asks for a fresh panel on an old result
	TypeHandover   Type = 35 // signed, admin: the coordinators make a new group key
	TypeRules      Type = 36 // signed, admin: newer rules of the market, from this entry on
	TypeLimit      Type = 37 // signed, worker: the largest stake that it puts at risk for one build; since RulesSecured
	TypeKind       Type = 38 // signed, admin: what kind of machine workers are; since RulesOperated
	TypeJoin       Type = 39 // signed: a new coordinator becomes a candidate; since RulesOperated, as the next three
	TypeReady      Type = 40 // signed, coordinator: its addresses; a candidate has caught up
	TypeRemove     Type = 41 // signed, admin: a coordinator leaves
	TypeEndorse    Type = 42 // signed, coordinator: its signature under the next roster
	TypeJoinWorker Type = 43 // signed: a worker joins with an invitation; since RulesOperated

	TypeCIRule       Type = 44 // signed, admin: adds or removes a rule for CI jobs; since RulesOperated
	TypeReserveToken Type = 45 // signed, a job's new key: only this key may use a token; since RulesOperated
	TypeStartJob     Type = 46 // signed, with t coordinators' vouches: a CI job's account; since RulesOperated
	TypeEndJob       Type = 47 // signed, CI job: gives its credits back; since RulesOperated

	TypeHost      Type = 48 // signed, worker: the machine that it runs on; since RulesAssured
	TypeReinstate Type = 49 // signed, admin: ends a worker's suspension; since RuleSuspension

	TypeHurry Type = 51 // signed, requester or coordinator: somebody waits for a verdict; since RuleIdleRebuilds
)

var typeNames = [...]string{
	TypeTick: "tick", TypeDeal: "deal", TypeComplain: "complain", TypeJustify: "justify", TypeAdmit: "admit",
	TypeMint: "mint", TypeBurn: "burn", TypeGrant: "grant", TypeOpen: "open account", TypeRegister: "register",
	TypeUpdate: "update", TypeStake: "stake", TypeSubmit: "submit", TypeCancel: "cancel", TypeBid: "bid",
	TypePass: "pass", TypeJoint: "joint answers", TypeReveal: "reveal", TypeAuctioneer: "auctioneer", TypeBeacon: "beacon", TypeStart: "start",
	TypeHeartbeat: "heartbeat", TypeCommit: "commit", TypeAbandon: "abandon", TypeOpening: "opening",
	TypeMismatch: "mismatch", TypeStored: "stored", TypePool: "pool", TypeAsk: "ask", TypeOpenAsk: "open ask",
	TypeLeaseBid: "lease bid", TypeTickets: "tickets", TypeCommunity: "community lease",
	TypeJoinWorker: "join as worker", TypeCIRule: "CI rule", TypeReserveToken: "reserve token", TypeStartJob: "start job", TypeEndJob: "end job",
	TypeRevoke: "revoke", TypeRotate: "rotate", TypeChallenge: "challenge", TypeHandover: "handover", TypeRules: "rules", TypeLimit: "limit",
	TypeHurry: "hurry", TypeKind: "kind", TypeRefuteAnswer: "refute answer", TypeHost: "host", TypeReinstate: "reinstate",
	TypeOpenOrder: "open order", TypeRevokeOrder: "revoke order", TypeSubmitFor: "submit for",
	TypeTreasurer: "treasurer", TypeDeposit: "deposit", TypeTransfer: "transfer", TypePayout: "payout", TypePayoutStep: "payout step",
	TypeOffer: "offer", TypeWithdrawOffer: "withdraw offer", TypeTakeOffer: "take offer",
	TypeReusable: "reusable invitation", TypeArrive: "arrive", TypeLeave: "leave", TypeRollCall: "roll call", TypeManage: "manage worker", TypeHealth: "health",
	TypeTeam: "team", TypeTeamUploads: "team uploads", TypeTeamLogs: "team logs",
	TypePlatformRow: "platform row", TypePlatformLimits: "platform limits",
	TypeJoin: "join", TypeReady: "ready", TypeRemove: "remove", TypeEndorse: "endorse",
	TypeRecover: "recover", TypeReconcile: "reconcile", TypeReconcileAll: "reconcile all", TypeRetain: "retain", TypeSetPool: "set pool",
}

func (t Type) String() string {
	if int(t) < len(typeNames) && typeNames[t] != "" {
		return typeNames[t]
	}
	return fmt.Sprintf("command-%d", uint16(t))
}

// Signed reports whether a command of this type needs its sender's signature. It is also true for TypeRecover, although
// the state machine checks only the admin's signature in that command's roster.
func (t Type) Signed() bool {
	switch t {
	case TypeTick, TypeBeacon, TypeOpening, TypeMismatch, TypeStored:
		return false
	}
	return true
}

// Version is the only version of Command there is.
const Version = 1

// MaxPayloadBytes is the maximum size of a command's payload. It has room for a key generation deal for nine
// coordinators, and for a Commit with the digests of MaxRows actions.
const MaxPayloadBytes = 64 << 10

// Command is one input of the state machine. Sending it twice does no harm: the second
// time it changes nothing or is refused.
type Command struct {
	Version uint8
	Type    Type
	// Request is a random number that the sender chooses. Sender and Request together identify the command.
	Request [16]byte
	Sender  ID
	// ValidUntilMillis is the farm time after which the command is refused. It may be at most one hour ahead, or three
	// hours under RuleQuietTime. The expiry prevents anybody from replaying a recorded command later.
	ValidUntilMillis int64
	Payload          []byte
	Signature        []byte
}

// Code encodes or decodes the value in its canonical form.
func (m *Command) Code(c *wire.Coder) {
	c.U8(&m.Version)
	c.U16((*uint16)(&m.Type))
	c.Bytes16(&m.Request)
	c.Bytes32(&m.Sender)
	c.I64(&m.ValidUntilMillis)
	c.Blob(&m.Payload, MaxPayloadBytes)
	c.Blob(&m.Signature, MaxSignatureBytes)
}

// SigningBytes returns the 32 bytes that the sender signs: H("command" ‖ cluster ‖ version ‖ type ‖ request ‖
// sender ‖ valid until ‖ payload).
func (m *Command) SigningBytes(cluster ID) []byte {
	h := wire.NewHasher("command").Fixed(cluster).U64(uint64(m.Version)).U64(uint64(m.Type)).
		Var(m.Request[:]).Fixed(m.Sender).I64(m.ValidUntilMillis).Var(m.Payload).Sum()
	return h[:]
}

// AccountID is the id of a signing key: SHA-256 of its PKIX DER.
func AccountID(pkix []byte) ID { return sha256.Sum256(pkix) }

// MaxBatch is the maximum number of commands in one Raft entry.
const MaxBatch = 512

// Batch is the list of commands in one Raft entry.
type Batch struct{ Commands []Command }

// Code encodes or decodes the value in its canonical form.
func (b *Batch) Code(c *wire.Coder) { wire.Records(c, &b.Commands, MaxBatch) }

// Code is the outcome of a command. Numbers are append-only.
type Code uint32

// These are the outcome codes of a command. Only a command with the outcome Done takes effect. A refused command may
// still mark the worker that sent it as present.
const (
	Done               Code = 0
	CodeMalformed      Code = 1  // not canonical, or out of range
	CodeBadSignature   Code = 2  // not signed by the sender
	CodeUnknownAccount Code = 3  // the sender has no account
	CodeNotAllowed     Code = 4  // the sender may not do this
	CodeStale          Code = 5  // ValidUntilMillis or the time for this command has passed
	CodeUnknownBuild   Code = 6  // no such build, or it settled long ago
	CodeWrongState     Code = 7  // the build, market or farm is not in a state for this
	CodeFunds          Code = 8  // not enough credits
	CodeStakeShort     Code = 9  // not enough free stake
	CodeRefused        Code = 10 // the farm does not accept these terms; Detail says why
	CodeTooFew         Code = 11 // too few independent validators
	CodePlatform       Code = 12 // no worker offers the platform
	CodeNoMatch        Code = 13 // an opening or reveal that does not match its commitment
	CodeBadBeacon      Code = 14 // not the signature that the state waits for
	CodeExists         Code = 15 // exists already with other content
	CodeBusy           Code = 16 // a limit is reached; try again later
	CodeNotReady       Code = 17 // key generation is not done
	CodeQuorum         Code = 18 // too few coordinators signed
)

// Outcome is the result of applying one command.
type Outcome struct {
	Code    Code
	Detail  string // says why, if Code is not Done
	Subject ID     // id of what was made or changed
}

// Refuse returns the Outcome of a refused command. The formatted text becomes the outcome's Detail.
func Refuse(code Code, format string, args ...any) Outcome {
	return Outcome{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// Failure turns a refusal into an error.
func Failure(o Outcome) error {
	if o.Code == Done {
		return nil
	}
	return fmt.Errorf("refused (code %d): %s", o.Code, o.Detail)
}

// Tick advances farm time.
type Tick struct {
	ElapsedMillis int64 // since the leader's previous tick; 0 at its first and after a pause
	WallMillis    int64 // the leader's clock
	// DoubtMillis is how much of WallMillis may be due to jumps of the leader's clock in its last 30 days of running.
	// RecentDoubtMillis counts only the jumps of the last hour. Both are set only under RuleJumpsEndNothing.
	DoubtMillis, RecentDoubtMillis int64
}

// Code encodes or decodes the value in its canonical form.
func (m *Tick) Code(c *wire.Coder) {
	c.I64(&m.ElapsedMillis)
	c.I64(&m.WallMillis)
	if c.More(m.DoubtMillis != 0) {
		c.I64(&m.DoubtMillis)
		c.I64(&m.RecentDoubtMillis)
		if c.Err() == nil && (m.DoubtMillis <= 0 || m.RecentDoubtMillis < 0) {
			c.Refuse("a tick's doubt must be positive, or omitted")
		}
	}
}
