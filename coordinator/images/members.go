package images

import (
	"context"
	"fmt"
	"os"
)

// A name and a record say whether a member of the farm made them. Colleagues rely on such an image, so it stays as it
// is when the admin drops that member, even if she goes on as a customer. Without the mark, a name or a record counts as
// a member's only while its account is a member.

// freeIt is the advice in errors about a name that another account owns. It names the admin's key, because a command
// with only --farm DIR acts as the requester.
const freeIt = "The admin can free the name with `gavel image rm %s --key FARM/keys/admin`"

func (r *Registry) isMember(account [32]byte) bool { return r.IsMember != nil && r.IsMember(account) }

// mayChange returns an error unless the account `by` may point the name x at another image, or remove it. The account
// must own the name. If it held the name as a member of the farm, it must still be a member. The admin's rights are not
// considered here.
func (r *Registry) mayChange(x name, by [32]byte) error {
	switch {
	case x.Owner != by:
		return fmt.Errorf("%w: %q is another account's image. "+freeIt, ErrTaken, x.Name, x.Name)
	case x.ByMember && !r.isMember(by):
		return fmt.Errorf("%w: %q stays with the farm, because you added it as a member and are no member now. "+freeIt, ErrTaken, x.Name, x.Name)
	}
	return nil
}

// Owns reports whether the account owns the image, which normally means that the account added it. There is one
// exception. An image that has belonged to a member of the farm stays with the farm, so an account that is no longer a
// member does not own it.
func (r *Registry) Owns(account [32]byte, img *Image) bool {
	return img.AddedBy == account && (!img.ByMember || r.isMember(account))
}

// MarkMembers sets ByMember in all names and image records of current members. The flag is missing if an earlier
// release wrote the record, or if the account became a member later. Call MarkMembers before a member is removed.
func (r *Registry) MarkMembers(ctx context.Context) error {
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	return r.change(ctx, func() error {
		if err := r.markNames(); err != nil {
			return err
		}
		return r.markRecords()
	})
}

func (r *Registry) markNames() error {
	all, err := r.names()
	if err != nil {
		return err
	}
	for _, x := range all {
		if x.ByMember || !r.isMember(x.Owner) {
			continue
		}
		x.ByMember = true
		if err := r.set(r.nameFile(x.Name), &x); err != nil {
			return err
		}
	}
	return nil
}

func (r *Registry) markRecords() error {
	all, err := r.records()
	if err != nil {
		return err
	}
	for _, img := range all {
		if img.ByMember || !r.isMember(img.AddedBy) {
			continue
		}
		info, err := os.Lstat(r.recordFile(img.Config.Hash))
		if err != nil {
			return fmt.Errorf("reading an image's last-use time: %w", err)
		}
		img.ByMember = true
		if err := r.setRecord(img, info.ModTime()); err != nil {
			return err
		}
	}
	return nil
}
