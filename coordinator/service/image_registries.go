package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/images"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// resolveWait is how long Resolve waits for a pull before telling the caller to retry.
const resolveWait = 10 * time.Second

// Finder returns the images.Finder, which finds and pulls images by name.
// Close it when the coordinator stops.
func (s *Server) Finder() *images.Finder {
	s.finding.Do(func() {
		s.finder = images.NewFinder(images.FinderConfig{
			Registry: s.Blobs.images, Blobs: s.Blobs.imageBlobs, TempDir: s.Blobs.images.TempDir(), Log: s.Log,
			IsAdmin: s.isAdmin, NameOf: s.accountName, Offered: s.offered,
		})
	})
	return s.finder
}

func (s *Server) isAdmin(account [32]byte) (is bool) {
	s.FSM.Read(func(st *raftfsm.State) {
		a, ok := st.Account(account)
		is = ok && a.Role == escrow.Admin
	})
	return is
}

func (s *Server) accountName(account [32]byte) (name string) {
	s.FSM.Read(func(st *raftfsm.State) { name = st.Name(account) })
	return name
}

func (s *Server) offered(root string) (is bool) {
	s.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			is = is || slices.Contains(w.Platforms, root)
		}
	})
	return is
}

// registries implements the service Registries.
type registries struct {
	gavelv1.UnimplementedRegistriesServer
	server *Server
}

// admit is like Server.admit, but also refuses accounts that may not submit builds.
func (r registries) admit(ctx context.Context, g *callLimiter) (account build.ID, leave func(), err error) {
	if account, leave, err = r.server.admit(ctx, g); err == nil && !r.server.Blobs.rightsOf(account).writes {
		leave()
		err = status.Error(codes.PermissionDenied, "only requesters and admins can use images; open an account first (gavel account open)")
	}
	return account, leave, err
}

// Resolve implements gavelv1.RegistriesServer.
func (r registries) Resolve(ctx context.Context, q *gavelv1.ResolveImageRequest) (*gavelv1.ResolvedImage, error) {
	account, leave, err := r.admit(ctx, r.server.streams)
	if err != nil {
		return nil, err
	}
	defer leave()
	waiting, cancel := context.WithTimeout(ctx, resolveWait)
	defer cancel()
	img, err := r.server.Finder().Find(waiting, account, q.Name)
	if errors.Is(err, context.DeadlineExceeded) && waiting.Err() != nil && ctx.Err() == nil {
		return &gavelv1.ResolvedImage{Pulling: true}, nil
	}
	if err != nil {
		return nil, err
	}
	out := &gavelv1.ResolvedImage{Digest: img.Root, Bytes: img.Bytes}
	for _, v := range img.Env {
		out.Env = append(out.Env, v.Name+"="+v.Value)
	}
	return out, nil
}

// Allowed implements gavelv1.RegistriesServer.
func (r registries) Allowed(ctx context.Context, _ *gavelv1.AllowedRegistriesRequest) (*gavelv1.AllowedRegistries, error) {
	_, leave, err := r.admit(ctx, r.server.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := r.server.Blobs.images.Refresh(ctx); err != nil {
		return nil, err
	}
	return r.list()
}

func (r registries) list() (*gavelv1.AllowedRegistries, error) {
	prefixes, err := r.server.Blobs.images.Allowed()
	return &gavelv1.AllowedRegistries{Prefixes: prefixes}, err
}

// Allow implements gavelv1.RegistriesServer.
func (r registries) Allow(ctx context.Context, q *gavelv1.AllowRegistryRequest) (*gavelv1.AllowedRegistries, error) {
	s := r.server
	account, leave, err := s.admit(ctx, s.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	if !s.isAdmin(account) {
		return nil, status.Error(codes.PermissionDenied, "only the admin may choose the registries from which the farm pulls; pass the file keys/admin in the farm's directory with --key")
	}
	var rules build.Rules
	s.FSM.Read(func(st *raftfsm.State) { rules = st.Rules() })
	if !rules.Has(build.RulePlatforms) { // a coordinator of an earlier release could not mirror the list
		return nil, status.Errorf(codes.FailedPrecondition, "pulling images needs rules version %d, but the farm uses version %d; see gavel cluster rules", build.RulePlatforms.Since(), rules)
	}
	defer s.Finder().Changed()
	if err := s.Blobs.images.Allow(ctx, q.Prefix, q.Withdraw); err != nil {
		return nil, imageError(err)
	}
	s.Log.Info("the allowed registries were changed", "registry", q.Prefix, "withdrawn", q.Withdraw)
	return r.list()
}
