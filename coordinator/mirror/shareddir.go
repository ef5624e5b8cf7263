package mirror

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// Earlier is a store in the directory that coordinators of earlier releases share instead of mirroring. Its methods work like those of Local.
type Earlier interface {
	Version(key string, used time.Time) (uint64, error)
	Open(ctx context.Context, key string, from uint64) (content io.ReadCloser, size int64, err error)
	Put(ctx context.Context, items []Item) error
}

// Share lets this node work beside older coordinators, which share a directory and do not mirror. The directory counts as
// those coordinators' copy: each write also goes to it, and each lookup reads it first. `stores` holds the directory's
// stores by name. A nil map ends the sharing.
func (m *Mirror) Share(stores map[string]Earlier) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.earlier = stores
}

func (m *Mirror) shared() map[string]Earlier {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.earlier
}

// shares reports whether an error shows that a coordinator uses the shared directory instead of mirroring.
func (m *Mirror) shares(err error) bool {
	return status.Code(err) == codes.Unimplemented && m.shared() != nil
}

// Unmirrored names the other members whose Mirror service has not yet answered a check. They may still use the shared directory.
func (m *Mirror) Unmirrored() (names []string) {
	for _, of := range m.config.Members.Others() {
		m.peer(of.ID, func(p *peerState) {
			if !p.mirrors {
				names = append(names, of.Name)
			}
		})
	}
	return names
}

// syncShared syncs items between this machine and the shared directory, so that both have the newer version of each.
func (s *Store) syncShared(ctx context.Context, keys ...string) error {
	old := s.mirror.shared()[s.name]
	if old == nil {
		return nil
	}
	now := time.Now()
	for _, key := range keys {
		here, err := s.local.Version(key, now)
		there, failed := old.Version(key, now)
		switch err = errors.Join(err, failed); {
		case err == nil && here > there:
			err = copyItem(ctx, s.local, old, key, there)
		case err == nil && there > here:
			err = copyItem(ctx, old, s.local, key, here)
		}
		if err != nil && !errors.Is(err, cas.ErrNotFound) && !errors.Is(err, cas.ErrDigestMismatch) { // ignore swept and damaged items
			return s.wrapLocalError(err)
		}
	}
	return nil
}

// copyItem copies an item from the store `from` to the store `to`. version is the version that `to` has now.
func copyItem(ctx context.Context, from, to Earlier, key string, version uint64) error {
	r, _, err := from.Open(ctx, key, version)
	if err != nil {
		return err
	}
	defer r.Close()
	return to.Put(ctx, []Item{{Key: key, From: version, Content: r}})
}
