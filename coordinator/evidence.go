package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"gavel/coordinator/logpublisher"
	"gavel/coordinator/workerlosses"
	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// openEvidence opens this node's transparency log and serves the log. Call openEvidence before the
// first entry is applied.
func (n *node) openEvidence(ctx context.Context, g *raftfsm.Genesis, signer *keys.Signer, links *peers, files *stores) error {
	for _, ref := range []string{n.config.ClusterKey, n.config.NextClusterKey} {
		if ref == "" {
			continue
		}
		key, err := keys.Load(ctx, ref)
		if err != nil {
			return fmt.Errorf("loading the cluster key: %w", err)
		}
		n.clusterKeys = append(n.clusterKeys, key)
	}
	witnesses, err := n.config.witnesses()
	if err != nil {
		return err
	}
	config := logpublisher.Config{
		Witnesses: witnesses,
		Genesis:   g, Self: signer.ID, Dir: n.config.Dir, Cluster: n.clusterKeys, Signer: signer, State: n.fsm, Blobs: files.access, Peers: links, Log: n.log,
	}
	if config.Bucket, config.MoveAfter, err = n.openHistoryStore(); err != nil {
		return err
	}
	n.evidence, err = logpublisher.Open(config)
	if errors.Is(err, tlog.ErrDamaged) {
		if err = n.setAsideDamaged(ctx, err, n.config.evidenceFiles()...); err == nil {
			n.evidence, err = logpublisher.Open(config)
		}
	} else if err != nil {
		err = fmt.Errorf("%w (the cluster's key is %s)", err, n.config.ClusterKey)
	}
	if err != nil {
		return err
	}
	n.onStop(n.evidence.Close)
	n.states = monthstate.Open(filepath.Join(n.config.Dir, "states"))
	n.startLoop(func(ctx context.Context) {
		n.states.Run(ctx, func(epoch uint64) bool {
			_, err := n.evidence.ReadFile(logleaves.EpochPath(epoch), logleaves.MaxEpochBytes)
			return err == nil
		}, n.log)
	})
	n.fsm.Observe(func(a raftfsm.Applied) {
		n.clock.Applied()
		n.evidence.Take(a)
		n.states.Observe(&a)
		n.metrics.queueSettled(&a)
		n.in.Applied(n.fsm, a)
	})
	n.standings = workerlosses.Open(filepath.Join(n.config.Dir, "standing.json"), n.log)
	n.fsm.Inspect(n.standings.Observe)
	n.startLoop(func(ctx context.Context) { n.standings.Run(ctx, n.log) })
	return n.serveWeb()
}

// witnesses returns the clients for the configured witnesses.
func (c *Config) witnesses() (out []*tlog.WitnessClient, err error) {
	for _, w := range c.Witnesses {
		raw, err := readBounded(w.Key, maxConfigBytes)
		if err != nil {
			return nil, fmt.Errorf("reading the key of witness %s: %w", w.Name, err)
		}
		public, err := keys.ParsePublic(raw)
		if err != nil {
			return nil, fmt.Errorf("the key of witness %s: %w", w.Name, err)
		}
		pkix, err := keys.PKIX(public)
		if err != nil {
			return nil, fmt.Errorf("the key of witness %s: %w", w.Name, err)
		}
		out = append(out, &tlog.WitnessClient{URL: w.URL, Witness: tlog.Cosigner{Name: w.Name, PKIX: pkix}})
	}
	return out, nil
}

// logURL returns the address at which others reach this node's log.
func (c *Config) logURL() string {
	if c.LogURL == "" && c.LogListen != "" {
		return "http://" + c.LogListen
	}
	return c.LogURL
}
