package coordinator

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/farmtasks"
	"gavel/coordinator/members"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Old builds are stored in the coordinators' archives, not in snapshots. So a candidate (a coordinator
// that is joining) copies the archives. Otherwise the farm would lose those builds once all its old
// members are replaced.

// ReadArchive implements gavelv1.MembershipServer.
func (e *membershipServer) ReadArchive(ctx context.Context, in *gavelv1.ReadArchiveRequest) (*gavelv1.ReadArchiveResponse, error) {
	if _, err := e.node.service.Coordinator(ctx); err != nil {
		return nil, err
	}
	records, err := e.node.archive.Records(in.From, archivePageBytes)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "reading the archive: %v", err)
	}
	return &gavelv1.ReadArchiveResponse{Records: records}, nil
}

// archiveCopier returns a function that copies the other members' archives into this node's archive. The
// function asks every member, because each archive may have gaps, and it fails unless a majority of them
// answer. A second call resumes where the first call stopped.
func (n *node) archiveCopier() func(context.Context) error {
	next := make(map[build.ID]uint64)
	return func(ctx context.Context) error {
		var failed []error
		asked := 0
		for _, p := range n.links.Others() {
			if p.Standing != members.Counting {
				continue
			}
			asked++
			var err error
			if next[p.ID], err = copyArchive(ctx, gavelv1.NewMembershipClient(p.Conn), next[p.ID], n.archive); err != nil {
				failed = append(failed, fmt.Errorf("%s: %s", p.Name, status.Convert(err).Message()))
			}
		}
		if 2*len(failed) < asked {
			return nil
		}
		return errors.Join(failed...)
	}
}

// copyArchive copies a peer's builds, starting at the given sequence number. It
// returns the number at which the next call should continue.
func copyArchive(ctx context.Context, peer gavelv1.MembershipClient, from uint64, to *farmtasks.Archive) (uint64, error) {
	for {
		bounded, cancel := context.WithTimeout(ctx, archivePageTimeout)
		page, err := peer.ReadArchive(bounded, &gavelv1.ReadArchiveRequest{From: from})
		cancel()
		if err != nil || len(page.Records) == 0 {
			return from, err
		}
		var builds []*build.Build
		for _, raw := range page.Records {
			b := new(build.Build)
			if err := wire.Decode(raw, b); err != nil {
				return from, err
			}
			builds = append(builds, b)
		}
		next := builds[len(builds)-1].Sequence + 1
		if next <= from {
			return from, errors.New("the peer sent builds that were not requested")
		}
		if err := to.Put(builds); err != nil {
			return from, err
		}
		from = next
	}
}

// scrubArchive reads the whole archive to verify the checksums of its blocks. If a block is damaged, scrubArchive
// copies the builds again from the peers.
func (n *node) scrubArchive(ctx context.Context, pace func(bytes int64) bool) error {
	read := func() error {
		for from := uint64(0); ; {
			records, err := n.archive.Records(from, archivePageBytes)
			if len(records) == 0 || err != nil {
				return err
			}
			var last build.Build
			if err := wire.Decode(records[len(records)-1], &last); err != nil || last.Sequence < from || !pace(int64(len(records)*len(records[0]))) {
				return err
			}
			from = last.Sequence + 1
		}
	}
	damage := read()
	if damage != nil {
		n.noteDamage(damage)
		if err := n.archiveCopier()(ctx); err != nil || read() != nil {
			return fmt.Errorf("the file %s is damaged, and no peer sent a copy: %w", n.config.archiveFile(), damage)
		}
	}
	return nil
}
