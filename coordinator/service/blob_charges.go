package service

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/storage"
	"gavel/internal/base/deferredsync"
	"gavel/internal/protocol/sideoutputs"
	"gavel/raftfsm/build"
)

// This file charges blobs to accounts, and asks for their room.

// recipient identifies the requester for which a worker uploads a blob, and how the blob is charged.
type recipient struct {
	requester build.ID
	reports   bool // the blob is charged to the requester's reports
	// lease, action and earlier are set only when a build's result is being delivered. lease is the id of the uploading
	// worker's assignment. earlier lists the assignments of the workers that were asked to deliver before this one. It
	// omits workers with far more side outputs than this one; see outgrows.
	lease   build.ID
	action  cas.Digest
	earlier []build.ID
}

func recipientOf(b *build.Build, a *build.Attempt) recipient {
	to := recipient{requester: b.Requester}
	if !b.State.Delivering() || !b.Has(a) {
		return to
	}
	to.lease, to.action = a.Lease(b.ID), cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes))
	for i := range b.Attempts {
		other := &b.Attempts[i]
		if asked := other != a && other.UploadTried || b.KeptBack && other == b.Builder(); asked && !outgrows(&other.Opening.Annex, &a.Opening.Annex) {
			to.earlier = append(to.earlier, other.Lease(b.ID))
		}
	}
	return to
}

// outgrows reports whether the annex x is larger than twice the size of `other` plus 256 KiB.
func outgrows(x, other *build.Annexed) bool {
	size := func(x *build.Annexed) uint64 { return min(x.Bytes, 1<<60) + min(x.BlobBytes, 1<<60) }
	return size(x) > 2*size(other)+256<<10
}

// annexSizeUnconfirmed reports whether an attempt in a pool with prices has a large annex (side outputs) whose size no other
// worker's result confirms.
func annexSizeUnconfirmed(b *build.Build, a *build.Attempt) bool {
	for i := range b.Attempts {
		if other := &b.Attempts[i]; other.Worker != a.Worker && b.Has(other) && !outgrows(&a.Opening.Annex, &other.Opening.Annex) {
			return false
		}
	}
	return len(b.Terms.Value.Steps) > 0 && outgrows(&a.Opening.Annex, new(build.Annexed)) // only terms with prices have a value
}

// checkRoom returns an error if the store has no room for a blob of a recipient.
func (b *Blobs) checkRoom(ctx context.Context, to recipient, d cas.Digest, output bool) error {
	if b.RoomFor != nil {
		holder := visibility.FamilyOf(b.rightsOf(to.requester).payer)
		if to.reports {
			holder = storage.ChargeReports(holder)
		}
		return b.RoomFor(ctx, holder, d, output)
	}
	if b.Room != nil && !output {
		return b.Room(ctx, d)
	}
	return nil
}

// checkRoomForOutput returns an error if the store has no room for a worker's output.
//
// A worker pays a fee if another worker delivers the outputs in its place, which would be unfair after a refusal for
// lack of room. So once one worker has been refused, the later workers of that build are refused too, unless they have
// far fewer bytes of side outputs. To remember a refusal, it gives the id of the refused assignment the right to read
// the action.
func (b *Blobs) checkRoomForOutput(ctx context.Context, to recipient, d cas.Digest) error {
	for _, lease := range to.earlier {
		if marked, err := b.accounts.MayRead(ctx, lease, to.action); marked || err != nil {
			return cmp.Or(err, status.Error(codes.ResourceExhausted, "the farm's blob store had no room for the outputs of this build, so the build fails"))
		}
	}
	err := b.checkRoom(ctx, to, d, true)
	if err != nil && ctx.Err() == nil && to.lease != (build.ID{}) {
		if marked, _ := b.accounts.MayRead(ctx, to.lease, to.action); !marked {
			_ = b.accounts.Grant(ctx, to.lease, []cas.Digest{to.action}) // the next refusal tries again
		}
	}
	return err
}

// chargeReports charges a result's side outputs, such as what the command printed, to the requester's use of the store.
// It is for side outputs whose size no second worker has confirmed, which are counted separately as "reports". Blobs
// that the requester can already read are not charged.
func (b *Blobs) chargeReports(ctx context.Context, of *build.Build, x *build.Annexed, u *uploadedResult) error {
	ds, err := b.accounts.Unreadable(ctx, of.Requester, visibility.Without(append(u.annex.Blobs(), sideoutputs.Digest(x)), filesOf(u.manifest)))
	if err != nil || len(ds) == 0 {
		return err
	}
	return b.accounts.Grant(ctx, storage.OnlyReport.ID(b.rightsOf(of.Requester).payer), ds)
}

// chargingAccess wraps the farm's grants (rights to read blobs). It charges the blobs that are granted to a CI job to the
// job's payer, because the job's own account is temporary.
type chargingAccess struct {
	*visibility.Users
	blobs *Blobs
}

// Grant implements visibility.Access.
func (c chargingAccess) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	r := c.blobs.rightsOf(account)
	if !r.job {
		return c.Users.Grant(ctx, account, ds)
	}
	return c.grantAll(ctx, map[build.ID][]cas.Digest{account: ds, storage.ChargeOwn.ID(r.payer): ds})
}

// grantAll makes several grants with a single disk sync.
func (c chargingAccess) grantAll(ctx context.Context, grants map[build.ID][]cas.Digest) (err error) {
	granting, granted := deferredsync.Collect(ctx)
	for id, ds := range grants {
		err = cmp.Or(err, c.Users.Grant(granting, id, ds))
	}
	return cmp.Or(deferredsync.Do(ctx, granted), err)
}

// uploadAccess implements the access rules of the blob store's gRPC server. It checks that the store has room. It charges
// a worker's uploads to their requesters, even if the delivery never completes.
type uploadAccess struct{ chargingAccess }

// MayWrite implements visibility.Access.
func (u uploadAccess) MayWrite(ctx context.Context, account [32]byte, d cas.Digest) error {
	if u.blobs.rightsOf(account).writes {
		return u.blobs.checkRoom(ctx, recipient{requester: account}, d, false)
	}
	all, err := u.blobs.recipients(ctx, account, d)
	for _, to := range all {
		if err = u.blobs.checkRoomForOutput(ctx, to, d); err == nil {
			break
		}
	}
	return err
}

// Grant implements visibility.Access.
func (u uploadAccess) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	if !u.blobs.rightsOf(account).worker {
		return u.chargingAccess.Grant(ctx, account, ds)
	}
	grants := map[build.ID][]cas.Digest{account: ds}
	for _, d := range ds {
		all, _ := u.blobs.recipients(ctx, account, d) // none if the build has ended meanwhile
		for _, to := range all {
			id := storage.ChargeOwn.ID(u.blobs.rightsOf(to.requester).payer)
			if to.reports {
				id = storage.ChargeReport.ID(id)
			}
			grants[id] = append(grants[id], d)
		}
	}
	return u.grantAll(ctx, grants)
}

// deliveryAccess implements the access rules for outputs that a worker sends inside its delivery call.
type deliveryAccess struct {
	chargingAccess
	to recipient
}

// MayWrite implements visibility.Access.
func (a deliveryAccess) MayWrite(ctx context.Context, _ [32]byte, d cas.Digest) error {
	return a.blobs.checkRoomForOutput(ctx, a.to, d)
}

// putOutputs stores outputs for a recipient, and grants them to an account.
func (b *Blobs) putOutputs(ctx context.Context, account build.ID, to recipient, blobs []cas.Content) error {
	return cmp.Or(visibility.NewView(b.store, deliveryAccess{b.accounts, to}, account).PutAll(ctx, blobs)...)
}
