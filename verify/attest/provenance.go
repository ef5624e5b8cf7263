package attest

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"gavel/raftfsm/build"
)

// ErrProvenance says that no provenance can be made, because the build or its result contains
// something that a statement cannot express.
var ErrProvenance = errors.New("provenance cannot be stated")

// Role is the author's role in the build. A member of a panel signs as validator, because it must
// not know that it is one (docs/reference/PROTOCOL.md, panel).
type Role string

// The roles of authors.
const (
	RoleBuilder   Role = "builder"
	RoleValidator Role = "validator"
)

// Digest identifies a blob as REAPI does.
type Digest struct {
	SHA256    [32]byte
	SizeBytes int64
}

// EnvVar is one variable that the build asked for.
type EnvVar struct{ Name, Value string }

// Limits are the command's limits, as in the sandbox.
type Limits struct {
	MemoryBytes, CPUMillis, Pids, DiskBytes int64
}

// Builder is the machine that makes the statement.
type Builder struct {
	Name, Operator string
	Key            [32]byte // SHA-256 of its PKIX DER
	Class          string   // its fingerprint class
}

// Provenance is the content of a statement. Equal provenances give equal bytes; the order of Env
// does not matter.
type Provenance struct {
	Form           Form // FormUnder the rules that the build was submitted under
	Cluster, Build [32]byte
	Builder        Builder
	Role           Role
	Simulated      bool // the farm's machines are one machine's processes

	// The following fields are what anybody needs to build it again.
	Action, Command, InputRoot Digest
	Argv                       []string
	Env                        []EnvVar
	WorkingDirectory           string // relative to the input root
	Platform                   string // "host", or an image's config digest "sha256:…"
	// Source is the commit, as git+URL@COMMIT, whose tree is the input root by GitTreeRule,
	// according to the requester. It may be empty.
	Source string
	// Dependencies are the packages among the inputs, sorted by URL. DependencyRoot is the digest
	// of DependenciesDir; it is zero if the input root is not as SourceDir says.
	Dependencies   []Dependency
	DependencyRoot Digest
	// Withheld is set if the requester withholds Command, Argv and Env, which are then empty. It
	// is a commitment to them.
	Withheld        *[32]byte
	Outputs         []string // declared output paths
	TimeoutMillis   int64
	SourceDateEpoch int64 // seconds since 1970
	Network         bool
	Limits          Limits
	// Test says that only the exit status is compared. The outputs are reports, which are no part of Result.
	Test bool
	// OutputsAtRoot says that Outputs are relative to the input root, and not to WorkingDirectory.
	OutputsAtRoot bool
	// Reports are paths that the command may make beside Outputs. They are not compared, and no part of Result.
	Reports []string
	// Warm says that the author had directories that the requester's earlier builds have written.
	Warm bool

	// Result is the build's result. Its regular files are the statement's subjects.
	Result *build.Manifest
	// The author's wall clock in milliseconds since 1970; informative.
	StartedMillis, FinishedMillis int64
}

// hostRoot is the platform that uses the machine's own root directory. It has no digest; the
// worker's class describes it.
const hostRoot = "host"

// maxWallMillis is 9999-12-31T23:59:59.999Z, the latest time in a protobuf Timestamp.
const maxWallMillis = 253_402_300_799_999

func (p *Provenance) validate() error {
	if !p.Form.known() {
		return fmt.Errorf("unknown form %d of statements", p.Form)
	}
	if p.Role != RoleBuilder && p.Role != RoleValidator {
		return fmt.Errorf("role is %q, want %s or %s", p.Role, RoleBuilder, RoleValidator)
	}
	if p.Withheld != nil && (len(p.Argv) > 0 || len(p.Env) > 0 || p.Command != (Digest{})) {
		return errors.New("the command is both withheld and given")
	}
	if len(p.Argv) == 0 && p.Withheld == nil {
		return errors.New("the command is empty")
	}
	if p.Source != "" {
		if _, _, err := ParseSource(p.Source); err != nil {
			return err
		}
	}
	if err := CheckDependencies(p.Dependencies); err != nil {
		return err
	}
	if image, ok := strings.CutPrefix(p.Platform, "sha256:"); p.Platform != hostRoot && (!ok || !isHexDigest(image)) {
		return fmt.Errorf("platform is %q, want %s or an image's sha256:…", p.Platform, hostRoot)
	}
	if p.Result == nil {
		return errors.New("the result is missing")
	}
	if p.Test && len(p.Result.Outputs) > 0 {
		return errors.New("the result of a test has outputs")
	}
	if err := p.Result.Validate(); err != nil {
		return fmt.Errorf("result: %w", err)
	}
	for _, millis := range []int64{p.StartedMillis, p.FinishedMillis} {
		if millis < 0 || millis > maxWallMillis {
			return fmt.Errorf("wall clock is %d ms since 1970, want 0 to %d", millis, int64(maxWallMillis))
		}
	}
	return p.validateText()
}

// validateText refuses text that is not UTF-8. encoding/json would replace it by U+FFFD, so two
// different builds could have the same statement.
func (p *Provenance) validateText() error {
	check := func(what string, texts ...string) error {
		for _, s := range texts {
			if !utf8.ValidString(s) {
				return fmt.Errorf("%s %q is not UTF-8", what, s)
			}
		}
		return nil
	}
	seen := make(map[string]bool, len(p.Env))
	for _, v := range p.Env {
		if seen[v.Name] {
			return fmt.Errorf("variable %q is set twice", v.Name)
		}
		seen[v.Name] = true
		if err := check("variable", v.Name, v.Value); err != nil {
			return err
		}
	}
	for i := range p.Result.Outputs {
		if err := check("output", p.Result.Outputs[i].Path); err != nil {
			return err
		}
	}
	return errors.Join(
		check("argument", p.Argv...),
		check("declared output", p.Outputs...),
		check("report", p.Reports...),
		check("working directory", p.WorkingDirectory),
		check("source", p.Source),
		check("builder", p.Builder.Name, p.Builder.Operator, p.Builder.Class),
	)
}

// isHexDigest reports whether s is a SHA-256 in lower-case hex.
func isHexDigest(s string) bool {
	raw, err := hex.DecodeString(s)
	return err == nil && len(raw) == 32 && hex.EncodeToString(raw) == s
}

func hexDigest(d [32]byte) string { return hex.EncodeToString(d[:]) }

const wallLayout = "2006-01-02T15:04:05.000Z"

// wallTime returns a time in RFC 3339, in UTC with milliseconds.
func wallTime(millis int64) string {
	return time.UnixMilli(millis).UTC().Format(wallLayout)
}
