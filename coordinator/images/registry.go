package images

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/base/caches"
	"gavel/internal/base/hostos"
	"gavel/internal/base/printable"
	"gavel/internal/ociimage"
)

// ErrNotFound is wrapped if no image has the name or digest. gavel image list shows all images.
var ErrNotFound = errors.New("the farm has no such image")

// ErrTaken is wrapped if the name belongs to another account, or to a former member. Choose another name.
var ErrTaken = errors.New("the name is taken")

// ErrFull is wrapped if the account or the farm has as many images as it may have. Remove
// names and run gavel image gc.
var ErrFull = errors.New("no room for another image")

const (
	// maxImages and maxNames limit a farm's images and names, because a listing must fit into one message. maxAccountImages
	// and maxAccountNames are the limits for one account.
	maxImages        = 2048
	maxNames         = 4096
	maxAccountImages = 512
	maxAccountNames  = 1024
	// maxSourceBytes bounds the text about an image's origin.
	maxSourceBytes = 1024
	// admission is the longest time from a call of Use, which marks an image as needed by a new build, until that build
	// appears in the farm state. It is twice the timeout of a Raft proposal.
	admission = 20 * time.Second
)

// Image is the record of a container image: the digests of its config and layers, and who added it.
type Image struct {
	Config   cas.Digest   `json:"config"`
	Layers   []cas.Digest `json:"layers"` // uncompressed, oldest first
	Platform string       `json:"platform"`
	Source   string       `json:"source"`
	// AddedBy is the account that uploaded the image. AddedWallMillis is the coordinator's wall time at the upload.
	AddedBy         [32]byte `json:"added_by"`
	AddedWallMillis int64    `json:"added_wall_millis"`
	// ByMember is true if the account AddedBy was a member of the farm when it added the image, or at some later time.
	ByMember bool `json:"by_member,omitempty"`
	// Manifests are the digests of OCI manifests and indexes that also identify the image. Only Manifests and ByMember
	// change after the record is written.
	Manifests []Manifest `json:"manifests,omitempty"`
}

// Root returns the digest by which builds name the image.
func (i *Image) Root() string { return "sha256:" + i.Config.Hash }

// Blobs returns the digests of its config and layers, without repeats.
func (i *Image) Blobs() []cas.Digest { return cas.Unique(append([]cas.Digest{i.Config}, i.Layers...)) }

// Bytes returns the size of all its blobs.
func (i *Image) Bytes() int64 {
	total := int64(0)
	for _, d := range i.Blobs() {
		total += d.Size
	}
	return total
}

// Named is an image with its names, sorted.
type Named struct {
	Image
	Names []string
}

// name is the content of a name's file.
type name struct {
	Name  string   `json:"name"`
	Hash  string   `json:"hash"` // of the config
	Owner [32]byte `json:"owner"`
	// ByMember is set if Owner has been a member of the farm since it took the name.
	ByMember bool `json:"by_member,omitempty"`
	// Earlier lists the hashes that the name pointed to before, the newest first. Their images may have been removed.
	Earlier []string `json:"earlier,omitempty"`
}

// Registry stores the images and their names in a directory:
//
//	records/HASH.json  an Image, HASH its config's; its modification time is its last use
//	names/HEX.json     a name in hex, pointing at a record
//	allowed/HEX.json   a registry from which the farm pulls
//	pulls/             temporary files of pulls
//	revisions/…        where the registry is mirrored: the last change of each of these files
//	lock               held while anything is changed
//
// It is safe for concurrent use, by several processes too.
type Registry struct {
	// Damaged lists the damaged files that Mirror has replaced.
	Damaged []error
	// Collected, if set, is called after another coordinator has garbage-collected images. It must remove this machine's
	// blobs for which freed returns true. Set it before calling Mirror.
	Collected func(ctx context.Context, freed func(hash string, used time.Time) bool) error
	// IsMember, unless nil, reports whether an account is a member of the farm now. Set it before the registry is used.
	IsMember func(account [32]byte) bool

	dir      string
	mirrored *mirrored // nil in a shared directory

	changing sync.Mutex // held together with the lock file, which only excludes other processes
	known    caches.LRU[string, knownImage]
	roots    caches.LRU[string, string] // by the digests of manifests
}

// knownImage is a record that was read, with the size of its file.
type knownImage struct {
	*Image
	fileBytes int64
}

// Open opens the registry in dir and creates the directory if necessary.
func Open(dir string) (*Registry, error) {
	for _, d := range []string{dir, filepath.Join(dir, "records"), filepath.Join(dir, "names"), filepath.Join(dir, "allowed")} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			return nil, fmt.Errorf("opening the image registry: %w", err)
		}
	}
	known := caches.NewLRU[string, knownImage](maxImages)
	roots := caches.NewLRU[string, string](maxImages)
	return &Registry{dir: dir, known: known, roots: roots}, nil
}

// TempDir returns where pulls keep their temporary files, on the disk of the images.
func (r *Registry) TempDir() string { return filepath.Join(r.dir, "pulls") }

// change runs f while no other goroutine or process changes the registry.
func (r *Registry) change(ctx context.Context, f func() error) error {
	r.changing.Lock()
	defer r.changing.Unlock()
	lock, err := os.OpenFile(filepath.Join(r.dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return fmt.Errorf("locking the image registry: %w", err)
	}
	defer lock.Close() // this also releases the lock
	if err := hostos.Lock(ctx, lock); err != nil {
		return fmt.Errorf("locking the image registry: %w", cmp.Or(ctx.Err(), err))
	}
	if err := f(); err != nil {
		return err
	}
	return r.replicate(ctx)
}

// Put records an image and gives it the name n. The name must be free or belong to the account `by`, unless admin is
// set. Put calls `stored` to check that the image's blobs exist, and returns its error. No garbage collection runs
// during that call.
func (r *Registry) Put(ctx context.Context, n string, img *Image, by [32]byte, admin bool, stored func() error) error {
	if err := ociimage.CheckName(n); err != nil {
		return err
	}
	return r.put(ctx, n, img, by, admin, time.Unix(0, 0), stored) // the name keeps the image; no build has used it yet
}

// put implements Put without checking the form of the name. An empty name records the image without a name.
func (r *Registry) put(ctx context.Context, n string, img *Image, by [32]byte, admin bool, used time.Time, stored func() error) error {
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	img.Source = shownSource(img.Source)
	return r.change(ctx, func() error {
		all, err := r.names()
		if err != nil {
			return err
		}
		if err := r.mayTake(all, n, by, admin); err != nil && n != "" {
			return err
		}
		if err := stored(); err != nil {
			return err
		}
		if err := r.addRecord(img, by, used); err != nil || n == "" {
			return err
		}
		// A crash between the two writes leaves a record without a name, which is collected
		// later.
		next := name{Name: n, Hash: img.Config.Hash, Owner: by, ByMember: r.isMember(by)}
		if at := slices.IndexFunc(all, func(x name) bool { return x.Name == n }); at >= 0 {
			next.Earlier = slices.DeleteFunc(append([]string{all[at].Hash}, all[at].Earlier...), func(hash string) bool { return hash == next.Hash })
			next.Earlier = next.Earlier[:min(len(next.Earlier), ociimage.MaxEarlier)]
		}
		return r.set(r.nameFile(n), &next)
	})
}

// shownSource cuts an image's source to maxSourceBytes, and makes it safe for a terminal.
func shownSource(text string) string { return printable.Spaced(text[:min(len(text), maxSourceBytes)]) }

func (r *Registry) mayTake(all []name, n string, by [32]byte, admin bool) error {
	if i := slices.IndexFunc(all, func(x name) bool { return x.Name == n }); i >= 0 && (admin || r.mayChange(all[i], by) == nil) {
		return nil
	}
	own, same := 0, spellings(n)
	for _, x := range all {
		if slices.Contains(same, x.Name) && !admin {
			if err := r.mayChange(x, by); err != nil {
				return fmt.Errorf("%w, or you can choose another name", err)
			}
		}
		if x.Owner == by {
			own++
		}
	}
	if len(all) >= maxNames || own >= maxAccountNames {
		return fmt.Errorf("%w: the farm has %d image names, and %d belong to this account; the limits are %d per farm and %d per account. Remove some names with gavel image rm",
			ErrFull, len(all), own, maxNames, maxAccountNames)
	}
	return nil
}

// checkImageQuota returns an error if the account or the farm has reached its limit of images.
func (r *Registry) checkImageQuota(by [32]byte) error {
	all, err := r.records()
	if err != nil {
		return err
	}
	own := 0
	for i := range all {
		if all[i].AddedBy == by {
			own++
		}
	}
	if len(all) >= maxImages || own >= maxAccountImages {
		return fmt.Errorf("%w: the farm has %d images, and %d belong to this account; the limits are %d per farm and %d per account. Remove some images with gavel image rm, then run gavel image gc",
			ErrFull, len(all), own, maxImages, maxAccountImages)
	}
	return nil
}

// Unname removes a name and returns the image that it named.
func (r *Registry) Unname(ctx context.Context, n string, by [32]byte, admin bool) (root string, err error) {
	if err := r.Refresh(ctx); err != nil {
		return "", err
	}
	err = r.change(ctx, func() error {
		var x name
		err := r.read(r.nameFile(n), &x)
		if ref, bad := ociimage.ParseReference(n); errors.Is(err, ErrNotFound) && bad == nil && ref.Digest == "" {
			err = r.read(r.nameFile(ref.Source()), &x) // a pulled tag
		}
		if err != nil {
			return fmt.Errorf("%w: %q", err, n)
		}
		if err := r.mayChange(x, by); err != nil && !admin {
			return err
		}
		root = "sha256:" + x.Hash
		if err := r.remove(r.nameFile(x.Name)); err != nil {
			return fmt.Errorf("removing an image name: %w", err)
		}
		return disk.SyncDir(filepath.Join(r.dir, "names"))
	})
	return root, err
}

// Use returns the image with a digest, for a caller that is about to submit a build in that image. It protects the
// image from garbage collection until the build has had time to enter the farm state.
func (r *Registry) Use(ctx context.Context, root string) (img *Image, err error) {
	if _, err := r.Fetch(ctx, root); err != nil {
		return nil, err
	}
	// Look again, because a collection may have ended between the first look and the lock.
	err = r.change(ctx, func() error {
		if img, err = r.Find(root); err != nil {
			return err
		}
		return r.recordUse(img)
	})
	return img, err
}

// NamesOf lists an image's names, sorted.
func (r *Registry) NamesOf(img *Image) ([]string, error) {
	all, err := r.names()
	if err != nil {
		return nil, err
	}
	return namesOf(all, img), nil
}

func namesOf(all []name, img *Image) (names []string) {
	for _, x := range all {
		if x.Hash == img.Config.Hash {
			names = append(names, x.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Earlier returns the digests that a name pointed to before, the newest first. Removing a name clears this history.
func (r *Registry) Earlier(n string) (roots []string, err error) {
	var x name
	err = r.read(r.nameFile(n), &x)
	for _, hash := range x.Earlier {
		roots = append(roots, "sha256:"+hash)
	}
	return roots, err
}

// Find returns an image by a name or by its digest, "sha256:…".
func (r *Registry) Find(ref string) (*Image, error) {
	hash, ok := strings.CutPrefix(ref, "sha256:")
	if !ok {
		if ociimage.CheckName(ref) != nil && !isPulled(ref) {
			return nil, fmt.Errorf("%w: %q", ErrNotFound, ref)
		}
		var x name
		if err := r.read(r.nameFile(ref), &x); err != nil {
			return nil, fmt.Errorf("%w: %q", err, ref)
		}
		hash = x.Hash
	}
	if b, err := hex.DecodeString(hash); err != nil || len(b) != 32 || hex.EncodeToString(b) != hash {
		return nil, fmt.Errorf("%w: %q", ErrNotFound, ref)
	}
	// Any coordinator may have collected it meanwhile, or given it another digest.
	info, unseen := os.Lstat(r.recordFile(hash))
	if known, ok := r.known.Get(hash); ok && unseen == nil && info.Size() == known.fileBytes {
		return known.Image, nil
	}
	img, err := r.record(hash)
	if err != nil {
		return nil, fmt.Errorf("%w: %q", err, ref)
	}
	if unseen == nil {
		r.known.Add(hash, knownImage{img, info.Size()})
	}
	return img, nil
}

// List returns all images, by first name and then digest; those without a name last.
func (r *Registry) List() ([]Named, error) {
	all, err := r.records()
	if err != nil {
		return nil, err
	}
	names, err := r.names()
	if err != nil {
		return nil, err
	}
	out := make([]Named, len(all))
	for i := range all {
		out[i] = Named{Image: *all[i], Names: namesOf(names, all[i])}
	}
	slices.SortFunc(out, func(a, b Named) int {
		if c := cmp.Compare(min(1, len(b.Names)), min(1, len(a.Names))); c != 0 {
			return c
		}
		return cmp.Or(slices.Compare(a.Names, b.Names), strings.Compare(a.Config.Hash, b.Config.Hash))
	})
	return out, nil
}

// records returns all images, by digest.
func (r *Registry) records() ([]*Image, error) {
	files, err := os.ReadDir(filepath.Join(r.dir, "records"))
	if err != nil {
		return nil, fmt.Errorf("listing images: %w", err)
	}
	var all []*Image
	for _, f := range files {
		hash, ok := strings.CutSuffix(f.Name(), ".json")
		if !ok {
			continue
		}
		img, err := r.record(hash)
		if errors.Is(err, ErrNotFound) {
			continue // collected meanwhile
		}
		if err != nil {
			return nil, err
		}
		all = append(all, img)
	}
	return all, nil
}
