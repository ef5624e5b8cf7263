package client

import (
	"context"

	"gavel/api/refusal"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/trialfarm"
	"gavel/sandbox"
)

// completeAction fills in the parts of an order's action that depend on the order's other fields and on the image.
func (f *Farm) completeAction(ctx context.Context, o *Order) error {
	if o.Upload != nil {
		return nil
	}
	o.Action.LaterInputs = !o.Whole
	if err := o.declareReports(); err != nil {
		return err
	}
	return f.applyImageConfig(ctx, o)
}

// uploadInputs uploads the files and packages of d.order, sets them as the action's inputs, and returns their size.
// `own` is the order as the user gave it, before the image's environment variables were added.
func (f *Farm) uploadInputs(ctx context.Context, d *draft, own *Order, store cas.Uploader) (sizeBytes int64, _ error) {
	o := d.order
	if o.Upload != nil {
		return o.Upload(ctx, store)
	}
	brought, err := f.fetchPackages(ctx, o, display.Processor(d.info, o.Pool))
	if err != nil {
		return 0, err
	}
	if brought != nil && !brought.set.Empty() && trialfarm.Farm(d.info) {
		return 0, refusal.OfOption("lock", refusal.Because(trialfarm.Lacks("packages (vendor them, and give --lock none)")))
	}
	in := &upload.Inputs{Dir: o.Dir, Whole: o.Whole, Git: o.Git, Action: &o.Action, Added: brought.added(), Products: o.Products, Made: o.Made, Listed: o.Listed, Observer: f.Observer}
	if in.Scope, err = o.scope(); err != nil {
		return 0, err
	}
	totals, err := in.Upload(ctx, store)
	d.inputs = in
	if err != nil || brought == nil {
		return totals.Bytes, err
	}
	size, err := f.uploadPackages(ctx, &o.Action, brought, own.Action.Env, store)
	return totals.Bytes + size, err
}

// scope returns the limits on the order's upload.
func (o *Order) scope() (upload.Scope, error) {
	s := upload.Scope{Only: o.Only, NoCommit: o.NoCommit, Listing: o.Listing}
	if o.Only == nil {
		return s, nil
	}
	var err error
	s.Always, _, err = o.lockFiles(func(string, ...any) {}) // fetchPackages has given the advice
	return s, err
}

// OpenImage returns the image that the farm's store has under a name or a digest. Its layers are read on demand.
func (f *Farm) OpenImage(ctx context.Context, ref string) (sandbox.Image, error) {
	found, err := f.FindImage(ctx, ref)
	if err != nil {
		return sandbox.Image{}, err
	}
	store, err := f.images()
	if err != nil {
		return sandbox.Image{}, err
	}
	img, err := imageIn(ctx, store, found)
	return img, refusal.Plain(err)
}
