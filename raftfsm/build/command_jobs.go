package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// These are the CI systems whose tokens a farm accepts.
const (
	GitHub = "github"
	GitLab = "gitlab"
)

// These constants limit CI rules and tokens.
const (
	MaxCINameBytes = 40 // a job's account is named after its rule
	MaxCITextBytes = 255
	MaxCIRefs      = 32
	// MaxJobMillis is the longest lifetime of a CI job's key. It equals the longest time that a job may run at GitHub.
	MaxJobMillis = 6 * 3_600_000
	// MaxTokenMillis is how long a CI token is accepted after it was issued. The farm must remember a used token for that
	// long.
	MaxTokenMillis = 3_600_000
)

// CIRule says which jobs of a CI system get an account, and who pays for them.
type CIRule struct {
	Name         string
	System       string // GitHub or GitLab
	Issuer       string // URL
	Repository   string
	RepositoryID string   // the system's number of the repository; if empty, coordinators pin that of the first job
	Refs         []string // such as refs/heads/main; a * at the end stands for any rest
	PullRequests bool     // whether jobs that may run a stranger's code are accepted, as isolated ones
	Payer        ID
	Budget       escrow.Credits // of one job
	LifeMillis   int64          // of one job's key
	Demands      CIDemands      // only under RuleJobsProven
}

// CIDemands are further conditions that a CI rule places on the claims of a job's token.
type CIDemands struct {
	Environment string // that the job runs in; empty accepts any
	Workflow    string // the path of the job's file in the repository; empty accepts any
	Protected   bool   // the branch or tag must be protected
	// UnprotectedTags makes the rule accept jobs of GitLab tags that are not protected. Without it, such jobs are refused.
	UnprotectedTags bool
}

// Code encodes or decodes the value in its canonical form.
func (d *CIDemands) Code(c *wire.Coder) {
	c.String(&d.Environment, MaxCITextBytes)
	c.String(&d.Workflow, MaxCITextBytes)
	c.Bool(&d.Protected)
	c.Bool(&d.UnprotectedTags)
	if c.Err() == nil && *d == (CIDemands{}) {
		c.Refuse("a CI rule's empty list of demands must be omitted")
	}
}

// flagMore is a bit in the byte of an encoded boolean. If it is set, an optional part follows. A record without that
// part keeps the encoding that earlier releases use.
const flagMore = 2

// codeBoolAndMore encodes or decodes a boolean together with the bit flagMore, in one byte. It reports whether an
// optional part follows.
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

// CodeJob encodes or decodes whether a CI job is isolated, followed by the digest of its run unless that digest is
// zero.
func CodeJob(c *wire.Coder, isolated *bool, run *ID) {
	if !codeBoolAndMore(c, isolated, *run != ID{}) {
		return
	}
	c.Bytes32(run)
	if c.Err() == nil && *run == (ID{}) {
		c.Refuse("an empty CI run id must be omitted")
	}
}

// Code encodes or decodes the value in its canonical form.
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

// ID returns the rule's id: H("ci-rule" ‖ the rule's encoding).
func (r *CIRule) ID() ID { return wire.NewHasher("ci-rule").Var(wire.Encode(r)).Sum() }

// ChangeCIRule is the admin's command that adds a CI rule. If Remove is set, it removes the rule with the name
// Rule.Name instead.
type ChangeCIRule struct {
	Remove bool
	Rule   CIRule
}

// Code encodes or decodes the value in its canonical form.
func (m *ChangeCIRule) Code(c *wire.Coder) { c.Bool(&m.Remove); m.Rule.Code(c) }

// TokenUse says which key is to get an account in exchange for a CI job's identity token. It identifies the token only
// by a hash, so it does not reveal the token. It is the payload of TypeReserveToken.
type TokenUse struct {
	Key               []byte // PKIX DER
	Token             ID     // H("ci-token" ‖ issuer ‖ the claim jti)
	ExpiresWallMillis int64
}

// Code encodes or decodes the value in its canonical form.
func (u *TokenUse) Code(c *wire.Coder) {
	c.Blob(&u.Key, 512)
	c.Bytes32(&u.Token)
	c.I64(&u.ExpiresWallMillis)
}

// ReservedBytes returns the 32 bytes that a coordinator signs to confirm that the token is reserved for the key:
// H("token-reserved" ‖ cluster ‖ the encoding).
func (u *TokenUse) ReservedBytes(cluster ID) []byte {
	h := wire.NewHasher("token-reserved").Fixed(cluster).Var(wire.Encode(u)).Sum()
	return h[:]
}

// StartJob is the command that opens a CI job's account, after a threshold of coordinators have checked the job's
// token.
type StartJob struct {
	TokenUse
	Rule     ID
	Isolated bool
	Vouches  []Vouch // over VouchBytes, ascending
	// Run is the digest of the token's claims about the job (see internal/proof/cirun). Only the digest is recorded, so
	// that readers of the log cannot see the claims. It is set only under RuleJobsProven.
	Run ID
}

// Code encodes or decodes the value in its canonical form.
func (m *StartJob) Code(c *wire.Coder) {
	m.TokenUse.Code(c)
	c.Bytes32(&m.Rule)
	CodeJob(c, &m.Isolated, &m.Run)
	wire.Records(c, &m.Vouches, 64)
}

// VouchBytes returns the 32 bytes that each coordinator signs: H("start-job" ‖ cluster ‖ the encoding without
// Vouches).
func (m *StartJob) VouchBytes(cluster ID) []byte {
	bare := *m
	bare.Vouches = nil
	h := wire.NewHasher("start-job").Fixed(cluster).Var(wire.Encode(&bare)).Sum()
	return h[:]
}

// EndJob is the command with which a CI job ends itself early. The job's key can then submit no more builds.
type EndJob struct{}

// Code encodes or decodes the value in its canonical form.
func (*EndJob) Code(*wire.Coder) {}
