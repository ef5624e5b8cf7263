package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/coordinator/images"
	"gavel/coordinator/storage"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/ociimage"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// noImagesForJobs is the refusal for a CI job that adds or removes an image. Jobs may not do that, because the
// change would outlast the job and affect other accounts that build with the image.
const noImagesForJobs = "a CI job can use the farm's images, but cannot add or remove one; do that with a lasting key"

// imageOwner returns the calling account and whether it is an admin. Only requesters and
// admins may have images.
func (s *Server) imageOwner(ctx context.Context) (id build.ID, admin bool, err error) {
	if id, err = s.Caller(ctx); err != nil {
		return id, false, err
	}
	if s.Blobs.rightsOf(id).job {
		return id, false, status.Error(codes.PermissionDenied, noImagesForJobs)
	}
	var role escrow.Role
	s.FSM.Read(func(st *raftfsm.State) {
		if a, ok := st.Account(id); ok {
			role = a.Role
		}
	})
	if role != escrow.Requester && role != escrow.Admin {
		return id, false, status.Error(codes.PermissionDenied, "only requesters and admins can own images; open an account first (gavel account open)")
	}
	return id, role == escrow.Admin, nil
}

// PutImage implements the Farm service.
func (s *Server) PutImage(ctx context.Context, q *gavelv1.PutImageRequest) (*gavelv1.Image, error) {
	id, admin, err := s.imageOwner(ctx)
	if err != nil {
		return nil, err
	}
	release, err := s.enter(s.pending, id)
	if err != nil {
		return nil, err
	}
	defer release()
	img, err := imageOf(q)
	if err != nil {
		return nil, err
	}
	img.AddedBy, img.AddedWallMillis = id, s.now().UnixMilli()
	img.Manifests = images.Manifests(img.Root(), q.Manifests, id)
	defer s.Finder().Changed()
	stored := func() (err error) {
		img.Platform, err = s.Blobs.checkImage(ctx, img)
		return err
	}
	if err := s.Blobs.images.Put(ctx, q.Name, img, id, admin, stored); err != nil {
		return nil, imageError(err)
	}
	return s.findImage(id, q.Name)
}

// imageOf returns the image that a request describes.
func imageOf(q *gavelv1.PutImageRequest) (*images.Image, error) {
	hash, ok := trimSHA256(q.Digest)
	config, err := cas.NewDigest(hash, int64(q.ConfigBytes))
	if !ok || err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the image config's digest %q or size %d is invalid", q.Digest, q.ConfigBytes)
	}
	if len(q.Layers) > maxImageLayers {
		return nil, status.Errorf(codes.InvalidArgument, "the image has %d layers, at most %d are allowed", len(q.Layers), maxImageLayers)
	}
	if len(q.Manifests) > ociimage.MaxManifests || slices.ContainsFunc(q.Manifests, func(m []byte) bool { return len(m) > ociimage.MaxManifestBytes }) {
		return nil, status.Errorf(codes.InvalidArgument, "an image may have at most %d manifests, each of at most %d bytes", ociimage.MaxManifests, ociimage.MaxManifestBytes)
	}
	img := &images.Image{Config: config, Source: q.Source}
	for i, l := range q.Layers {
		if len(l.Digest) != 32 || l.Bytes > cas.MaxBlobBytes {
			return nil, status.Errorf(codes.InvalidArgument, "layer %d has no valid digest, or is larger than %d bytes", i+1, int64(cas.MaxBlobBytes))
		}
		img.Layers = append(img.Layers, cas.OfSum([32]byte(l.Digest), int64(l.Bytes)))
	}
	return img, nil
}

func trimSHA256(text string) (string, bool) {
	const prefix = "sha256:"
	if len(text) <= len(prefix) || text[:len(prefix)] != prefix {
		return "", false
	}
	return text[len(prefix):], true
}

// platforms matches the platforms that a config may name. Platforms are shown to other users, so other
// text is refused.
var platforms = lazyregexp.New(`^[a-z0-9]{1,32}/[a-z0-9_]{1,32}$`)

// checkImage checks that an image has all its blobs in the image store, and that the config lists
// exactly the image's layers. It returns the image's platform.
func (b *Blobs) checkImage(ctx context.Context, img *images.Image) (string, error) {
	missing, err := b.imageBlobs.Missing(ctx, img.Blobs())
	if err != nil {
		return "", fmt.Errorf("looking for the image's blobs: %w", err)
	}
	if len(missing) > 0 {
		return "", status.Errorf(codes.FailedPrecondition, "%d blobs of the image are not uploaded to instance %q (the first is %s): upload them and try again", len(missing), api.ImagesInstance, missing[0])
	}
	raw, err := readBlob(ctx, b.imageBlobs, img.Config, maxImageConfigBytes)
	if err != nil {
		return "", err
	}
	var c imagespec.Image
	if err := json.Unmarshal(raw, &c); err != nil {
		return "", status.Errorf(codes.InvalidArgument, "the image's config is not valid OCI JSON: %v", err)
	}
	named := make([]string, 0, len(img.Layers))
	for _, d := range c.RootFS.DiffIDs {
		named = append(named, d.String())
	}
	given := make([]string, 0, len(img.Layers))
	for _, d := range img.Layers {
		given = append(given, "sha256:"+d.Hash)
	}
	if !slices.Equal(named, given) {
		return "", status.Errorf(codes.InvalidArgument, "the layers in the image's config differ from those in the request; identify each layer by the digest of its uncompressed archive")
	}
	platform := c.OS + "/" + c.Architecture
	if !platforms.MatchString(platform) {
		return "", status.Error(codes.InvalidArgument, "the image's config does not specify a valid OCI operating system and architecture, such as linux and amd64")
	}
	return platform, nil
}

// imageError adds a gRPC code to an error of the registry.
func imageError(err error) error {
	switch {
	case errors.Is(err, images.ErrNotFound):
		return status.Error(codes.NotFound, err.Error()+"; gavel image list shows the farm's images")
	case errors.Is(err, images.ErrTaken):
		return status.Error(codes.PermissionDenied, err.Error())
	case errors.Is(err, images.ErrFull):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, ociimage.ErrName):
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, cas.ErrNotFound):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return err
}

// Images implements the Farm service. Everybody in a farm may see names and digests of
// images.
func (s *Server) Images(ctx context.Context, q *gavelv1.ImagesRequest) (*gavelv1.ImagesResponse, error) {
	id, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	release, err := s.enter(s.pending, id)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := s.Blobs.images.Refresh(ctx); err != nil {
		return nil, err
	}
	if q.Image != "" {
		img, err := s.findImage(id, q.Image)
		if err != nil {
			return nil, err
		}
		return &gavelv1.ImagesResponse{Images: []*gavelv1.Image{img}}, nil
	}
	all, err := s.Blobs.images.List()
	if err != nil {
		return nil, err
	}
	out := &gavelv1.ImagesResponse{}
	s.FSM.Read(func(st *raftfsm.State) {
		for i := range all {
			out.Images = append(out.Images, showImage(&all[i], st))
		}
	})
	return out, nil
}

// storedImage returns the image that a name or a digest means for the caller. A digest without a repository name is
// taken as the digest of the image's config, because that is how workers identify a build's image.
func (s *Server) storedImage(caller build.ID, name string) (images.Stored, error) {
	ref, bad := ociimage.ParseReference(name)
	isPulledTag := ref.Digest == "" && name == ref.Source() // as gavel image list shows it
	if bad != nil || name == ref.Digest || isPulledTag {
		img, err := s.Blobs.images.Find(name)
		if !isPulledTag || !errors.Is(err, images.ErrNotFound) {
			return images.Stored{Image: img}, err
		}
	}
	tagged, err := s.Blobs.images.Tagged(ref)
	if err != nil {
		return images.Stored{}, err
	}
	if at := slices.IndexFunc(tagged, func(t images.Tagged) bool { return t.Member && t.Name == name }); at >= 0 {
		return images.Stored{Image: tagged[at].Image}, nil // even in an allowed registry, as gavel image list shows it
	}
	return s.Finder().Stored(caller, ref)
}

// findImage returns a description of the stored image that a name means for the caller. The description lists all names
// of that image.
func (s *Server) findImage(caller build.ID, name string) (*gavelv1.Image, error) {
	found, err := s.storedImage(caller, name)
	if err != nil {
		return nil, imageError(err)
	}
	img := found.Image
	n := images.Named{Image: *img}
	if n.Names, err = s.Blobs.images.NamesOf(img); err != nil {
		return nil, err
	}
	var out *gavelv1.Image
	s.FSM.Read(func(st *raftfsm.State) { out = showImage(&n, st) })
	meant := n.Names // by a tag in another spelling
	if slices.Contains(n.Names, name) {
		meant = []string{name}
	} else if strings.Contains(name, "sha256:") {
		meant = nil
	}
	for _, name := range meant {
		earlier, err := s.Blobs.images.Earlier(name)
		if err != nil {
			return nil, imageError(err)
		}
		out.Earlier = append(out.Earlier, earlier...)
	}
	return out, nil
}

func showImage(n *images.Named, d directory) *gavelv1.Image {
	out := &gavelv1.Image{
		Names: n.Names, Digest: n.Root(), ConfigBytes: uint64(n.Config.Size), Bytes: uint64(n.Bytes()), Source: n.Source, Platform: n.Platform,
		AddedBy: idBytes(n.AddedBy), AddedByName: d.Name(n.AddedBy), AddedWallMillis: n.AddedWallMillis,
	}
	for _, m := range n.Manifests {
		out.Manifests = append(out.Manifests, m.Digest)
	}
	for _, l := range n.Layers {
		sum := l.Sum()
		out.Layers = append(out.Layers, &gavelv1.ImageLayer{Digest: sum[:], Bytes: uint64(l.Size)})
	}
	return out
}

// RemoveImage implements the Farm service.
func (s *Server) RemoveImage(ctx context.Context, q *gavelv1.RemoveImageRequest) (*gavelv1.RemoveImageResponse, error) {
	id, admin, err := s.imageOwner(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Finder().Changed()
	root, err := s.Blobs.images.Unname(ctx, q.Name, id, admin)
	if err != nil {
		return nil, imageError(err)
	}
	return &gavelv1.RemoveImageResponse{Digest: root}, nil
}

// CollectImages implements the Farm service. An admin can garbage-collect any image. Any other account can collect only
// the images that it added. A former member of the farm cannot collect the images that it owned as a member.
func (s *Server) CollectImages(ctx context.Context, q *gavelv1.CollectImagesRequest) (*gavelv1.CollectImagesResponse, error) {
	id, admin, err := s.imageOwner(ctx)
	if err != nil {
		return nil, err
	}
	release, err := s.enter(s.pending, id)
	if err != nil {
		return nil, err
	}
	defer release()
	out := &gavelv1.CollectImagesResponse{}
	old := s.now().Add(-uploadTime)
	defer s.Finder().Changed()
	gone, err := s.Blobs.images.Collect(ctx, images.Collection{
		Dry: q.DryRun,
		Unwanted: func() (func(*images.Image) bool, error) {
			live, err := s.livePlatforms(ctx)
			return func(img *images.Image) bool { return !live[img.Root()] && (admin || s.Blobs.images.Owns(id, img)) }, err
		},
		Sweep: func(needed, gone map[string]bool) error {
			// Finish the collection even if the caller leaves.
			n, bytes, err := s.Blobs.imageBlobs.Collect(context.WithoutCancel(ctx), func(hash string, info fs.FileInfo) bool {
				// A blob that no image refers to may belong to an image that is being uploaded.
				return !needed[hash] && (gone[hash] || info.ModTime().Before(old))
			}, q.DryRun)
			out.Blobs, out.Bytes = uint64(n), uint64(bytes)
			return err
		},
	})
	if err != nil {
		return nil, imageError(fmt.Errorf("collecting images (the next collection will remove the rest): %w", err))
	}
	s.FSM.Read(func(st *raftfsm.State) {
		for _, img := range gone {
			out.Images = append(out.Images, showImage(&images.Named{Image: *img}, st))
		}
	})
	return out, nil
}

// markWait is how long a command that changes the farm's members waits for markMembersImages.
const markWait = 5 * time.Second

// markMembersImages marks the members' images as belonging to the farm. It runs before a command that may remove
// members. A failure does not stop the command, because the admin must always be able to remove a member.
func (s *Server) markMembersImages(ctx context.Context, m *build.Command) {
	if !s.isAdmin(m.Sender) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, markWait)
	defer cancel()
	if err := s.Blobs.images.MarkMembers(ctx); err != nil {
		s.Log.Warn("the members' images were not all marked, so a dropped member who stays a customer may change older images", "err", err)
	}
}

// isMember reports whether an account is a member of the farm now.
func (b *Blobs) isMember(account [32]byte) (is bool) {
	b.fsm.Read(func(st *raftfsm.State) { is = st.Admission(account) == raftfsm.AdmissionMember })
	return is
}

// TidyImages removes the local image blobs that no image refers to, unless an upload in progress may need them.
func (b *Blobs) TidyImages(ctx context.Context) error {
	old := time.Now().Add(-uploadTime)
	if err := b.images.Refresh(ctx); err != nil {
		return err
	}
	needed, err := b.images.Needed()
	if err == nil {
		_, _, err = b.imageBlobs.Collect(ctx, func(hash string, info fs.FileInfo) bool { return !needed[hash] && info.ModTime().Before(old) }, false)
	}
	return err
}

// livePlatforms returns the images that running builds need. It first waits until this
// node's state contains all entries that were committed before the call.
func (s *Server) livePlatforms(ctx context.Context) (map[string]bool, error) {
	if _, _, err := s.Consensus.Propose(ctx, nil); err != nil {
		return nil, status.Errorf(codes.Unavailable, "cannot confirm with the leader which builds are running: %v; try again", err)
	}
	live := make(map[string]bool)
	s.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			live[b.Terms.Platform] = true
		}
	})
	return live, nil
}

// ImageAccess returns the access rules for the gRPC server that serves image blobs. Any account that
// may submit builds may read and write all image blobs. A worker may read the images of its
// assignments.
func (b *Blobs) ImageAccess() visibility.Access { return imageAccess{b} }

type imageAccess struct{ blobs *Blobs }

// MayRead implements visibility.Access.
func (a imageAccess) MayRead(ctx context.Context, account [32]byte, d cas.Digest) (bool, error) {
	r := a.blobs.rightsOf(account)
	if r.writes {
		return true, nil
	}
	return a.blobs.assignedImage(ctx, r.images, d)
}

// MayWrite implements visibility.Access.
func (a imageAccess) MayWrite(ctx context.Context, account [32]byte, d cas.Digest) error {
	if a.blobs.rightsOf(account).job {
		return fmt.Errorf("%w: %s", visibility.ErrDenied, noImagesForJobs)
	}
	if a.blobs.rightsOf(account).writes {
		return a.blobs.checkRoom(ctx, recipient{requester: account}, d, false)
	}
	return fmt.Errorf("%w: only requesters and admins can own images; open an account first", visibility.ErrDenied)
}

// Grant implements visibility.Access. It only charges the blobs, because every requester may read images.
func (a imageAccess) Grant(ctx context.Context, account [32]byte, ds []cas.Digest) error {
	return a.blobs.accounts.Grant(ctx, storage.ChargeOwn.ID(account), ds)
}

// assignedImage reports whether d belongs to an image with one of these platforms.
func (b *Blobs) assignedImage(ctx context.Context, platforms []string, d cas.Digest) (bool, error) {
	for _, p := range platforms {
		img, err := b.images.Find(p)
		if errors.Is(err, images.ErrNotFound) {
			img, err = b.images.Fetch(ctx, p)
		}
		if errors.Is(err, images.ErrNotFound) {
			continue // the build runs on the host, or in an image that only the worker's container engine has
		}
		if err != nil {
			return false, err
		}
		if slices.Contains(img.Blobs(), d) {
			return true, nil
		}
	}
	return false, nil
}
