package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/remote"
	"gavel/coordinator/members"
	"gavel/internal/base/retry"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// expireLogsEvery is how often a node looks for expired build logs.
const expireLogsEvery = time.Hour

// storeService implements gavelv1.StoreServer.
type storeService struct {
	gavelv1.UnimplementedStoreServer
	node *node
}

// Status implements gavelv1.StoreServer.
func (s storeService) Status(ctx context.Context, in *gavelv1.StoreStatusRequest) (*gavelv1.StoreReports, error) {
	return s.collectReports(ctx, func(r *gavelv1.StoreReport) error { return s.node.reportStore(ctx, r) },
		func(peer gavelv1.StoreClient) (*gavelv1.StoreReports, error) { return peer.Status(ctx, in) })
}

// Collect implements gavelv1.StoreServer.
func (s storeService) Collect(ctx context.Context, in *gavelv1.StoreCollectRequest) (*gavelv1.StoreReports, error) {
	if in.Claim {
		if err := s.claim(ctx); err != nil {
			return nil, err
		}
	}
	return s.collectReports(ctx, func(r *gavelv1.StoreReport) error {
		return errors.Join(s.node.collect(ctx, in.All, r), s.node.reportStore(ctx, r))
	}, func(peer gavelv1.StoreClient) (*gavelv1.StoreReports, error) {
		return peer.Collect(ctx, &gavelv1.StoreCollectRequest{All: in.All})
	})
}

// claim makes the farm the sole owner of its bucket's prefix.
func (s storeService) claim(ctx context.Context) error {
	if err := s.requireAdmin(ctx); err != nil {
		return err
	}
	bucket := s.node.stores.bucket
	if bucket == nil {
		return status.Error(codes.FailedPrecondition, "the farm keeps its blobs in no S3 bucket, so there is nothing to claim: leave out --claim")
	}
	if err := bucket.Owner.Claim(ctx); err != nil {
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	s.node.log.Info("the admin has claimed the bucket's prefix for this farm alone", "store", bucket.Place)
	return nil
}

func (s storeService) requireAdmin(ctx context.Context) error {
	caller, err := s.node.service.Caller(ctx)
	if err != nil {
		return err
	}
	var admin bool
	s.node.fsm.Read(func(st *raftfsm.State) { admin = caller == build.AccountID(st.Genesis().AdminKey) })
	if !admin {
		return status.Error(codes.PermissionDenied, "only the admin may inspect or clean up the stores: give the admin's key with --key")
	}
	return nil
}

// collectReports runs `here` to produce this node's store report. If the caller is the admin, it
// also runs `there` for each other coordinator and adds their reports.
func (s storeService) collectReports(ctx context.Context, here func(*gavelv1.StoreReport) error, there func(gavelv1.StoreClient) (*gavelv1.StoreReports, error)) (*gavelv1.StoreReports, error) {
	n := s.node
	var peers []members.Peer
	if _, err := n.service.Coordinator(ctx); err != nil { // checked first, because Caller refuses a coordinator's token
		if err := s.requireAdmin(ctx); err != nil {
			return nil, err
		}
		peers = n.links.Set.Others()
	}
	reports := make([]*gavelv1.StoreReport, len(peers))
	var asking sync.WaitGroup
	for i, p := range peers {
		asking.Go(func() {
			if answer, err := there(gavelv1.NewStoreClient(p.Conn)); len(answer.GetStores()) == 1 {
				reports[i] = answer.Stores[0]
			} else {
				reports[i] = &gavelv1.StoreReport{Name: p.Name, Error: "it does not answer: " + status.Convert(err).Message()}
			}
		})
	}
	own := &gavelv1.StoreReport{Name: n.config.Name}
	if err := here(own); err != nil {
		own.Error = err.Error()
	}
	asking.Wait()
	reports = append(reports, own)
	slices.SortFunc(reports, func(a, b *gavelv1.StoreReport) int { return cmp.Compare(a.Name, b.Name) })
	return &gavelv1.StoreReports{Stores: reports}, nil
}

// reportStore measures this node's store.
func (n *node) reportStore(ctx context.Context, r *gavelv1.StoreReport) error {
	s := n.stores
	_ = n.currentRetention(ctx) // the report has what is in force here, also without a leader
	r.Retention = s.retained().Texts()
	census, err := s.evictor.Census(ctx)
	if err != nil {
		return err
	}
	c := s.budget.Config()
	r.BudgetBytes = c.Bytes
	if !remote.Is(n.config.Store) {
		r.LeaseMillis = c.Lease().Milliseconds()
	}
	r.UsedBytes, r.FreeBytes, r.ReserveBytes = census.Used, census.Free, n.config.reserved()
	r.EvidenceBytes, r.RunningBytes, r.LeasedBytes, r.EvictableBytes = census.Evidence.Bytes, census.Builds.Bytes, census.Leased.Bytes, census.Evictable.Bytes
	if s.bucket != nil {
		owner, err := s.bucket.Owner.Check(ctx)
		if err != nil { // the local store's figures are needed most while the bucket is down
			r.Warning = err.Error()
			return nil
		}
		r.Ownership, r.Warning = string(owner.Ownership), s.ownerWarning()
	}
	return nil
}

// collect frees space in this node's store. It evicts blobs before it runs the sweeper, because eviction
// works even on a full disk and without a leader, and the sweeper does not.
func (n *node) collect(ctx context.Context, all bool, r *gavelv1.StoreReport) error {
	s := n.stores
	_ = n.currentRetention(ctx) // the sweep reports a failure
	evicted, err := s.evictor.Collect(ctx, all)
	logs, unexpired := s.removeOldLogs(ctx)
	r.RemovedBlobs, r.RemovedBytes, r.RemovedLogs = evicted.Blobs, evicted.Bytes, evicted.Logs+int64(logs)
	s.rowsSwept.Store(0) // the operator asks, so all records are read
	if s.bucket != nil {
		s.bucket.ListNext()
	}
	blobs, bytes, unswept := s.sweep(ctx)
	r.RemovedBlobs, r.RemovedBytes = r.RemovedBlobs+int64(blobs), r.RemovedBytes+bytes
	return errors.Join(err, unexpired, unswept, n.evidence.Tidy(ctx))
}

// removeOldLogs removes the logs of builds that the farm no longer retains.
func (s *stores) removeOldLogs(ctx context.Context) (logs int, err error) {
	retain := s.retained().Logs
	if retain == 0 {
		return 0, nil
	}
	return s.logs.RemoveBefore(ctx, s.expiryCutoff(retain))
}

// expireLogs removes old build logs until ctx ends.
func (n *node) expireLogs(ctx context.Context) {
	for retry.Pause(ctx, expireLogsEvery) {
		if _, err := n.stores.removeOldLogs(ctx); err != nil && ctx.Err() == nil {
			n.log.Warn("old logs of builds stay for now", "why", err)
		}
	}
}
