package execution

import (
	"context"
	"errors"
	"maps"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/scope"
	"gavel/raftfsm/build"
)

// User is one of several people for whom a server builds under one account. Each has their own operations, blobs
// and cached results. The zero User holds the account's key, and reads all that the account may.
type User struct {
	ID    [32]byte
	Blobs UserBlobs // nil if the user reads all blobs of the account
}

// readable is the store as somebody sees it: a blob that they may not read is missing.
type readable interface {
	cas.Fetcher
	Missing(ctx context.Context, ds []cas.Digest) ([]cas.Digest, error)
}

// UserBlobs is the part of the account's blobs that a user has uploaded or built.
type UserBlobs interface {
	readable
	// Holds returns nil if the user may read an action and all its inputs.
	Holds(ctx context.Context, action cas.Digest) error
	// Share lets the user read blobs of the account.
	Share(ctx context.Context, ds []cas.Digest) error
	// Rename is that of the service Farm, with the user's rights.
	Rename(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error)
}

type userKey struct{}

// In returns a context for the calls of a Server that are made for the user.
func (u User) In(ctx context.Context) context.Context { return context.WithValue(ctx, userKey{}, u) }

// UserIn returns the user for whom a call is made. Calls of Near have the user of their operation.
func UserIn(ctx context.Context) User {
	u, _ := ctx.Value(userKey{}).(User)
	return u
}

// admit returns an error unless the user of ctx has an action and all its inputs. The farm checks only that the
// account has them, so a user could otherwise name another's file by its digest and have a command copy it.
func (s *Server) admit(ctx context.Context, d cas.Digest) error {
	own := UserIn(ctx).Blobs
	if own == nil {
		return nil
	}
	err := own.Holds(ctx, d)
	var missing *scope.MissingError
	if errors.As(err, &missing) {
		return Missing(false, missing.Digests...)
	}
	if !errors.Is(err, cas.ErrNotFound) {
		return err
	}
	raw, failed := s.read(ctx, d, cas.MaxActionBytes) // the user has the action, and lacks a directory
	if failed != nil {
		return failed
	}
	return s.lacking(ctx, raw, err)
}

// blobs returns the store as the user of ctx sees it.
func (s *Server) blobs(ctx context.Context) readable {
	if own := UserIn(ctx).Blobs; own != nil {
		return own
	}
	return s.store
}

// rename translates between names by BLAKE3 and the farm's own, for the user of ctx.
func (s *Server) rename(ctx context.Context, q *gavelv1.RenameRequest) (*gavelv1.RenameResponse, error) {
	if own := UserIn(ctx).Blobs; own != nil {
		return own.Rename(ctx, q)
	}
	return s.config.Farm.Farm().Rename(ctx, q)
}

// share lets the user of ctx read the files of a result, and the trees of its directories.
func share(ctx context.Context, m *build.Manifest, trees map[cas.Digest][]byte) error {
	own := UserIn(ctx).Blobs
	if own == nil {
		return nil
	}
	ds := slices.Collect(maps.Keys(trees))
	for i := range m.Outputs {
		if o := &m.Outputs[i]; o.Type == build.OutputFile {
			ds = append(ds, cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	return own.Share(ctx, ds)
}
