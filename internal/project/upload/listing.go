package upload

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"gavel/internal/base/gitcheckout"
)

// Listing names the files of a directory at one moment. Several uploads of that directory can share it, so that git is
// asked once, and no upload walks through the files of the others. It has no content: each upload reads its own files.
type Listing struct {
	Files    []string // and links
	checkout *gitcheckout.Checkout
}

// List lists the files that an upload without a Scope would consider. A directory that cannot be read is listed with a slash
// at its end, so that an upload which may need it fails.
func (o *Inputs) List(ctx context.Context) (*Listing, error) {
	c, err := o.openCheckout(ctx)
	if err != nil {
		return nil, err
	}
	s := &selection{dir: o.Dir, products: o.Products, checkout: c, byGit: o.Git && c != nil}
	defer s.close()
	l := &Listing{checkout: c}
	err = fs.WalkDir(os.DirFS(o.Dir), ".", func(p string, e fs.DirEntry, err error) error {
		if p == "." || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		if err != nil {
			l.Files = append(l.Files, p+"/")
			return nil
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		out, err := s.leaveOut(p, info)
		switch {
		case err != nil:
			return err
		case out && e.IsDir():
			return fs.SkipDir
		case !out && !e.IsDir():
			l.Files = append(l.Files, p)
		}
		return nil
	})
	return l, err
}
