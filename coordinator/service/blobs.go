package service

import (
	"context"
	"fmt"
	"io/fs"
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"

	"gavel/cas"
	"gavel/cas/scope"
	"gavel/cas/tree"
	"gavel/coordinator/images"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Blobs is the farm's store with the rules about who may read and write what. A requester
// may store anything, and reads what it stored and what was delivered to it. A worker reads
// the blobs of the actions that it is assigned, and stores only the outputs that the farm
// asks it to upload, or that it has committed to or signed where private pools give results early. So
// no other output is in the store before the verdict.
type Blobs struct {
	store      Store
	accounts   *scope.Users // the blobs that each account uploaded or was granted
	images     *images.Registry
	imageBlobs ImageStore // the store of the images' blobs
	fsm        *raftfsm.FSM
	reaches    *scope.Reaches

	// Room, unless nil, returns an error if the store has no room for a client's upload. Set it before the first one.
	Room func(context.Context, cas.Digest) error

	early   earlyResults
	errands errands
	salts   saltPasses

	rights *lru.Cache[build.ID, *rights]         // by account
	sets   *lru.Cache[listing, map[blobKey]bool] // the blobs of listings that are being uploaded

	commands *lru.Cache[cas.Digest, command] // by action
}

// rights is what an account may do, by the farm state at an index.
type rights struct {
	index   uint64
	actions []assignedAction
	uploads []listing // that it is asked to upload
	images  []string  // platforms of its assignments
	worker  bool
	job     bool // of a CI system
	writes  bool // whether it may store anything, as a requester or admin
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

// ImageStore stores the images' blobs, apart from those of builds, so that blobs that no
// image needs can be deleted. disk.Store implements it.
type ImageStore interface {
	cas.Store
	Collect(ctx context.Context, unwanted func(hash string, info fs.FileInfo) bool, dry bool) (blobs int, bytes int64, err error)
}

// NewBlobs adds the rules to a store. accounts records on disk which blobs each account
// uploaded or was granted. registry lists the images, whose blobs are in imageBlobs.
func NewBlobs(store Store, accounts scope.Access, registry *images.Registry, imageBlobs ImageStore, fsm *raftfsm.FSM) *Blobs {
	users := &scope.Users{Access: accounts}
	derived, _ := lru.New[build.ID, *rights](maxRights) // they fail only without a size
	sets, _ := lru.New[listing, map[blobKey]bool](maxUploadSets)
	commands, _ := lru.New[cas.Digest, command](maxCommands)
	return &Blobs{
		store: store, accounts: users, images: registry, imageBlobs: imageBlobs, fsm: fsm, reaches: scope.NewReaches(store, users, tree.DefaultLimits),
		rights: derived, sets: sets, commands: commands,
	}
}

// Access returns the rules for the gRPC server of the blob store.
func (b *Blobs) Access() scope.Access {
	return scope.WithLeases(b.accounts, b.mayRead, b.mayWrite)
}

// mayRead reports whether d belongs to an action that the account is assigned.
func (b *Blobs) mayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error) {
	r := b.rightsOf(account)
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
func (b *Blobs) mayWrite(ctx context.Context, account [32]byte, d cas.Digest) error {
	r := b.rightsOf(account)
	if r.writes {
		return b.room(ctx, d)
	}
	if !r.worker {
		return fmt.Errorf("%w: only requesters and workers with a result to deliver store blobs: open an account first", scope.ErrDenied)
	}
	uploads := slices.Concat(b.errands.uploadsOf(account), b.earlyUploads(account), r.uploads)
	for _, l := range uploads {
		if d == l.Digest {
			return nil
		}
	}
	for _, l := range uploads {
		set, err := b.outputs(ctx, account, l)
		if cas.StoreFailed(err) {
			return err
		}
		if err == nil && set[blobKeyOf(d)] {
			return nil
		}
	}
	return fmt.Errorf("%w: no result that this worker is asked to upload names blob %s (upload the manifest before its blobs)", scope.ErrDenied, d)
}

func (b *Blobs) room(ctx context.Context, d cas.Digest) error {
	if b.Room == nil {
		return nil
	}
	return b.Room(ctx, d)
}

// rightsOf returns an account's rights. It derives them once for each index of the state.
func (b *Blobs) rightsOf(account build.ID) *rights {
	account = b.AccountOf(account)
	index, _ := b.fsm.Applied()
	if known, ok := b.rights.Get(account); ok && known.index == index {
		return known
	}
	r := &rights{index: index} // if the state is newer already, the rights are derived again next time
	b.fsm.Read(func(st *raftfsm.State) { r.derive(st, account) })
	b.rights.Add(account, r)
	return r
}

func (r *rights) derive(st *raftfsm.State, account build.ID) {
	a, ok := st.Account(account)
	if !ok {
		return
	}
	_, r.job = st.Job(account)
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
				r.uploads = append(r.uploads, listingsOf(&attempt.Opening)...)
			}
		}
	}
}

// manifestDigest returns the digest of a result's manifest.
func manifestDigest(of *build.Summary) cas.Digest {
	return cas.OfSum(of.Content, int64(of.ManifestBytes))
}

// outputs returns the blobs in a listing that the account has uploaded.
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
