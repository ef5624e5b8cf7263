package webui

import (
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/seal"
	"gavel/raftfsm/build"
)

// login is the session that the secret of a login link or of a cookie identifies. It never changes.
type login struct {
	key    build.ID         // the AccountID of the key that asked for it
	logKey *seal.PrivateKey // nil if it was withheld
	second *login           // a further account, or nil
	link   bool             // the secret is a link's, and does not work as a cookie
	made   time.Time
	ends   time.Time // by the wall clock, because the timer stops while the machine sleeps
	expiry *time.Timer
}

// covers reports whether login l already gives all the access that `link` would give. It is false if link has more than
// one account. l may be nil.
func (l *login) covers(link *login) bool {
	for each := l; each != nil; each = each.second {
		if each.key == link.key && each.logKey != nil {
			return link.second == nil
		}
	}
	return false
}

// logins stores the logins that this coordinator holds in memory, keyed by the digests of their secrets. The zero value
// is an empty store.
type logins struct {
	prefix string // of all secrets; see holderPrefix

	mu  sync.Mutex
	all map[[32]byte]*login
}

// add stores a new login, and returns its secret. A timer removes the login after `life`, so that no log key stays in
// memory longer than its login.
func (s *logins) add(l login, life time.Duration) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.makeRoom(l.key)
	if len(s.all) >= maxLogins {
		return "", status.Error(codes.ResourceExhausted, "this coordinator has too many logins; try again later")
	}
	if s.all == nil {
		s.all = make(map[[32]byte]*login)
	}
	secret := s.prefix + rand.Text()
	l.made, l.expiry = time.Now(), time.AfterFunc(life, func() { s.end(secret) })
	l.ends = l.made.Add(life)
	s.all[sha256.Sum256([]byte(secret))] = &l
	return secret, nil
}

// makeRoom ends the oldest login of a key that has too many logins. The caller holds mu.
func (s *logins) makeRoom(key build.ID) {
	var oldest [32]byte
	n := 0
	for digest, l := range s.all {
		if l.key != key {
			continue
		}
		if n++; n == 1 || l.made.Before(s.all[oldest].made) {
			oldest = digest
		}
	}
	if n >= maxLoginsEach {
		s.all[oldest].expiry.Stop()
		delete(s.all, oldest)
	}
}

// find returns the login of a link's or a cookie's secret, or nil.
func (s *logins) find(secret string, link bool) *login {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.all[sha256.Sum256([]byte(secret))]; l != nil && l.link == link && time.Now().Before(l.ends.Round(0)) {
		return l
	}
	return nil
}

// end removes a login, and reports whether it existed. Of several concurrent callers, at most one gets true.
func (s *logins) end(secret string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	digest := sha256.Sum256([]byte(secret))
	l, there := s.all[digest]
	if there {
		l.expiry.Stop()
		delete(s.all, digest)
	}
	return there
}
