package policy

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/internal/assurance"
	"gavel/internal/base/plural"
)

// Party is an operator or machine that produced the result that is being checked.
type Party struct {
	Domain   string // name of the independent party: an operator or a machine
	Operator string
	// Key is the SHA-256 of the party's public key in PKIX DER. It is set only if the party's
	// signature on the result was checked.
	Key [32]byte
}

// Evidence holds the known facts about one result. The caller must have checked the signatures.
type Evidence struct {
	// Summarised is true if the evidence includes the farm's signed verification summary. Without a summary there is no
	// verdict, and the field Agreed lists only the workers whose signed provenance statements were given.
	Summarised bool
	ClusterKey [32]byte // SHA-256 of the key, in PKIX DER, that signed the summary
	Verdict    string   // from the summary
	DomainKind string   // operator or machine; empty where unknown
	Agreed     []Party  // all parties that got this result, including the builder
	Simulated  bool     // the signer says that the farm is simulated
	// Hosts maps each party to the machine on which it says it ran, if it names one.
	Hosts map[Party]string
	// Warm marks the parties that used a cache from earlier builds.
	Warm map[Party]bool

	Platform string // "host" or an image's config digest; empty where unknown
	Source   string // git+URL@COMMIT; empty if the build names no source
	// Dependencies are the packages among the inputs, according to a provenance. Stated is true if a provenance was read.
	Dependencies []Package
	Stated       bool

	WallMillis int64 // when the build settled, or else when it ran, in Unix milliseconds; 0 if unknown
	NowMillis  int64 // the time of the check, in Unix milliseconds

	// Logged is true if the statement was proven to be in the log. Cosigners and Witnesses name the coordinators and witnesses
	// that signed the checkpoint, in addition to the log's key.
	Logged               bool
	Cosigners, Witnesses []string
	// Recomputed says that the draw and the verdict were recomputed from a transcript that the group key has certified.
	Recomputed bool

	// Expected is the number of output digests that a third party published. Matched is how many of them the result has.
	Expected, Matched int
}

// Violation is a rule that the evidence breaks.
type Violation struct {
	Rule string `json:"rule"` // the rule's key in the policy file
	Why  string `json:"why"`  // a sentence with the required and the actual value
}

func (v Violation) String() string { return v.Rule + ": " + v.Why }

type checker struct {
	policy   *Policy
	evidence *Evidence
	parties  []Party // the parties that count under the policy
	found    []Violation
}

// Check returns the rules that the evidence breaks.
func (p *Policy) Check(e *Evidence) []Violation {
	c := &checker{policy: p, evidence: e}
	c.selectParties()
	c.requireCold()
	c.agreement()
	c.verdict()
	c.origin()
	c.dependencies()
	c.releaseFarms()
	c.age()
	c.log()
	c.workflow()
	for i := range p.more {
		for _, v := range p.more[i].Check(e) {
			if !slices.Contains(c.found, v) {
				c.found = append(c.found, v)
			}
		}
	}
	return c.found
}

func (c *checker) violated(rule, format string, args ...any) {
	c.found = append(c.found, Violation{rule, fmt.Sprintf(format, args...)})
}

// selectParties sets c.parties to the agreeing parties. If the policy lists builders, it keeps only those that signed with a listed key.
func (c *checker) selectParties() {
	if c.policy.Builders == nil {
		c.parties = c.evidence.Agreed
		return
	}
	for _, party := range c.evidence.Agreed {
		if slices.Contains(c.policy.Builders, party.Key) {
			c.parties = append(c.parties, party)
		}
	}
	if len(c.parties) == 0 {
		c.violated("builders", "none of the %d workers that got this result has signed it with one of the %s the policy allows", len(c.evidence.Agreed), plural.Of(len(c.policy.Builders), "key that", "keys that"))
	}
}

// requireCold removes the parties that used a cache from earlier builds, if the policy requires cold builds. It reports a
// violation if no party remains.
func (c *checker) requireCold() {
	if !c.policy.Cold {
		return
	}
	all := len(c.parties)
	if c.parties = slices.DeleteFunc(slices.Clone(c.parties), func(p Party) bool { return c.evidence.Warm[p] }); len(c.parties) == 0 {
		c.violated("cold", "the policy requires a cold build, but none of the %d workers that got this result ran a cold build", all)
	}
}

// partyPerMachine returns one party for each machine, or all parties of a simulated farm that the policy allows.
func (c *checker) partyPerMachine() (out []Party) {
	for _, party := range c.parties {
		host := c.evidence.Hosts[party]
		beside := func(p Party) bool { return host != "" && c.evidence.Hosts[p] == host }
		if c.policy.Simulated && c.evidence.Simulated || !slices.ContainsFunc(out, beside) {
			out = append(out, party)
		}
	}
	return out
}

// Machines counts the independent parties that got this result, including the builder. As in min_validators, parties on one machine count once.
func (e *Evidence) Machines() int {
	c := &checker{policy: new(Policy), evidence: e, parties: e.Agreed}
	return len(distinct(c.partyPerMachine(), func(p Party) string { return p.Domain }))
}

func distinct(list []Party, of func(Party) string) []string {
	var out []string
	for _, p := range list {
		if name := of(p); name != "" && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

func (c *checker) agreement() {
	p, e := c.policy, c.evidence
	if p.MinValidators > 0 {
		domains := distinct(c.partyPerMachine(), func(p Party) string { return p.Domain })
		once := ""
		if len(c.partyPerMachine()) < len(c.parties) {
			once = ": workers that share a machine count once"
		}
		// Only the number of confirmations is checked here, so use a verdict that passes. The "verdicts" rule checks the real verdict.
		counted := assurance.Assurance{Verdict: assurance.Reproduced, Confirmations: max(0, len(domains)-1)}
		if !e.Summarised {
			c.violated("min_validators", "the policy requires %d independent rebuilds, but the cluster's verification summary is missing. Only that summary can show rebuilds", p.MinValidators)
		} else if counted.Meets(assurance.Order{Confirmations: p.MinValidators}) != nil {
			c.violated("min_validators", "the policy requires %d independent rebuilds with this result, but there are %d%s%s", p.MinValidators, counted.Confirmations, named(domains), once)
		}
	}
	if p.MinOperators > 0 {
		if operators := distinct(c.parties, func(p Party) string { return p.Operator }); len(operators) < p.MinOperators {
			c.violated("min_operators", "the policy requires %s with this result, but there are %d%s", plural.Of(p.MinOperators, "distinct operator", "distinct operators"), len(operators), named(operators))
		}
	}
	if p.DomainKind != "" && e.DomainKind != p.DomainKind {
		c.violated("domain_kind", "the policy counts independent parties by %s, but this build counts them by %s", p.DomainKind, orUnknown(e.DomainKind))
	}
}

// maxNamed limits how many names a violation's message lists.
const maxNamed = 8

func named(list []string) string {
	if len(list) == 0 {
		return ""
	}
	shown := make([]string, 0, maxNamed)
	for _, name := range list[:min(len(list), maxNamed)] {
		shown = append(shown, fmt.Sprintf("%.200q", name))
	}
	if len(list) > maxNamed {
		shown = append(shown, "…")
	}
	return " (" + strings.Join(shown, ", ") + ")"
}

func orUnknown(text string) string {
	if text == "" {
		return "unknown"
	}
	return fmt.Sprintf("%.200q", text)
}

func (c *checker) verdict() {
	p, e := c.policy, c.evidence
	switch allowed := p.verdicts(); {
	case e.Summarised && !slices.Contains(allowed, e.Verdict):
		c.violated("verdicts", "the verdict is %s, but the policy allows only %s", orUnknown(e.Verdict), strings.Join(allowed, ", "))
	case !e.Summarised && p.Verdicts != nil:
		c.violated("verdicts", "the policy requires a verdict (%s), but the cluster's verification summary is missing", strings.Join(allowed, ", "))
	}
	if p.Clusters != nil {
		if !e.Summarised {
			c.violated("clusters", "the policy requires a verification summary from one of %d clusters, but there is none", len(p.Clusters))
		} else if !slices.Contains(p.Clusters, e.ClusterKey) {
			c.violated("clusters", "the verification summary is signed by %s, which is not the key of one of the %d allowed clusters (the policy must list their keys, not their ids)", fingerprint(e.ClusterKey), len(p.Clusters))
		}
	}
	if e.Simulated && !p.Simulated {
		c.violated("simulated", "the farm was simulated: all its workers ran on one machine, with one owner")
	}
	if p.Transcript && !e.Recomputed {
		c.violated("transcript", "the policy requires a transcript, but the draw and the verdict were not recomputed from a trusted transcript")
	}
	if p.Expected && (e.Expected == 0 || e.Matched != e.Expected) {
		c.violated("expected", "the policy requires that the result matches published digests (gavel submit --expect): %d digests were given, and %d of them match", e.Expected, e.Matched)
	}
}

func fingerprint(key [32]byte) string {
	return "SHA256:" + base64.StdEncoding.EncodeToString(key[:])
}

func (c *checker) origin() {
	p, e := c.policy, c.evidence
	if p.Images != nil && !slices.Contains(p.Images, e.Platform) {
		c.violated("images", "the result was built in %s, which is not one of the %d allowed images", orUnknown(e.Platform), len(p.Images))
	}
	if p.Repositories == nil {
		return
	}
	repository, isGit := strings.CutPrefix(e.Source, "git+")
	at := strings.LastIndexByte(repository, '@')
	if !isGit || at < 0 {
		c.violated("repositories", "the policy allows only certain repositories, but the build names no commit as its source")
	} else if !slices.Contains(p.Repositories, repository[:at]) {
		c.violated("repositories", "the result was built from %s, which is not one of the %d allowed repositories", orUnknown(repository[:at]), len(p.Repositories))
	}
}

func (c *checker) age() {
	p, e := c.policy, c.evidence
	if p.MaxAgeMillis == 0 {
		return
	}
	// A time in the future shows that one of the two clocks is wrong, so the age is unknown. Small
	// differences between clocks are tolerated.
	const clockSkewMillis = 5 * 60_000
	old := e.NowMillis - e.WallMillis
	switch {
	case e.WallMillis == 0:
		c.violated("max_age", "the policy requires a build that is at most %s old, but this build's date is unknown", days(p.MaxAgeMillis))
	case old < -clockSkewMillis:
		c.violated("max_age", "the build is dated %s, which is in the future, so its age is unknown", stamp(e.WallMillis))
	case old > p.MaxAgeMillis:
		c.violated("max_age", "the policy requires a build that is at most %s old, but this build ran at %s, %s ago", days(p.MaxAgeMillis), stamp(e.WallMillis), days(old))
	}
}

func stamp(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }

func days(millis int64) string {
	const day = 24 * 3_600_000
	if millis >= 4*day {
		return fmt.Sprintf("%d days", millis/day)
	}
	return (time.Duration(millis) * time.Millisecond).Round(time.Second).String()
}

func (c *checker) log() {
	p, e := c.policy, c.evidence
	for _, r := range []struct {
		rule, who string
		want      int
		got       []string
	}{{"log_quorum", "coordinators", p.LogQuorum, e.Cosigners}, {"witnesses", "witnesses", p.Witnesses, e.Witnesses}} {
		names := slices.Compact(slices.Sorted(slices.Values(r.got)))
		switch {
		case r.want == 0:
		case !e.Logged:
			c.violated(r.rule, "the policy requires a log checkpoint signed by %d %s, but it was not proven that the log has this build", r.want, r.who)
		case len(names) < r.want:
			c.violated(r.rule, "the policy requires that %d %s sign the log's checkpoint, but only %d did%s", r.want, r.who, len(names), named(names))
		}
	}
}
