package service

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/scope"
	"gavel/internal/base/later"
	"gavel/raftfsm/build"
)

// This file charges blobs to accounts. An account holds the blobs that are granted to an id of its scope.Family. So a charge
// is a grant, and is mirrored, saved and swept as all grants are.

// chargeID returns an id in an account's family that no key and no user has.
func chargeID(account build.ID) build.ID {
	copy(account[len(scope.Family{}):], "\xff\xff\xff\xff\xff\xff\xff\xff")
	return account
}

// recipient is whom an upload is for.
type recipient struct {
	requester build.ID
	// These are set for the delivery of a build's result. again says that another worker was asked for it before.
	build  build.ID
	action cas.Digest
	again  bool
}

func recipientOf(b *build.Build) recipient {
	to := recipient{requester: b.Requester}
	if !b.State.Delivering() {
		return to
	}
	to.build, to.action, to.again = b.ID, cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes)), b.KeptBack
	for i := range b.Attempts {
		to.again = to.again || b.Attempts[i].UploadTried && i != int(b.Uploader)
	}
	return to
}

// room returns an error if the store has no room for a blob that is charged to an account.
func (b *Blobs) room(ctx context.Context, account build.ID, d cas.Digest, output bool) error {
	if b.RoomFor != nil {
		return b.RoomFor(ctx, scope.FamilyOf(b.rightsOf(account).payer), d, output)
	}
	if b.Room != nil && !output {
		return b.Room(ctx, d)
	}
	return nil
}

// roomForOutput is room for a worker's upload. A worker pays a fee if another one delivers in its place. So after a
// refusal no other worker may deliver that build. The mark of that is a grant of the action to the build's id.
func (b *Blobs) roomForOutput(ctx context.Context, to recipient, d cas.Digest) error {
	if to.again {
		if marked, err := b.accounts.MayRead(ctx, to.build, to.action); marked || err != nil {
			return cmp.Or(err, status.Error(codes.ResourceExhausted, "the farm's blob store had no room for the outputs of this build, so the build fails"))
		}
	}
	err := b.room(ctx, to.requester, d, true)
	if err != nil && ctx.Err() == nil && to.build != (build.ID{}) {
		if marked, _ := b.accounts.MayRead(ctx, to.build, to.action); !marked {
			_ = b.accounts.Grant(ctx, to.build, []cas.Digest{to.action}) // the next refusal tries again
		}
	}
	return err
}

// charging is the farm's grants. It charges what a CI job is granted to the job's payer, because the job's account ends.
type charging struct {
	*scope.Users
	blobs *Blobs
}

// Grant implements scope.Access.
func (c charging) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	r := c.blobs.rightsOf(account)
	if !r.job {
		return c.Users.Grant(ctx, account, ds)
	}
	return c.grantAll(ctx, map[build.ID][]cas.Digest{account: ds, chargeID(r.payer): ds})
}

// grantAll makes grants that share one sync.
func (c charging) grantAll(ctx context.Context, grants map[build.ID][]cas.Digest) (err error) {
	granting, granted := later.Collect(ctx)
	for id, ds := range grants {
		err = cmp.Or(err, c.Users.Grant(granting, id, ds))
	}
	return cmp.Or(later.Do(ctx, granted), err)
}

// uploading is the access of the blob store's server. It asks for room, and charges a worker's uploads to their
// requesters, also if the delivery never ends.
type uploading struct{ charging }

// MayWrite implements scope.Access.
func (u uploading) MayWrite(ctx context.Context, account [32]byte, d cas.Digest) error {
	if u.blobs.rightsOf(account).writes {
		return u.blobs.room(ctx, account, d, false)
	}
	all, err := u.blobs.recipients(ctx, account, d)
	for _, to := range all {
		if err = u.blobs.roomForOutput(ctx, to, d); err == nil {
			break
		}
	}
	return err
}

// Grant implements scope.Access.
func (u uploading) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	if !u.blobs.rightsOf(account).worker {
		return u.charging.Grant(ctx, account, ds)
	}
	grants := map[build.ID][]cas.Digest{account: ds}
	for _, d := range ds {
		all, _ := u.blobs.recipients(ctx, account, d) // none if the build has ended meanwhile
		for _, to := range all {
			id := chargeID(u.blobs.rightsOf(to.requester).payer)
			grants[id] = append(grants[id], d)
		}
	}
	return u.grantAll(ctx, grants)
}

// delivering is the access for outputs that arrive within a call.
type delivering struct {
	charging
	to recipient
}

// MayWrite implements scope.Access.
func (a delivering) MayWrite(ctx context.Context, _ [32]byte, d cas.Digest) error {
	return a.blobs.roomForOutput(ctx, a.to, d)
}

// putOutputs stores outputs for a recipient, and grants them to an account.
func (b *Blobs) putOutputs(ctx context.Context, account build.ID, to recipient, blobs []cas.Content) error {
	return cmp.Or(scope.NewView(b.store, delivering{b.accounts, to}, account).PutAll(ctx, blobs)...)
}
