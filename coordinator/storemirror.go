package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/health"
	"gavel/cas/remote"
	"gavel/coordinator/mirror"
	"gavel/coordinator/storage"
	"gavel/internal/base/dataformat"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskbudget"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// tidyImagesEvery is how often a node removes the layers that no image refers to.
const tidyImagesEvery = time.Hour

// openMirror wraps this machine's stores so that they are mirrored across all coordinators.
func (n *node) openMirror(s *stores) error {
	c := mirror.Config{
		Members: n.links.Set, Disk: health.New(s.dir+" of "+n.config.Name, n.log), Place: "a mirrored directory", Log: n.log,
	}
	n.startLoop(func(ctx context.Context) { c.Disk.Run(ctx, s.here.blobs) })
	if remote.Is(n.config.Store) {
		if err := n.openRemote(s, &c); err != nil {
			return err
		}
	}
	m := mirror.New(c)
	m.Retain = s.mirroredRetained
	n.limitCopies(s, m)
	n.onStop(m.Close)
	blobs := func(name string, here *disk.Store, live func() (map[string]bool, error)) *mirror.Blobs {
		b := m.Blobs(name, here, 0, live)
		if n.config.sharedDir() != "" {
			b.Beside(func(peer string) string { return dataformat.Files(n.config.storeOf(peer), name) })
		}
		return b
	}
	// The mirror compares each kind of data with the peers in the order in which the kinds are added here.
	// Data that the transparency log and running builds need comes first.
	s.accounts = m.Grants(s.here.accounts)
	s.served.Kept = blobs("kept", s.here.kept, nil)
	s.registry.Collected = func(ctx context.Context, freed func(hash string, used time.Time) bool) error {
		_, _, err := s.here.imageBlobs.Collect(ctx, func(hash string, info fs.FileInfo) bool { return freed(hash, info.ModTime()) }, false)
		return err
	}
	if err := s.registry.Mirror(context.Background(), m); err != nil {
		return err
	}
	// Images are never kept in a storage service. Every requester may read images, and on a CAS server that
	// does not isolate its instances, that right could extend to other blobs.
	s.imageBlobs = blobs("layers", s.here.imageBlobs, s.registry.Needed)
	if c.Service == nil {
		all := blobs("blobs", s.here.blobs, nil)
		all.CarryGrants(func() (ruled bool) {
			n.fsm.Read(func(st *raftfsm.State) { ruled = st.Rules().Has(build.RuleGrantsWithBlobs) })
			return ruled
		})
		n.startLoop(all.ShareUses(s.recordUseInterval))
		s.served.Store, s.swept = all, s.evictor
	}
	if s.bucket != nil {
		m.Add(storage.MirroredName, s.bucket.Mirrored(), 0)
	}
	s.names = m.Names(s.names, 0)
	s.logs.Room = s.budget
	s.logs.Mirror(m)
	s.mirror = m
	return nil
}

// openRemote sets up a storage service as the store for blobs. The service need
// not be running yet.
func (n *node) openRemote(s *stores, c *mirror.Config) error {
	at, err := remote.Parse(n.config.Store)
	if err != nil {
		return err
	}
	// c.Place identifies the store to the other coordinators. It omits the service's address, because machines
	// may reach the same service by different addresses.
	var service remote.Service
	switch {
	case at.Scheme != "s3":
		c.Place = fmt.Sprintf("instance %q of a CAS", at.Path)
		service, err = remote.OpenREAPI(at)
	case n.in.OpenBucket == nil:
		err = errors.New("this program has no S3 client; see Surroundings.OpenBucket")
	default:
		c.Place = bucketPlace(at)
		service, err = n.in.OpenBucket(at, storage.NoUses)
	}
	if err != nil {
		return fmt.Errorf("opening the store %s: %w", at, err)
	}
	n.onStop(service.Close)
	c.Service = health.New(at.String(), n.log)
	s.budget.ServiceFull = c.Service.LatelyFull
	c.Service.Idle = func() (idle bool) {
		n.fsm.Read(func(st *raftfsm.State) { idle = len(st.Live()) == 0 })
		return idle
	}
	var probed cas.Store = service
	direct := service
	s.swept = s.here.blobs                          // the cache of a CAS
	if bucket, ok := service.(storage.Bucket); ok { // a CAS removes blobs by its own rules, so it is always asked
		s.bucket = storage.NewBucketStore(storage.BucketConfig{
			Bucket: bucket, Owner: n.openPrefix(bucket, c.Place), Place: c.Place, DB: s.here.db, Retained: s.retained, Leads: func() bool { return n.members.raft.Load().Leads() },
			Peers: func() map[build.ID]gavelv1.MirrorClient {
				peers := map[build.ID]gavelv1.MirrorClient{}
				for _, p := range n.links.Others() {
					peers[p.ID] = gavelv1.NewMirrorClient(p.Conn)
				}
				return peers
			},
		})
		service, probed, s.swept = s.bucket, s.bucket.Probed(), s.bucket
	}
	n.startLoop(func(ctx context.Context) { c.Service.Run(ctx, probed) })
	n.startLoop(func(ctx context.Context) { s.removeBrokenUploads(ctx, direct, n.log) })
	s.served.Store = remote.New(service, c.Service, s.dir)
	if s.budget.Config().Bytes > 0 {
		s.served.Store = diskbudget.Cached{Store: s.served.Store, Here: s.here.blobs, Budget: s.budget}
	}
	return nil
}

// serveMirror registers the mirror's gRPC service and starts the store's background loops.
func (n *node) serveMirror(g *grpc.Server) {
	s := n.stores
	s.mirror.Register(g, n.service.Coordinator)
	n.startLoop(s.mirror.Run)
	n.startLoop(n.leaveOldStore)
	n.startLoop(func(ctx context.Context) {
		for retry.Pause(ctx, tidyImagesEvery) {
			if s.uptime.Doubt(tidyImagesEvery) > 0 { // the layers of an upload in progress would look old
				continue
			}
			if err := s.access.TidyImages(ctx); err != nil && ctx.Err() == nil {
				n.log.Warn("layers of collected images stay for now", "why", err)
			}
		}
	})
}

// Trouble implements service.StoreHealth.
func (s *stores) Trouble() error {
	if s == nil {
		return nil
	}
	return s.mirror.Trouble()
}

// Outage implements service.StoreHealth.
func (s *stores) Outage() error {
	if s == nil {
		return nil
	}
	return s.mirror.Outage()
}
