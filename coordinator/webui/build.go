package webui

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/kballard/go-shellquote"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/service"
	"gavel/internal/display"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/buildlog"
	"gavel/raftfsm/build"
)

// buildPage is the data of a build's page. It holds only what the current user may see.
type buildPage struct {
	shownBuild
	Info   *gavelv1.InfoResponse
	Own    bool              // the reader has submitted it
	Team   service.LogAccess // of a reader who has not
	Logged bool              // the transparency log has it

	facts *display.Facts
	Row   int                     // the action of a shift that the page is about, or -1
	Rows  listPart[shiftRow]      // of a whole shift
	Run   *run                    // the invocation whose link the reader has followed, or nil
	Note  *gavelv1.InvocationNote // what that invocation says about the action, or nil
	Rerun *rerunReasons           // nil if it did not run again

	Action               *action.Action // nil if the reader cannot read it; so are Log and Outputs
	Command, Environment string
	Log                  *excerpt
	NoLog                string // why Log is nil
	LogLacks             string // says that Log is lost or cut off
	Outputs              *listing
	manifest             *build.Manifest

	// These are set only if the results differ.
	FailingRun string        // says which run has failed, and which tests differ
	LogOf      *buildlog.Run // whose log Log is
	OtherLogs  buildlog.Runs // a run of each other result

	Tries *tries // nil if the request has only this try

	Auction  *bidChart // nil without an auction
	Payments *payments // nil in a private pool

	Attestations []*gavelv1.Attestation
	Commands     []proofCommand
}

// Reads reports whether the current user may see the build's log.
func (p *buildPage) Reads() bool { return p.Own || p.Team.Shared }

// getBuild returns the build that the request's path names, as the current user may see it.
func (w *Window) getBuild(v *visit) (*gavelv1.Build, error) {
	id, err := w.buildID(v)
	if err != nil {
		return nil, err
	}
	return w.Farm.GetBuild(v.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
}

func (v *visit) owns(b *gavelv1.Build) bool { return bytes.Equal(b.Requester, v.Reader.Account[:]) }

func (w *Window) oneBuild(v *visit) (*view, error) {
	b, err := w.getBuild(v)
	if err != nil {
		return nil, err
	}
	p := &buildPage{shownBuild: shownBuild{Build: b}, Own: v.owns(b), Team: w.accessTo(v, b)}
	if p.Info, err = w.Farm.Info(v.Context(), &gavelv1.InfoRequest{}); err != nil {
		return nil, err
	}
	if p.facts, err = display.ReadOverview(v.Context(), w.blobsFor(v, b), b); err != nil {
		return nil, err
	}
	for _, fill := range []func(*visit, *buildPage) error{w.fillOverview, w.fillNote, w.fillWhy, w.fillWaiting, w.fillAction, w.fillFailingRun, w.fillLog, w.fillRowOutput, w.fillOutputs, w.fillMarket, w.fillTries, w.fillProof} {
		if err := fill(v, p); err != nil && !errors.Is(err, cas.ErrNotFound) { // the store hides what the reader may not read
			return nil, err
		}
	}
	return &view{Template: "build", Title: p.Title(), Tab: "Builds", Live: !p.Logged || p.Tries != nil && p.Tries.Last().State != build.Settled.String(), Data: p}, nil
}

// fillMarket adds the charts of the bids and the payments to a build's page.
func (w *Window) fillMarket(v *visit, p *buildPage) error {
	if p.House {
		return nil
	}
	p.Payments = paymentsOf(p.Build)
	if p.Bids == 0 && p.Auctioneer == "" {
		return nil
	}
	record, err := w.Farm.Find(v.Context(), build.ID(p.Id))
	if err != nil {
		return err
	}
	p.Auction = chartOfBids(p.Build, record)
	return nil
}

// ErrorBelow reports whether the page shows a failed build's error in its log or its list of actions, instead of in the
// first card.
func (p *buildPage) ErrorBelow() bool {
	return p.Overview.Outcome == display.Failed && (p.Rows.Count > 0 || p.Log != nil && p.Log.Cause() == nil)
}

// Commitments returns what each worker committed to and revealed.
func (p *buildPage) Commitments() display.Commitments { return display.CommitmentsOf(p.Build) }

// Settled reports whether all payments are made.
func (p *buildPage) Settled() bool { return p.State == build.Settled.String() }

func (w *Window) fillWaiting(v *visit, p *buildPage) error {
	return w.explainWaiting(v, &p.shownBuild)
}

func (w *Window) actionOf(v *visit, b *gavelv1.Build) (*action.Action, error) {
	return w.Farm.Blobs.Action(v.Context(), v.Reader.Account, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
}

func (w *Window) fillAction(_ *visit, p *buildPage) error {
	if p.Action == nil {
		return nil
	}
	a := display.Shown(p.Action)
	var env []string
	for _, e := range a.Env {
		env = append(env, e.Name+"="+shellquote.Join(e.Value))
	}
	p.Command, p.Environment = shorten(shellquote.Join(a.Argv...)), shorten(strings.Join(env, "\n"))
	return nil
}

func shorten(text string) string {
	if len(text) > maxCommandBytes {
		text = fmt.Sprintf("%s … and %d more bytes", text[:maxCommandBytes], len(text)-maxCommandBytes)
	}
	return visible(text)
}

func (w *Window) fillOutputs(v *visit, p *buildPage) (err error) {
	if v.Reader.Name == "" || !p.Delivered || assurancepb.Contradicted(p.Build) != nil {
		return nil
	}
	if p.manifest, err = w.manifestOf(v, p.Build); err == nil && p.Row >= 0 {
		dir := action.RowOutputs(p.Row)
		p.Outputs = newListing(p.Id, "outputs", dir, entriesBelow(p.manifest, dir), 0)
	} else if err == nil {
		p.Outputs = newListing(p.Id, "outputs", "", outputEntries(p.manifest), 0)
	}
	return err
}
