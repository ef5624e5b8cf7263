package logpublisher

import (
	"context"
	"errors"
	"fmt"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// LoggedBuild is a build in the log.
type LoggedBuild struct {
	Item  uint64 // its number
	Build ID
	Place Place
}

// Place says where a build's leaves are in the transparency log. The leaves are consecutive, and First is the number of
// the first one. Each worker's attempt in Attempts has one leaf, for that worker's signed statement. The leaf for the
// cluster's signed summary of the build comes last.
type Place struct {
	First      uint64
	Attempts   []uint32
	Summary    bool // whether there is a summary, because the build delivered a result
	Transcript ID
}

// Code is the canonical encoding.
func (p *Place) Code(c *wire.Coder) {
	c.U64(&p.First)
	wire.List(c, &p.Attempts, build.MaxAttempts, (*wire.Coder).U32)
	c.Bool(&p.Summary)
	c.Bytes32(&p.Transcript)
}

// derived holds everything that one item, such as a settled build, adds to the transparency log: its leaves, and the
// files that are published beside them.
type derived struct {
	leaves [][]byte
	files  []tlog.File
	build  ID     // set if the item is about a build
	place  *Place // First is yet to be set
	brief  bool   // the build has delivered, and is a shift or was so quick that many more may follow
	// clusterKey is the cluster's new key, if this item of the transparency log replaces the key. Otherwise it is empty.
	clusterKey []byte
}

// keyAfter returns the cluster's key as it is after this item of the transparency log. That is the new key if the item
// changes the key, and otherwise the argument.
func (d *derived) keyAfter(key []byte) []byte {
	if len(d.clusterKey) > 0 {
		return d.clusterKey
	}
	return key
}

// derive returns the leaves of an item and the files that belong to them. After an error
// the caller may try again, because missing blobs may still arrive.
func (p *Publisher) derive(ctx context.Context, item *raftfsm.Item, clusterKey []byte) (*derived, error) {
	switch {
	case item.Epoch != nil:
		leaf, err := logleaves.EpochLeaf(item.Epoch)
		return &derived{leaves: [][]byte{leaf}}, err
	case item.Certified != nil:
		return p.deriveCertified(ctx, item.Certified, clusterKey)
	case item.Key != nil:
		leaf, err := logleaves.KeyLeaf(item.Key)
		d := &derived{leaves: [][]byte{leaf}}
		if item.Key.Role == raftfsm.RoleCluster {
			d.clusterKey = item.Key.NewKey
		}
		return d, err
	case item.Withdrawal != nil:
		leaf, err := logleaves.WithdrawalLeaf(item.Withdrawal)
		return &derived{leaves: [][]byte{leaf}}, err
	case item.Roster != nil:
		leaf, err := logleaves.RosterLeaf(item.Roster)
		return &derived{leaves: [][]byte{leaf}}, err
	case item.Handover != nil:
		leaf, err := logleaves.HandoverLeaf(item.Handover)
		return &derived{leaves: [][]byte{leaf}}, err
	}
	return nil, errors.New("deriving leaves: an item has an unknown kind")
}

func (p *Publisher) deriveCertified(ctx context.Context, item *raftfsm.CertifiedItem, clusterKey []byte) (*derived, error) {
	raw, err := p.transcriptBytes(ctx, item.Transcript)
	if err != nil {
		return nil, err
	}
	t, err := build.ReadTranscript(raw, item.Transcript)
	if err != nil {
		return nil, err
	}
	out := &derived{build: item.Build, place: &Place{Transcript: item.Transcript}}
	out.files = []tlog.File{{Path: logleaves.TranscriptPath(item.Transcript), Content: raw}}
	content, size, delivered := logleaves.DeliveredManifest(&t.Build)
	if !delivered {
		return out, out.undelivered(item, t)
	}
	m, err := p.config.Blobs.Manifest(ctx, t.Build.Requester, cas.OfSum(content, int64(size)))
	if err != nil {
		return nil, unreadableBlobError(t, "the manifest of the result", err)
	}
	a, err := p.config.Blobs.Action(ctx, t.Build.Requester, cas.OfSum(t.Build.Terms.ActionDigest, int64(t.Build.Terms.ActionBytes)))
	if err != nil {
		return nil, unreadableBlobError(t, "the action or the command", err)
	}
	signer, err := p.clusterSigner(clusterKey)
	if err != nil {
		return nil, err
	}
	c, err := logleaves.NewCertified(item, t, m)
	if err != nil {
		return nil, err
	}
	if o := attest.EndsToRead(m); o != nil && a.Rows() > 0 && t.Build.Rules.Has(build.RuleFailedRowsLeftOut) {
		ends, err := p.readEnds(ctx, t.Build.Requester, cas.OfSum(o.Digest, int64(o.Size)))
		if err != nil {
			return nil, unreadableBlobError(t, "the list of how the rows ended", err)
		}
		c.Ends = attest.Ends(ends)
	}
	stated := func(attempt int, signed func([]byte) bool) ([]byte, error) {
		return statementOf(t, attempt, a, m, signed)
	}
	leaves, err := c.Leaves(stated, func(statement []byte) ([]byte, error) { return attest.Sign(statement, signer) }, clusterKey)
	if errors.Is(err, attest.ErrSummary) {
		// A name in the summary cannot be written as JSON, so the log has only the
		// transcript.
		return out, out.undelivered(item, t)
	}
	if err != nil {
		return nil, err
	}
	out.leaves, out.brief = leaves.All(), a.Rows() > 0 || t.Build.SettledAt-t.Build.SubmittedAt < briefMillis
	out.place.Summary = true
	for i := range leaves.Provenances {
		out.place.Attempts = append(out.place.Attempts, uint32(leaves.Provenances[i].Attempt))
	}
	out.files = append(out.files,
		tlog.File{Path: logleaves.ManifestPath(content), Content: m.Bytes()},
		tlog.File{Path: logleaves.SummaryPath(item.Build), Content: leaves.Envelope})
	return out, nil
}

// readEnds reads a shift's exit status file. If Config.Blobs cannot read such files, the error wraps cas.ErrNotFound,
// so that the leaves are copied from a peer.
func (p *Publisher) readEnds(ctx context.Context, requester ID, d cas.Digest) ([]byte, error) {
	r, ok := p.config.Blobs.(endsReader)
	if !ok {
		return nil, fmt.Errorf("%w: this node's Config.Blobs, a %T, cannot read outputs. It must implement the Ends method of service.Blobs", cas.ErrNotFound, p.config.Blobs)
	}
	return r.Ends(ctx, requester, d)
}

func (d *derived) undelivered(item *raftfsm.CertifiedItem, t *build.Transcript) error {
	leaf, err := logleaves.BuildLeaf(item, t.Build.Verdict)
	d.leaves = [][]byte{leaf}
	return err
}

// statementOf returns the statement that the author of an attempt signed, derived from the
// transcript. If several forms are accepted, it returns the one for which `signed` is true.
// The error wraps attest.ErrProvenance if there can be no statement.
func statementOf(t *build.Transcript, attempt int, a *action.Action, m *build.Manifest, signed func([]byte) bool) ([]byte, error) {
	of := &t.Build.Attempts[attempt]
	party, ok := t.Party(of.Worker)
	if !ok {
		return nil, fmt.Errorf("%w: worker %x is not a party of the build", attest.ErrProvenance, of.Worker)
	}
	worker := build.Worker{ID: of.Worker, Name: party.Name, Operator: party.Operator}
	by := action.AuthorOf(t.Cluster, t.Build.ID, of, worker, t.Simulated)
	var statement []byte
	var err error
	for _, by.Form = range attest.FormUnder(t.Build.Rules).Accepted() {
		statement, err = a.Provenance(by, m).Statement()
		if err != nil || signed(statement) {
			break
		}
	}
	return statement, err
}
