package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The CI systems whose tokens a farm understands.
const (
	GitHub = "github"
	GitLab = "gitlab"
)

// Bounds of CI rules and tokens.
const (
	MaxCINameBytes = 40 // a job's account is named after its rule
	MaxCITextBytes = 255
	MaxCIRefs      = 32
	// MaxJobMillis is the longest life of a job's key: as long as a job may run at GitHub.
	MaxJobMillis = 6 * 3_600_000
	// MaxTokenMillis is how long after it was issued a token is accepted, and so remembered.
	MaxTokenMillis = 3_600_000
)

// CIRule says which jobs of a CI system get an account, and who pays for them.
type CIRule struct {
	Name         string
	System       string // GitHub or GitLab
	Issuer       string // URL
	Repository   string
	RepositoryID string   // the system's number of the repository; empty accepts any
	Refs         []string // such as refs/heads/main; a * at the end stands for any rest
	PullRequests bool     // whether jobs that may run a stranger's code are accepted, as isolated ones
	Payer        ID
	Budget       escrow.Credits // of one job
	LifeMillis   int64          // of one job's key
	Demands      CIDemands      // only under RuleJobsProven
}

// CIDemands narrow a rule by further claims of the token.
type CIDemands struct {
	Environment string // that the job runs in; empty accepts any
	Workflow    string // the path of the job's file in the repository; empty accepts any
	Protected   bool   // the branch or tag must be protected
	// UnprotectedTags accepts tags of GitLab that are not protected. Other rules refuse them.
	UnprotectedTags bool
}

// Code is the canonical encoding.
func (d *CIDemands) Code(c *wire.Coder) {
	c.String(&d.Environment, MaxCITextBytes)
	c.String(&d.Workflow, MaxCITextBytes)
	c.Bool(&d.Protected)
	c.Bool(&d.UnprotectedTags)
	if c.Err() == nil && *d == (CIDemands{}) {
		c.Refuse("a CI rule's empty list of demands must be omitted")
	}
}

// flagMore is the bit of a boolean's byte that says that an optional part follows. Without the part, a
// record has the encoding of the releases.
const flagMore = 2

// codeBoolAndMore codes a boolean, and returns whether an optional part follows it.
func codeBoolAndMore(c *wire.Coder, flag *bool, more bool) bool {
	var flags uint8
	if *flag {
		flags = 1
	}
	if more {
		flags |= flagMore
	}
	c.U8(&flags)
	if flags > 1|flagMore {
		c.Refuse("bool is %d", flags)
	}
	if c.Decoding() {
		*flag = flags&1 != 0
	}
	return c.Err() == nil && flags&flagMore != 0
}

// CodeJob codes whether a CI job is isolated, and the digest of its run if that is not zero.
func CodeJob(c *wire.Coder, isolated *bool, run *ID) {
	if !codeBoolAndMore(c, isolated, *run != ID{}) {
		return
	}
	c.Bytes32(run)
	if c.Err() == nil && *run == (ID{}) {
		c.Refuse("an empty CI run id must be omitted")
	}
}

// Code is the canonical encoding.
func (r *CIRule) Code(c *wire.Coder) {
	for _, text := range []*string{&r.Name, &r.System, &r.Issuer, &r.Repository, &r.RepositoryID} {
		c.String(text, MaxCITextBytes)
	}
	c.Strings(&r.Refs, MaxCIRefs, MaxCITextBytes)
	if codeBoolAndMore(c, &r.PullRequests, r.Demands != CIDemands{}) {
		r.Demands.Code(c)
	}
	c.Bytes32(&r.Payer)
	c.I64((*int64)(&r.Budget))
	c.I64(&r.LifeMillis)
}

// ID is H("ci-rule" ‖ the encoding).
func (r *CIRule) ID() ID { return wire.NewHasher("ci-rule").Var(wire.Encode(r)).Sum() }

// ChangeCIRule adds a rule, or removes the one that has Rule's name.
type ChangeCIRule struct {
	Remove bool
	Rule   CIRule
}

// Code is the canonical encoding.
func (m *ChangeCIRule) Code(c *wire.Coder) { c.Bool(&m.Remove); m.Rule.Code(c) }

// TokenUse says which key a CI system's token is exchanged for. It does not reveal the token. It is the
// payload of TypeReserveToken.
type TokenUse struct {
	Key               []byte // PKIX DER
	Token             ID     // H("ci-token" ‖ issuer ‖ the claim jti)
	ExpiresWallMillis int64
}

// Code is the canonical encoding.
func (u *TokenUse) Code(c *wire.Coder) {
	c.Blob(&u.Key, 512)
	c.Bytes32(&u.Token)
	c.I64(&u.ExpiresWallMillis)
}

// ReservedBytes is what a coordinator signs to say that the farm state has reserved the token for the
// key: the 32 bytes of H("token-reserved" ‖ cluster ‖ the encoding).
func (u *TokenUse) ReservedBytes(cluster ID) []byte {
	h := wire.NewHasher("token-reserved").Fixed(cluster).Var(wire.Encode(u)).Sum()
	return h[:]
}

// StartJob opens the account of a CI job whose token t coordinators have checked.
type StartJob struct {
	TokenUse
	Rule     ID
	Isolated bool
	Vouches  []Vouch // over VouchBytes, ascending
	// Run is the digest of what the token says about the job (internal/proof/cirun). It hides that from the log's
	// readers. Only under RuleJobsProven.
	Run ID
}

// Code is the canonical encoding.
func (m *StartJob) Code(c *wire.Coder) {
	m.TokenUse.Code(c)
	c.Bytes32(&m.Rule)
	CodeJob(c, &m.Isolated, &m.Run)
	wire.Records(c, &m.Vouches, 64)
}

// VouchBytes is the 32 bytes of H("start-job" ‖ cluster ‖ the encoding without vouches).
func (m *StartJob) VouchBytes(cluster ID) []byte {
	bare := *m
	bare.Vouches = nil
	h := wire.NewHasher("start-job").Fixed(cluster).Var(wire.Encode(&bare)).Sum()
	return h[:]
}

// EndJob ends the life of its sender's key early.
type EndJob struct{}

// Code is the canonical encoding.
func (*EndJob) Code(*wire.Coder) {}
