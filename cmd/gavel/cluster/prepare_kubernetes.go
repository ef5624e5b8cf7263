//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/kube"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
	"gavel/verify/keys"
)

const (
	// podPause is the interval at which a pod without a farm looks again.
	podPause = time.Second
	// ownInvitationLife is enough for the join that follows at once, also with clocks that differ.
	ownInvitationLife = time.Hour
	// ownInvitationReuse is how long a pod tries to join with one invitation.
	ownInvitationReuse = time.Minute
	// apiTimeout is how long a coordinator that has its farm waits for Kubernetes' API before it starts without.
	apiTimeout = 30 * time.Second
)

// pod prepares a coordinator of the Helm chart. It founds a farm only on evidence: every other pod must say that its
// volume is empty. Silence is no evidence, because all members of a farm may be down. Nor does it found a farm beside
// the keys of a lost one.
type pod struct {
	*preparer
	release *kube.Release
	term    *cli.Terminal
	// founded is true while only this volume has the keys of the farm that this process has founded.
	founded bool
}

func (p *pod) run(ctx context.Context) error {
	var said string
	var deadline time.Time
	for {
		if deadline.IsZero() && p.hasFarm() {
			deadline = time.Now().Add(apiTimeout)
		}
		done, err := p.step(ctx)
		if done {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if refused, ok := errors.AsType[foundingError](err); ok {
			return refused.error
		}
		if !deadline.IsZero() && !p.founded && time.Now().After(deadline) {
			p.term.Say("warning: %s starts although Kubernetes' API fails: %v", p.Name, err)
			return nil
		}
		if err != nil && err.Error() != said {
			said = err.Error()
			p.term.Say("waiting: %s", said)
		}
		if !retry.Pause(ctx, podPause) {
			return ctx.Err()
		}
	}
}

// foundingError is a failure to found a farm, such as a mistyped --store. Waiting does not mend it.
type foundingError struct{ error }

// hasFarm reports whether the coordinator's directory is complete. gavel restore may complete it at any time.
func (p *pod) hasFarm() bool {
	_, err := os.Stat(p.ConfigFile())
	return !errors.Is(err, fs.ErrNotExist)
}

// step does what is possible now. Unless the coordinator can start, an error says what it waits for.
func (p *pod) step(ctx context.Context) (done bool, err error) {
	hasKeys, err := p.release.HasKeys(ctx) // first, because a founder writes the keys after it has taken back that it is empty
	if err != nil {
		return false, err
	}
	pods, err := p.release.Coordinators(ctx)
	if err != nil {
		return false, err
	}
	i := slices.IndexFunc(pods, func(c kube.Coordinator) bool { return c.Name == p.Name })
	if i < 0 {
		return false, fmt.Errorf("%s is not among the %d replicas of its StatefulSet", p.Name, len(pods))
	}
	self, others := pods[i], slices.Delete(slices.Clone(pods), i, i+1)
	if !self.Outdated {
		p.replaceStuck(ctx, others)
	}
	if p.hasFarm() {
		err := errors.Join(p.sayEmpty(ctx, &self, false), p.release.SaveKeys(ctx, p.Dir))
		return err == nil, err
	}
	if err := p.sayEmpty(ctx, &self, true); err != nil {
		return false, err
	}
	admin, silence := p.connect(ctx, pods)
	if silence == nil {
		defer admin.Close()
		return false, p.joinAsAdmin(ctx, admin, &self)
	}
	if holder := slices.IndexFunc(others, func(c kube.Coordinator) bool { return !c.Empty }); holder >= 0 {
		return false, fmt.Errorf("%s may have a farm, and %s cannot join it: %w", others[holder].Name, p.Name, silence)
	}
	// A StatefulSet that was scaled down keeps its claims, and they may have the farm.
	claim, err := p.release.ClaimFrom(ctx, len(pods))
	if err != nil {
		return false, err
	}
	if claim != "" {
		return false, fmt.Errorf("the claim %s may have a farm. Raise coordinators.replicas so that it gets a pod, or delete it", claim)
	}
	if hasKeys {
		return false, p.release.Lost(p.Advertise)
	}
	if p.Name != p.founder {
		return false, errors.New("no coordinator has a farm yet. The first one founds it, or gets it from gavel restore")
	}
	return false, p.found(ctx)
}

func (p *pod) sayEmpty(ctx context.Context, self *kube.Coordinator, empty bool) error {
	if self.Empty == empty {
		return nil
	}
	if err := p.release.SayEmpty(ctx, p.Name, empty); err != nil {
		return err
	}
	self.Empty = empty
	return nil
}

// replaceStuck deletes the outdated pods in which no coordinator runs. A StatefulSet updates the next pod only when
// this one is ready, and this one may need the others for that. So a corrected value would never reach them.
func (p *pod) replaceStuck(ctx context.Context, others []kube.Coordinator) {
	for _, c := range others {
		if !c.Outdated || c.Runs {
			continue
		}
		if err := p.release.Delete(ctx, c); err != nil {
			p.term.Say("warning: %s has outdated values and does not run, but it was not replaced: %v", c.Name, err)
		} else {
			p.term.Say("%s had outdated values and did not run, so it is replaced", c.Name)
		}
	}
}

// connect connects to the other coordinators as the admin.
func (p *pod) connect(ctx context.Context, pods []kube.Coordinator) (*client.Farm, error) {
	_, port, err := net.SplitHostPort(p.Listen)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, c := range pods {
		addresses = append(addresses, net.JoinHostPort(c.Name+strings.TrimPrefix(p.Advertise, p.Name), port))
	}
	at, key, err := p.release.Admin(ctx, addresses)
	if err != nil {
		return nil, err
	}
	admin, err := client.ConnectAt(ctx, at, key)
	if err != nil && cli.StatusOf(err) == client.ExitNoFarm {
		return nil, errors.New("no coordinator answers") // the error names another address each time
	}
	return admin, err
}

// joinAsAdmin invites this coordinator, and joins. The admin decides whether the former member of this name is lost.
func (p *pod) joinAsAdmin(ctx context.Context, admin *client.Farm, self *kube.Coordinator) error {
	view, err := fetchView(ctx, admin)
	if err != nil {
		return err
	}
	if answering, voters := countVoters(view.nodes); 2*answering <= voters { // neither a join nor a removal can succeed
		return p.release.ExplainSilence(ctx, p.Advertise)
	}
	if slices.ContainsFunc(view.nodes, func(n *gavelv1.NodeStatus) bool { return p.isFormerSelf(ctx, n) }) {
		return fmt.Errorf("the farm has a coordinator %[1]s, but this volume is empty. If the former volume is lost, type: "+
			"kubectl --namespace %[2]s exec deploy/%[3]s-admin -- gavel cluster remove %[1]s", p.Name, p.release.Namespace, p.release.Name)
	}
	if err := p.invite(ctx, admin); err != nil {
		return refusal.Plain(err)
	}
	if err := p.sayEmpty(ctx, self, false); err != nil {
		return err
	}
	return p.join(ctx, p.term)
}

// invite gives this coordinator an invitation. The farm records each one, so a join that fails again and again gets a new
// one only after ownInvitationReuse.
func (p *pod) invite(ctx context.Context, admin *client.Farm) (err error) {
	if p.invited != nil && p.invited.Cluster == admin.Cluster() && time.Until(time.UnixMilli(p.invited.ExpiresWallMillis)) > ownInvitationLife-ownInvitationReuse {
		return nil
	}
	p.invited, err = admin.Invite(ctx, &client.Invite{Role: escrow.Coordinator, Life: ownInvitationLife})
	return err
}

// isFormerSelf reports whether a coordinator has this one's name and another key. With the same key, it is an
// interrupted join.
func (p *pod) isFormerSelf(ctx context.Context, n *gavelv1.NodeStatus) bool {
	if n.Name != p.Name || stands(n, raftfsm.StandingRemoving) || stands(n, raftfsm.StandingLeaving) {
		return false
	}
	own, err := keys.Load(ctx, p.Dir.Key(newfarm.MachineNode))
	return err != nil || !slices.Equal(own.ID[:], n.Id)
}

func (p *pod) found(ctx context.Context) error {
	id, err := p.Found(ctx, p.private)
	if err != nil {
		return foundingError{err}
	}
	p.founded = true
	p.term.Say("%s has founded farm %x", p.Name, id)
	return nil
}
