package service

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/visibility"
	"gavel/coordinator/images"
	"gavel/internal/base/caches"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Blobs is the farm's store with its access rules. A requester may store anything, and may read its own uploads
// and its delivered results. A worker may read the blobs of its assigned actions, and may store only the outputs
// that the farm requests. If the farm returns results before the verdict in private pools, a worker may also store
// the outputs of such a result, once it has committed to the result or signed it. No other output reaches the
// store before the verdict.
type Blobs struct {
	store      Store
	accounts   chargingAccess // the blobs that each account uploaded or was granted
	images     *images.Registry
	imageBlobs ImageStore // the store of the images' blobs
	fsm        *raftfsm.FSM
	reaches    *visibility.Reaches

	// Room, unless nil, returns an error if the store has no room for a client's
	// upload. Set it before the first upload.
	Room func(context.Context, cas.Digest) error
	// RoomFor, if set, is used instead of Room. It also receives the account that is charged, and is called for the outputs
	// of builds too.
	RoomFor func(ctx context.Context, payer visibility.Family, d cas.Digest, output bool) error

	// Convicted, if set, returns the worker that was slashed for the result with this manifest. The admin may read such a
	// manifest, to judge whether the slash was right.
	Convicted func(manifest [32]byte) (worker build.ID, ok bool)

	early   earlyResults
	errands errands
	salts   saltPasses

	rights caches.LRU[build.ID, *rights]         // by account
	sets   caches.LRU[listing, map[blobKey]bool] // the blobs that each manifest or annex names, cached during uploads

	commands caches.LRU[cas.Digest, command]        // by action
	visited  caches.LRU[build.ID, []assignedAction] // each worker's last actions, the newest first; a list never changes
}

// rights holds an account's permissions, derived from the farm state at one Raft index.
type rights struct {
	index   uint64
	actions []assignedAction
	uploads []pendingListing // the manifests and annexes of the results that the account must upload
	images  []string         // the platforms of the account's assignments
	payer   build.ID         // who is charged for the account's blobs
	worker  bool
	admin   bool
	job     bool // the account belongs to a CI job
	writes  bool // the account is a requester or an admin, and may store anything
}

// pendingListing is a manifest or an annex whose blobs a worker may upload, with the requester that they are for.
type pendingListing struct {
	listing
	to recipient
}

// blobKey is a digest without pointers, which saves memory and the garbage collector's time.
type blobKey struct {
	sum  [32]byte
	size int64
}

func blobKeyOf(d cas.Digest) blobKey { return blobKey{d.Sum(), d.Size} }

// assignedAction is an assigned action and the account that owns its blobs.
type assignedAction struct {
	requester build.ID
	action    cas.Digest
}

// ImageStore stores the images' blobs. These blobs are kept apart from build blobs, so that unused
// image blobs can be deleted. disk.Store implements it.
type ImageStore interface {
	cas.Store
	Collect(ctx context.Context, unwanted func(hash string, info fs.FileInfo) bool, dry bool) (blobs int, bytes int64, err error)
}

// NewBlobs adds the access rules to a store. accounts records on disk which blobs each account
// uploaded or was granted. registry lists the images, whose blobs are in imageBlobs.
func NewBlobs(store Store, accounts visibility.Access, registry *images.Registry, imageBlobs ImageStore, fsm *raftfsm.FSM) *Blobs {
	users := &visibility.Users{Access: accounts}
	derived := caches.NewLRU[build.ID, *rights](maxRights)
	sets := caches.NewLRU[listing, map[blobKey]bool](maxUploadSets)
	commands := caches.NewLRU[cas.Digest, command](maxCommands)
	visited := caches.NewLRU[build.ID, []assignedAction](maxRights)
	b := &Blobs{
		store: store, images: registry, imageBlobs: imageBlobs, fsm: fsm, reaches: visibility.NewReaches(store, users, tree.DefaultLimits),
		rights: derived, sets: sets, commands: commands, visited: visited,
	}
	b.accounts = chargingAccess{users, b}
	if registry != nil {
		registry.IsMember = b.isMember
	}
	return b
}

// Access returns the access rules for the blob store's gRPC server.
func (b *Blobs) Access() visibility.Access {
	return visibility.WithLeases(uploadAccess{b.accounts}, b.mayRead, b.mayWrite)
}

// mayRead reports whether d belongs to an action that is assigned to the account. For the admin it also returns true if
// d is the manifest of a result for which a worker was slashed.
func (b *Blobs) mayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error) {
	r := b.rightsOf(account)
	if r.admin && b.Convicted != nil {
		if worker, ok := b.Convicted(d.Sum()); ok { // it can name any digest as its list, so it must have uploaded the blob
			return b.accounts.MayRead(ctx, worker, d)
		}
	}
	for _, l := range append(b.errands.actionsOf(account), r.actions...) {
		has, err := b.reaches.Has(ctx, l.requester, l.action, d)
		if err != nil {
			return false, fmt.Errorf("finding the blobs of an assigned action: %w", err)
		}
		if has {
			return true, nil
		}
	}
	return false, nil
}

// mayWrite returns an error if the account may not store d.
func (b *Blobs) mayWrite(ctx context.Context, account [32]byte, d cas.Digest) (err error) {
	if !b.rightsOf(account).writes {
		_, err = b.recipients(ctx, account, d)
	}
	return err
}

// recipients returns the requesters for which a worker must upload d. It returns an error if there are none.
func (b *Blobs) recipients(ctx context.Context, account [32]byte, d cas.Digest) (all []recipient, err error) {
	r := b.rightsOf(account)
	if !r.worker {
		return nil, fmt.Errorf("%w: this key may not store blobs. Only requesters, and workers that must deliver a result, may store them: open an account first", visibility.ErrDenied)
	}
	uploads := slices.Concat(b.errands.uploadsOf(account), b.earlyUploads(account), r.uploads)
	for _, u := range uploads {
		if d == u.Digest {
			all = append(all, u.to)
		}
	}
	if all != nil {
		return all, nil
	}
	for _, u := range uploads {
		// Once a recipient is found, only the listings in memory are asked. The others may not be uploaded yet.
		if all != nil && !b.sets.Contains(u.listing) {
			continue
		}
		set, err := b.outputs(ctx, account, u.listing)
		if cas.StoreFailed(err) {
			return nil, err
		}
		if err == nil && set[blobKeyOf(d)] {
			all = append(all, u.to)
		}
	}
	if all == nil {
		err = fmt.Errorf("%w: blob %s does not belong to a result that this worker must upload (upload the manifest before its blobs)", visibility.ErrDenied, d)
	}
	return all, err
}

func uploadsOf(listings []listing, to recipient) (out []pendingListing) {
	for _, l := range listings {
		u := pendingListing{l, to}
		u.to.reports = to.reports && l.annex
		out = append(out, u)
	}
	return out
}

// rightsOf returns an account's rights. The rights are cached until this node applies the next Raft entry.
func (b *Blobs) rightsOf(account build.ID) *rights {
	account = b.AccountOf(account)
	index, _ := b.fsm.Applied()
	if known, ok := b.rights.Get(account); ok && known.index == index {
		return known
	}
	r := &rights{index: index, payer: account} // if an entry is applied meanwhile, this index is stale and the next call derives the rights again
	b.fsm.Read(func(st *raftfsm.State) { r.derive(st, account) })
	b.rights.Add(account, r)
	return r
}

func (r *rights) derive(st *raftfsm.State, account build.ID) {
	a, ok := st.Account(account)
	if !ok {
		return
	}
	r.admin = a.Role == escrow.Admin
	if j, ok := st.Job(account); ok {
		r.job, r.payer = true, j.Payer
	}
	r.writes = a.Role == escrow.Requester || a.Role == escrow.Admin
	if _, r.worker = st.Worker(account); !r.worker {
		return
	}
	work := st.Assignments(account)
	for i := range work.Leases {
		l := &work.Leases[i]
		if b, ok := st.Build(l.Build); ok {
			r.images = append(r.images, b.Terms.Platform)
			r.actions = append(r.actions, assignedAction{b.Inputs(), cas.OfSum(l.ActionDigest, int64(l.ActionBytes))})
		}
	}
	for i := range work.Uploads {
		u := &work.Uploads[i]
		if b, ok := st.Build(u.Build); ok {
			if attempt := b.Attempt(u.Lease); attempt != nil {
				to := recipient{requester: b.Requester}
				if !u.Evidence {
					to = recipientOf(b, attempt)
				}
				to.reports = annexSizeUnconfirmed(b, attempt)
				r.uploads = append(r.uploads, uploadsOf(listingsOf(&attempt.Opening), to)...)
			}
		}
	}
}

// manifestDigest returns the digest of a result's manifest.
func manifestDigest(of *build.Summary) cas.Digest {
	return cas.OfSum(of.Content, int64(of.ManifestBytes))
}

// outputs returns the set of blobs that l lists. l is a result's manifest or its list of side outputs, and the account
// must have uploaded it.
func (b *Blobs) outputs(ctx context.Context, account build.ID, l listing) (map[blobKey]bool, error) {
	if set, ok := b.sets.Get(l); ok {
		return set, nil
	}
	blobs, err := b.listed(ctx, account, l)
	if err != nil {
		return nil, err
	}
	set := make(map[blobKey]bool, len(blobs))
	for _, d := range blobs {
		set[blobKeyOf(d)] = true
	}
	b.sets.Add(l, set)
	return set, nil
}
