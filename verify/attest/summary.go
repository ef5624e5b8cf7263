package attest

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ErrSummary says that input is not a Gavel cluster's verification summary, or that no summary can
// be made.
var ErrSummary = errors.New("not a verification summary of a cluster")

// Subject is a file that a statement is about.
type Subject struct {
	Name   string
	SHA256 [32]byte
}

// SubjectsOf lists a result's regular files, or its manifest if there are none.
func SubjectsOf(m *build.Manifest) []Subject {
	var out []Subject
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile {
			out = append(out, Subject{o.Path, o.Digest})
		}
	}
	if out == nil {
		return []Subject{{ManifestSubject, m.Summarise().Content}}
	}
	return out
}

// Agreement is a party that got the delivered result.
type Agreement struct {
	Domain   string // operator or machine that counts as one party
	Operator string
	Worker   [32]byte   // SHA-256 of its key's PKIX DER
	Host     build.Host // by its own word; 0 under rules before 9
	Warm     bool       // by its own word, it had a cache that earlier builds have written
}

// ByHost groups the parties that name a host by that host, in the order of their first members.
func ByHost(parties []Agreement) (groups [][]Agreement) {
	for _, a := range parties {
		if i := slices.IndexFunc(groups, func(g []Agreement) bool { return g[0].Host == a.Host }); i >= 0 {
			groups[i] = append(groups[i], a)
		} else if a.Host != 0 {
			groups = append(groups, []Agreement{a})
		}
	}
	return groups
}

// LeftOut is a party that got the delivered result, but whose provenance is not among the inputs.
type LeftOut struct {
	Worker [32]byte
	Why    string
}

// Expectation is an output's digest that somebody else published.
type Expectation struct {
	Path   string
	SHA256 [32]byte
	Match  bool // the delivered result has exactly this file
}

// Summary is the content of a verification summary (VSA): what the cluster says about a build
// whose result it delivers. The VSA's result and levels follow from these fields.
type Summary struct {
	Form           Form // FormUnder the rules that the build was submitted under
	Cluster, Build [32]byte
	Simulated      bool
	WallMillis     int64 // time of settlement, since 1970; informative

	Pool         string
	PolicySHA256 [32]byte // of the canonical pool and parameters, which are the rules of the build
	Platform     string   // "host" or an image's config digest, as the terms have it

	Verdict    build.State // one that delivers: Agreed, Judged, NonDeterministic, EnvironmentDependent or Unsampled
	Validators uint32      // k, the number demanded
	Domains    uint32      // N, the independent parties that were eligible
	DomainKind build.Domain
	Agreed     []Agreement // sorted by domain, then worker
	LeftOut    []LeftOut
	// Inputs are the SHA-256 digests of the raw DSSE envelopes of all provenances, in the order of
	// the log's leaves.
	Inputs [][32]byte

	Status           build.Status
	ExitCode, Signal uint32
	Result           [32]byte  // the result to which the commitments open
	Manifest         [32]byte  // SHA-256 of the canonical manifest
	Subjects         []Subject // the delivered files, as in each provenance
	// Ends are set for a shift since rules 9. Subjects then lacks the files of rows that failed.
	Ends Ends
	// Tests are the rows that are tests, or 0 for a test that ran alone. Only their exit status was compared.
	Tests []uint32
	// Guessable are the rows that left no bytes, or 0 for such a command that ran alone. Only under RuleSaltedOutputs.
	Guessable []uint32

	GroupKey    [96]byte // of the beacon, compressed, in G2
	Draws       []build.DrawProof
	Transcript  [32]byte
	Certificate build.Certificate
	Expected    []Expectation // sorted by path
}

// Reproduced returns k of GAVEL_REPRODUCED_k: how many parties besides the first got
// the delivered result. It is 0 unless the verdict confirms the result.
func (s *Summary) Reproduced() int {
	if s.Verdict.Assured() != assurance.Reproduced {
		return 0
	}
	domains := make(map[string]bool, len(s.Agreed))
	for i := range s.Agreed {
		domains[s.Agreed[i].Domain] = true
	}
	return max(0, len(domains)-1)
}

// Assurance returns how well the result was checked, as far as a summary shows it. Contradictions are in
// the transcript, and withdrawals in the status list.
func (s *Summary) Assurance() assurance.Assurance {
	return assurance.Assurance{
		Verdict: s.Verdict.Assured(), Confirmations: s.Reproduced(), Pool: s.Pool, Image: build.ImageOf(s.Platform),
		Failed: s.Status != build.StatusExited || s.ExitCode != 0, Warm: s.onlyWarm(),
	}
}

// onlyWarm reports whether all parties that got the result were warm.
func (s *Summary) onlyWarm() bool {
	return len(s.Agreed) > 0 && !slices.ContainsFunc(s.Agreed, func(a Agreement) bool { return !a.Warm })
}

// The verified levels. LevelUnsampled means that the build was not drawn for verification, so
// nobody built it again. LevelWarm stands for any other level if no party built cold.
const (
	LevelWarm             = "GAVEL_WARM"
	LevelReproducedPrefix = "GAVEL_REPRODUCED_"
	LevelUnsampled        = "GAVEL_UNVERIFIED_SAMPLED"
	levelFailed           = resultFailed // as SLSA demands if nothing was verified
)

// Passed reports whether the summary's result is PASSED.
func (s *Summary) Passed() bool { return s.Level() != levelFailed }

// Shortcoming says why the result is FAILED. It returns "" if it is PASSED.
func (s *Summary) Shortcoming() string {
	if s.Verdict != build.Unsampled && s.Reproduced() == 0 {
		return fmt.Sprintf("the verdict is %v, and no independent party has reproduced the result", s.Verdict)
	}
	if s.Form < FormStated {
		return ""
	}
	switch {
	case s.Status != build.StatusExited:
		return fmt.Sprintf("the command did not end by itself: %v", s.Status)
	case s.ExitCode != 0:
		return fmt.Sprintf("the command failed with exit code %d", s.ExitCode)
	}
	for i := range s.Expected {
		if e := &s.Expected[i]; !e.Match {
			return fmt.Sprintf("%s is not what was published, sha256:%x", shown(e.Path), e.SHA256)
		}
	}
	return ""
}

// Level returns the verified level: GAVEL_REPRODUCED_k, GAVEL_UNVERIFIED_SAMPLED, GAVEL_WARM or FAILED.
func (s *Summary) Level() string {
	switch k := s.Reproduced(); {
	case s.Shortcoming() != "":
		return levelFailed
	case s.onlyWarm():
		return LevelWarm
	case s.Verdict == build.Unsampled:
		return LevelUnsampled
	default:
		return fmt.Sprintf("%s%d", LevelReproducedPrefix, k)
	}
}

// delivering has the verdicts with which a result is delivered, by name. Only those can be in a
// summary.
var delivering = map[string]build.State{}

func init() {
	for _, v := range []build.State{build.Agreed, build.Judged, build.NonDeterministic, build.EnvironmentDependent, build.Unsampled} {
		delivering[v.String()] = v
	}
}

func (s *Summary) validate() error {
	if !s.Form.known() {
		return fmt.Errorf("unknown form %d of summaries", s.Form)
	}
	if _, ok := delivering[s.Verdict.String()]; !ok {
		return fmt.Errorf("the verdict is %v, with which no result is delivered", s.Verdict)
	}
	if s.DomainKind != build.DomainOperator && s.DomainKind != build.DomainMachine {
		return fmt.Errorf("unknown kind of domain %d", s.DomainKind)
	}
	if s.WallMillis < 0 || s.WallMillis > maxWallMillis {
		return fmt.Errorf("wall clock is %d ms since 1970, want 0 to %d", s.WallMillis, int64(maxWallMillis))
	}
	if len(s.Subjects) == 0 {
		return errors.New("it has no subject")
	}
	if s.Ends != "" {
		digest, ok := ShiftEnds(s.Subjects)
		if !ok || FindEnds(digest, []byte(s.Ends)) != s.Ends || len(s.Ends.Kept(s.Subjects)) != len(s.Subjects) {
			return errors.New("its subjects are not the ends of a shift and the files of rows that succeeded")
		}
	}
	if !slices.IsSortedFunc(s.Agreed, compareAgreements) {
		return errors.New("the parties that agreed are not sorted by domain and worker")
	}
	for i := range s.Expected {
		if i > 0 && s.Expected[i-1].Path >= s.Expected[i].Path {
			return errors.New("the expected outputs are not in ascending order")
		}
	}
	for _, text := range s.texts() {
		if !utf8.ValidString(text) {
			return fmt.Errorf("text %q is not UTF-8", text)
		}
	}
	return nil
}

func compareAgreements(a, b Agreement) int {
	switch {
	case a.Domain < b.Domain:
		return -1
	case a.Domain > b.Domain:
		return 1
	}
	return wire.Compare32(a.Worker, b.Worker)
}

// texts returns all strings, which must be UTF-8 for JSON.
func (s *Summary) texts() []string {
	out := []string{s.Pool, s.Platform}
	for i := range s.Agreed {
		out = append(out, s.Agreed[i].Domain, s.Agreed[i].Operator)
	}
	for i := range s.LeftOut {
		out = append(out, s.LeftOut[i].Why)
	}
	for i := range s.Subjects {
		out = append(out, s.Subjects[i].Name)
	}
	for i := range s.Draws {
		out = append(out, s.Draws[i].Purpose)
	}
	for i := range s.Expected {
		out = append(out, s.Expected[i].Path)
	}
	return out
}
