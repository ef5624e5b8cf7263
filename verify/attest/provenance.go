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

// ErrProvenance says that a build or its result cannot be written as a provenance statement.
var ErrProvenance = errors.New("the provenance cannot be written")

// Role is the role of a statement's author in the build. Panel members sign as validators, because they must not know that
// they are on a panel (docs/spec/PROTOCOL.md, panel).
type Role string

// These are the roles in which a worker signs a provenance statement.
const (
	RoleBuilder   Role = "builder"
	RoleValidator Role = "validator"
)

// Digest identifies a blob by its SHA-256 and size, as in the Remote Execution API (REAPI).
type Digest struct {
	SHA256    [32]byte
	SizeBytes int64
}

// EnvVar is an environment variable of the build's command.
type EnvVar struct{ Name, Value string }

// Limits are the resource limits that the sandbox applies to the command.
type Limits struct {
	MemoryBytes, CPUMillis, Pids, DiskBytes int64
}

// Builder is the machine that signs the statement.
type Builder struct {
	Name, Operator string
	Key            [32]byte // SHA-256 of the machine's key in PKIX DER
	Class          string   // the worker's class, which names its installed tools
}

// Provenance is the content of a worker's provenance statement. Equal values encode to equal bytes; the order of Env does not matter.
type Provenance struct {
	Form           Form // FormUnder(rules), for the rules in force when the build was submitted
	Cluster, Build [32]byte
	Builder        Builder
	Role           Role
	Simulated      bool // all of the farm's workers are processes on one machine

	// The following fields are needed to repeat the build.
	Action, Command, InputRoot Digest
	Argv                       []string
	Env                        []EnvVar
	WorkingDirectory           string // relative to the input root
	Platform                   string // "host", or an image's config digest "sha256:…"
	// Source is the commit that the requester claims to have built, as git+URL@COMMIT. GitTreeRule
	// converts the commit's tree to the input root. Source may be empty.
	Source string
	// Dependencies are the packages among the inputs, sorted by URL. DependencyRoot is the digest of DependenciesDir. It
	// is zero unless the input root consists of SourceDir and DependenciesDir.
	Dependencies   []Dependency
	DependencyRoot Digest
	// Withheld is a salted hash of the command, set if the requester keeps the command secret. Command, Argv and Env are then
	// empty.
	Withheld        *[32]byte
	Outputs         []string // declared output paths
	TimeoutMillis   int64
	SourceDateEpoch int64 // seconds since 1970
	Network         bool
	Limits          Limits
	// Test says that the build is a test: only its exit status is compared, and its outputs are not part of Result.
	Test bool
	// OutputsAtRoot says that Outputs are relative to the input root, and not to WorkingDirectory.
	OutputsAtRoot bool
	// Reports are optional paths in addition to Outputs. They are not compared, and are not part of Result.
	Reports []string
	// Warm says that the signing worker used cache directories that it kept from the requester's earlier builds.
	Warm bool

	// Result is the build's result. Its regular files are the statement's subjects.
	Result *build.Manifest
	// These times come from the signing worker's clock, in milliseconds since 1970. They are for information only.
	StartedMillis, FinishedMillis int64
}

// hostRoot is the platform of a build that uses the machine's own root file system instead of an image. That file system has
// no digest, so a statement records the worker's class instead.
const hostRoot = "host"

// maxWallMillis is 9999-12-31T23:59:59.999Z, the latest time in a protobuf Timestamp.
const maxWallMillis = 253_402_300_799_999

func (p *Provenance) validate() error {
	if !p.Form.known() {
		return fmt.Errorf("unknown statement form %d", p.Form)
	}
	if p.Role != RoleBuilder && p.Role != RoleValidator {
		return fmt.Errorf("role is %q, want %s or %s", p.Role, RoleBuilder, RoleValidator)
	}
	if p.Withheld != nil && (len(p.Argv) > 0 || len(p.Env) > 0 || p.Command != (Digest{})) {
		return errors.New("the command is marked as withheld, but its arguments, environment or digest are included")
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
		return errors.New("a test result must not have outputs")
	}
	if err := p.Result.Validate(); err != nil {
		return fmt.Errorf("result: %w", err)
	}
	for _, millis := range []int64{p.StartedMillis, p.FinishedMillis} {
		if millis < 0 || millis > maxWallMillis {
			return fmt.Errorf("the start or finish time is %d ms since 1970, want 0 to %d", millis, int64(maxWallMillis))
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
			return fmt.Errorf("environment variable %q is set twice", v.Name)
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
