package dossier

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/internal/base/shortid"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/policy"
	"gavel/verify/tlog"
)

// BadRequest is an error in a request. Nothing was checked.
type BadRequest struct {
	// Malformed is true if the request itself is wrong, and false if a file that the request names cannot be read.
	Malformed bool
	Err       error
}

func (b *BadRequest) Error() string { return b.Err.Error() }

func (b *BadRequest) Unwrap() error { return b.Err }

func malformed(format string, args ...any) error {
	return &BadRequest{true, fmt.Errorf(format, args...)}
}

func unreadable(format string, args ...any) error {
	return &BadRequest{false, fmt.Errorf(format, args...)}
}

// maxKeyBytes limits the size of a public key file.
const (
	maxKeyBytes = 64 << 10
)

// NoValidators is the value of Request.Validators that accepts a step that only its builder ran.
const NoValidators = requirement.NoValidators

// Request holds the command-line options of a check. An empty field was not given. The zero values demand the full bar:
// a farm that the user has named, steps that succeeded, two more machines for each step, and no unexplained input.
type Request struct {
	Bundle, File string
	Key          string // path of the signer's public key, in PEM
	Genesis      string
	Cluster      string   // the expected cluster id, in hex
	GroupKey     string   // the beacon's group key, in hex
	With         string   // directory of the other parts; empty means the bundle's directory
	Status       string   // path of a status list that replaces the dossier's own
	Alone        bool     // read only the bundle, not the files beside it
	Policy       string   // path of a policy file
	AsOf         string   // when the result must have been valid: a date, or an RFC 3339 time
	Witnesses    []string // the trusted witnesses, each as NAME=KEY
	Quorum       int      // how many witnesses must sign; 0 means all, unless the policy gives a number
	Recoveries   []ID     // ids of the farm's disaster recoveries that the user accepts
	// Lax is --strict=false. It accepts any genuine file of any farm, unless Validators is above 0.
	Lax bool
	// Validators is the number of machines besides the builder that must vouch for each step. 0 means two, and
	// NoValidators means none.
	Validators int
	// MoreStatus and MorePolicies are paths of further status lists and policies. The newest list is used, and every policy must be met.
	MoreStatus, MorePolicies []string
	// Known, Own and AllowTrial say which farms the user trusts, as in Trust. ReadEnvironment fills them in.
	Known, Own []ID
	AllowTrial bool

	read *sync.Map // caches each file's content by path, as a func() ([]byte, error); see ReadOnce
}

// Bar returns what the request demands of the evidence.
func (r *Request) Bar() requirement.Bar { return requirement.Bar{Lax: r.Lax, Validators: r.Validators} }

// ReadOnce turns on caching of the policy, genesis, status and key files. Later copies of r share the cache. Call it before you
// use a request for several checks, because a pipe can be read only once.
func (r *Request) ReadOnce() {
	if r.read == nil {
		r.read = new(sync.Map)
	}
}

func (r *Request) file(path string, limit int64) ([]byte, error) {
	if r.read == nil {
		return readPart(path, limit)
	}
	once, _ := r.read.LoadOrStore(path, sync.OnceValues(func() ([]byte, error) { return readPart(path, limit) }))
	return once.(func() ([]byte, error))()
}

// Check reads the files that the request names and checks them. It stops waiting when ctx ends,
// because a file may be endless, or a pipe that nobody writes to.
func (r *Request) Check(ctx context.Context) (*Report, error) {
	type result struct {
		report *Report
		err    error
	}
	done := make(chan result, 1)
	go func() {
		report, err := r.check()
		done <- result{report, err}
	}()
	select {
	case x := <-done:
		return x.report, x.err
	case <-ctx.Done():
		return nil, unreadable("interrupted while reading the files: %w", ctx.Err())
	}
}

func (r *Request) check() (*Report, error) {
	t, rules, err := r.trust()
	if err != nil {
		return nil, err
	}
	dir := r.With
	switch {
	case r.Alone && len(t.Key) == 0:
		return nil, malformed("--alone needs --key KEY, the signer's public key in PEM")
	case r.Alone:
		dir = ""
	case dir == "":
		dir = filepath.Dir(r.Bundle)
	}
	files, beside, err := Load(r.Bundle, dir)
	if err != nil {
		return nil, unreadable("%w", err)
	}
	lists, err := r.statusLists()
	if err != nil {
		return nil, err
	}
	if t.Genesis == nil {
		t.Genesis = beside
	}
	if r.Cluster != "" {
		if _, err := r.cluster(); err != nil {
			return nil, err
		}
		if t.Genesis == nil {
			return nil, unreadable("there is no genesis beside the bundle: name the genesis with --genesis FILE")
		}
		if failed := t.pin(r.Cluster); failed != nil {
			return failed, nil
		}
	}
	if t.Genesis == nil && len(t.Key) == 0 {
		return nil, malformed("there is no genesis beside the bundle, so no key is trusted: give --genesis FILE, or --key KEY, a public key in PEM")
	}
	if files.Artifact, err = digestOfFile(r.File); err != nil {
		return nil, unreadable("reading the file: %w", err)
	}
	saved := files.Status
	if len(lists) > 0 {
		if files.Status, err = newest(t, lists); err != nil {
			return &Report{SHA256: hex.EncodeToString(files.Artifact[:]), Failures: []string{err.Error()}}, nil
		}
	}
	files.Ends = append(files.Ends, endsAbove(r.File)...)
	report, err := checkDossier(files, t, r.Bar(), saved)
	if err != nil {
		return nil, unreadable("%w", err)
	}
	report.BundleBytes = files.Bundle
	if rules != nil {
		r.applyPolicy(report, rules, files, t.AsOf)
	}
	report.holdToBar(t)
	return report, nil
}

// Demands holds a request's parsed inputs: the file's digest, what the user trusts, and the policy. It is for callers whose
// evidence is not a dossier.
type Demands struct {
	Artifact [32]byte // SHA-256 of the file
	Trust    Trust
	Bar      requirement.Bar
	// The following fields are nil unless the request sets the matching option.
	Cluster     *ID
	Status      []byte         // the first of StatusLists
	Policy      *policy.Policy // all policies, combined
	StatusLists [][]byte
}

// Demands reads every file that the request names, except the dossier. Errors have the type *BadRequest.
func (r *Request) Demands() (*Demands, error) {
	t, rules, err := r.trust()
	if err != nil {
		return nil, err
	}
	if err := t.usable(); err != nil {
		return nil, unreadable("%w", err)
	}
	d := &Demands{Trust: *t, Policy: rules, Bar: r.Bar()}
	if r.Cluster != "" {
		d.Cluster, err = r.cluster()
	}
	if err == nil {
		d.StatusLists, err = r.statusLists()
	}
	if err != nil {
		return nil, err
	}
	if len(d.StatusLists) > 0 {
		d.Status = d.StatusLists[0]
	}
	if d.Artifact, err = digestOfFile(r.File); err != nil {
		return nil, unreadable("reading the file: %w", err)
	}
	return d, nil
}

func (r *Request) cluster() (*ID, error) {
	id, ok := shortid.Whole(r.Cluster)
	if !ok {
		return nil, malformed("--cluster %q: want the cluster id (64 hex digits) that gavel cluster status shows", r.Cluster)
	}
	return (*ID)(&id), nil
}

func given(first string, more []string) []string {
	if first == "" {
		return more
	}
	return append([]string{first}, more...)
}

func (r *Request) statusLists() (lists [][]byte, _ error) {
	for _, path := range given(r.Status, r.MoreStatus) {
		raw, err := r.file(path, logleaves.MaxStatusBytes)
		if err != nil {
			return nil, unreadable("reading the status list: %w", err)
		}
		if len(raw) == 0 {
			return nil, unreadable("the status list %s is empty", path)
		}
		lists = append(lists, raw)
	}
	return lists, nil
}

// policy returns the request's policies combined into one, or nil if there are none. witnesses is true if any sets a witness quorum.
func (r *Request) policy() (_ *policy.Policy, witnesses bool, _ error) {
	var each []*policy.Policy
	for _, path := range given(r.Policy, r.MorePolicies) {
		raw, err := r.file(path, policy.MaxFileBytes)
		if err != nil {
			return nil, false, unreadable("reading the policy: %w", err)
		}
		rules, err := policy.Parse(raw)
		if err != nil {
			return nil, false, unreadable("%s: %w", path, err)
		}
		each, witnesses = append(each, rules), witnesses || rules.Witnesses > 0
	}
	all, err := policy.All(each...)
	if err != nil {
		return nil, false, unreadable("%w", err)
	}
	return all, witnesses, nil
}

func digestOfFile(path string) ([32]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return [32]byte{}, err
	}
	digest, err := attest.DigestOf(f)
	return digest, errors.Join(err, f.Close())
}

// trust reads the inputs that the user trusts, and the policy if there is one.
func (r *Request) trust() (t *Trust, rules *policy.Policy, err error) {
	counted := false
	if t, err = r.readTrustOptions(); err == nil {
		rules, counted, err = r.policy()
	}
	if err == nil && r.Quorum == 0 && !counted {
		t.WitnessQuorum = len(t.Witnesses)
	}
	if rules != nil && rules.Simulated { // every policy must be met, so another one can still refuse a trial farm
		t.AllowTrial = true
	}
	return t, rules, err
}

// readTrustOptions reads the genesis, keys, witnesses and date that the request names.
func (r *Request) readTrustOptions() (*Trust, error) {
	t := &Trust{WitnessQuorum: r.Quorum, Recoveries: r.Recoveries, Known: r.Known, Own: r.Own, AllowTrial: r.AllowTrial}
	var err error
	if r.Key != "" {
		if t.Key, err = r.publicKey(r.Key); err != nil {
			return nil, err
		}
	}
	if r.Genesis != "" {
		raw, err := r.file(r.Genesis, raftfsm.MaxGenesisBytes)
		if err != nil {
			return nil, unreadable("reading the genesis: %w", err)
		}
		if t.Genesis, err = ReadGenesis(raw); err != nil {
			return nil, unreadable("%s: %w", r.Genesis, err)
		}
		t.Pinned = true
	}
	if r.GroupKey != "" {
		raw, err := hex.DecodeString(r.GroupKey)
		if err != nil || len(raw) != 96 {
			return nil, malformed("--group-key needs 192 hex digits, as shown by gavel cluster status")
		}
		t.GroupKeys = [][96]byte{[96]byte(raw)}
	}
	for _, w := range r.Witnesses {
		name, path, ok := strings.Cut(w, "=")
		if !ok {
			return nil, malformed("--witness %q: want NAME=KEY", w)
		}
		pkix, err := r.publicKey(path)
		if err != nil {
			return nil, err
		}
		t.Witnesses = append(t.Witnesses, tlog.Cosigner{Name: name, PKIX: pkix})
	}
	if r.AsOf != "" {
		if t.AsOf, err = time.Parse(time.RFC3339, r.AsOf); err != nil {
			day, err := time.Parse(time.DateOnly, r.AsOf)
			if err != nil {
				return nil, malformed("--as-of %q: want a date such as 2026-01-31, or a time such as 2026-01-31T12:00:00Z", r.AsOf)
			}
			t.AsOf = day.Add(24*time.Hour - time.Second) // the last second of that day
		}
		if t.AsOf.IsZero() { // the zero time means that no date was given
			return nil, malformed("--as-of %q: the date is too early: use a date after 0001-01-01", r.AsOf)
		}
		if t.AsOf.Nanosecond() == 0 { // reports print whole seconds, so include the whole second
			t.AsOf = t.AsOf.Add(time.Second - time.Millisecond)
		}
	}
	return t, nil
}

// ReadPublicKey reads a public key from a PEM file and returns it as PKIX DER.
func ReadPublicKey(path string) ([]byte, error) { return new(Request).publicKey(path) }

func (r *Request) publicKey(path string) ([]byte, error) {
	pem, err := r.file(path, maxKeyBytes)
	if err != nil {
		return nil, unreadable("reading the key: %w", err)
	}
	return parsePublicKey(path, pem)
}

func parsePublicKey(path string, pem []byte) ([]byte, error) {
	public, err := keys.ParsePublic(pem)
	if err != nil {
		return nil, unreadable("%s: %w", path, err)
	}
	return keys.PKIX(public)
}

// applyPolicy checks the report against a policy as of the time asOf. A zero asOf means now.
func (r *Request) applyPolicy(report *Report, rules *policy.Policy, files *Files, asOf time.Time) {
	if asOf.IsZero() {
		asOf = time.Now()
	}
	report.Hold(rules, asOf)
	if give := r.missingOptions(report, files); len(give) > 0 {
		report.Fail("the policy needs the farm's record of the build: give %s", strings.Join(give, ", and "))
	}
}

// missingOptions returns the options that the user must add, if policy rules failed because the summary, the transcript or a
// trusted genesis is missing.
func (r *Request) missingOptions(report *Report, files *Files) (give []string) {
	broken := func(rules ...string) bool {
		return slices.ContainsFunc(report.Violations, func(v policy.Violation) bool { return slices.Contains(rules, v.Rule) })
	}
	logged := broken("transcript", "log_quorum", "witnesses")
	summed := logged || broken("min_validators", "verdicts", "clusters", "domain_kind", "expected")
	switch {
	case !(summed && !report.evidence.Summarised || logged && len(files.Transcript) == 0):
	case r.Alone:
		give = append(give, "BUNDLE without --alone, in the directory with the other files that gavel submit saved")
	default:
		give = append(give, "--with DIR, the directory in which gavel submit saved the build's "+FileSummary+", "+FileTranscript+" and the rest")
	}
	if logged && r.Cluster == "" && r.Genesis == "" {
		give = append(give, "--cluster ID or --genesis FILE from a source that you trust")
	}
	return give
}
