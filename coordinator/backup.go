package coordinator

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/logpublisher"
	"gavel/coordinator/revokedstreams"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/internal/farmdir"
	"gavel/internal/node/backup"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

const (
	backupPartBytes = 256 << 10        // the size of one message
	backupTimeout   = 30 * time.Second // how long a backup waits for this node to catch up
)

// Backup implements gavelv1.MembershipServer.
func (e *membershipServer) Backup(_ *gavelv1.BackupRequest, out grpc.ServerStreamingServer[gavelv1.BackupPart]) error {
	n, ctx := e.node, out.Context()
	// Accept only a token that is addressed to this node, not a farm-wide token. Every coordinator sees the
	// admin's farm-wide tokens, and could reuse one of them to fetch this node's keys.
	key, err := api.Authenticate(ctx, n.cluster, api.AudienceNode(e.self), time.Now())
	if err != nil {
		return err
	}
	caller, err := revokedstreams.RequireKey(ctx, key, n.service.AccountOf)
	if err != nil {
		return err
	}
	var admin, allowed, restorable bool
	n.fsm.Read(func(s *raftfsm.State) {
		admin = caller == build.AccountID(s.Genesis().AdminKey)
		allowed = admin || s.ShareIndex(caller) != 0
		restorable = s.Rules().Has(build.RuleRecovery) && s.Ready()
	})
	switch {
	case !allowed:
		return status.Error(codes.PermissionDenied, "only the admin and the coordinators may take a backup: pass the admin's key or a coordinator's key with --key")
	case !restorable:
		return status.Errorf(codes.FailedPrecondition, "a backup needs rules version %d or later, and a farm that has generated its group key: run gavel cluster rules newest first, or copy the stopped farm's directories", build.RuleRecovery.Since())
	case !e.backingUp.TryLock():
		return status.Errorf(codes.ResourceExhausted, "%s is writing another backup: try again after that backup ends", n.config.Name)
	}
	defer e.backingUp.Unlock()
	n.log.Info("writes a backup, which has the cluster's key", "for", shortid.Of(caller))
	parts := bufio.NewWriterSize(partSender{out}, backupPartBytes)
	if err := cmp.Or(n.writeBackup(ctx, parts, admin || caller == e.self), parts.Flush()); err != nil {
		return status.Errorf(codes.Internal, "%s cannot write the backup: %v", n.config.Name, err)
	}
	return nil
}

type partSender struct {
	out grpc.ServerStreamingServer[gavelv1.BackupPart]
}

func (s partSender) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, backupPartBytes) {
		if err := s.out.Send(&gavelv1.BackupPart{Data: slices.Clone(part)}); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// backupWriter writes one backup.
type backupWriter struct {
	*node
	*backup.Writer
	head    backup.Head
	local   bool   // include the keys of this machine's programs; other coordinators must not get them
	scratch string // temporary file for a database copy; streaming the live database to a slow client would stop it from growing
}

// writeBackup writes a backup of the farm as it was at one Raft entry. The farm keeps running, so the
// order of the steps matters. Files that refer to builds are copied before the farm state, so they mention
// no build that the copied state lacks. The store is copied after the state, so it has every file that
// those builds need.
func (n *node) writeBackup(ctx context.Context, to io.Writer, local bool) (err error) {
	w := &backupWriter{node: n, local: local, scratch: filepath.Join(n.config.Dir, ".backup"), head: backup.Head{Cluster: fmt.Sprintf("%x", n.cluster), Coordinator: n.config.Name}}
	defer os.Remove(w.scratch)
	if err := os.RemoveAll(w.engines()); err != nil { // a crash may have left this directory behind
		return err
	}
	defer os.RemoveAll(w.engines())
	if w.Writer, err = backup.NewWriter(to); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{w.awaitCaughtUp, w.addSettings, w.addRecords, w.addState, w.addStore} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return w.End(&w.head)
}

// awaitCaughtUp waits until this node has all data that the farm has acknowledged.
func (w *backupWriter) awaitCaughtUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	_, _, err := w.members.raft.Load().Propose(ctx, nil)
	if err != nil {
		return err
	}
	for err = w.evidence.CaughtUp(); err != nil && retry.Pause(ctx, barrierPause); {
		err = w.evidence.CaughtUp()
	}
	return err
}

// addSettings adds the genesis, the configuration, the cluster keys and, if w.local is set, the keys of
// this machine's programs. The node's own signing key and encryption key are left out.
func (w *backupWriter) addSettings(context.Context) error {
	c := new(w.config)
	if !w.local {
		c.LocalKey, c.LocalLogKey = "", ""
	}
	var genesis []byte
	w.fsm.Read(func(s *raftfsm.State) { genesis = wire.Encode(s.Genesis()) })
	config, err := json.MarshalIndent(c, "", "  ")
	if err = errors.Join(err, w.Put(backup.Genesis, genesis), w.Put(backup.Config, config)); err != nil {
		return err
	}
	for _, k := range [][2]string{
		{farmdir.KeyCluster, c.ClusterKey}, {farmdir.KeyClusterNext, c.NextClusterKey}, {farmdir.KeyLocal, c.LocalKey}, {farmdir.KeyLocalLog, c.LocalLogKey},
	} {
		if k[1] == "" || strings.Contains(k[1], "://") {
			continue
		}
		if _, err := w.Copy(backup.Keys+k[0], k[1]); err != nil {
			return err
		}
		if _, err := w.Copy(backup.Keys+k[0]+keys.PublicSuffix, k[1]+keys.PublicSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// addRecords adds the files that refer to builds.
func (w *backupWriter) addRecords(ctx context.Context) error {
	for name, copyTo := range map[string]func(string) error{"archive.db": w.archive.CopyTo, "answers.db": w.answers.Book.CopyTo} {
		if err := copyTo(w.scratch); err != nil {
			return fmt.Errorf("copying %s: %w", name, err)
		}
		if _, err := w.Copy(backup.Node+name, w.scratch); err != nil {
			return err
		}
	}
	return w.saveActions(ctx)
}

// addState adds the farm state and the transparency log, both as of the same entry.
func (w *backupWriter) addState(context.Context) (err error) {
	var frozen *logpublisher.Frozen
	entry, hash, state := w.fsm.SnapshotWith(func(s *raftfsm.State) {
		w.head.Taken, w.head.Builds = time.Now().UTC().Truncate(time.Second), s.Submitted()
		frozen, err = w.evidence.Freeze(s)
	})
	if err != nil {
		return err
	}
	w.head.Entry, w.head.State = entry, fmt.Sprintf("%x", hash)
	if err := frozen.Save(w.Writer, &w.head, w.scratch); err != nil {
		return err
	}
	return w.Put(backup.State, state)
}
