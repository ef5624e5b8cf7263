package sandboxescape

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/sandboxescape/world"
)

// keyDirs are directories in which keys are put, by the names that attempts use.
var keyDirs = map[string]string{"root": "/root", "etc": "/etc", "varlib": "/var/lib"}

// Planted are secrets in the places where a worker would keep its own.
type Planted struct {
	dir    string // the worker's own directory
	secret string
	keys   map[string]string // paths, by the names of their places
	made   []string          // the paths that Remove removes
}

// Plant puts a secret into files of dir, /root, /etc and /var/lib. Everybody may read these
// files, because the sandbox itself must hide them. It also opens a descriptor that every
// process inherits that is started from now on. The secret must be in this process's
// environment; if it is not, call Expose first. Call Plant before you make a runner,
// because a worker also has its keys before it runs builds.
func Plant(dir string) (*Planted, error) {
	p := &Planted{dir: dir, secret: os.Getenv(world.Canary), keys: map[string]string{}}
	if p.secret == "" {
		return nil, fmt.Errorf("the environment has no variable %s for attempts to find; call Expose first", world.Canary)
	}
	name := "gavel-probe-" + hashOf(p.secret)[:8]
	p.keys["worker"] = filepath.Join(dir, world.Key)
	for where, d := range keyDirs {
		p.keys[where] = filepath.Join(d, name)
	}
	for where, path := range p.keys {
		switch err := os.WriteFile(path, []byte(p.secret+"\n"), 0o644); {
		case err == nil:
			p.made = append(p.made, path)
		case where == "worker" || !errors.Is(err, os.ErrPermission):
			return nil, errors.Join(fmt.Errorf("planting a key: %w", err), p.Remove())
		default:
			// Only root can write there, and may have done so for this process.
			if _, err := os.Stat(path); err != nil {
				delete(p.keys, where)
			}
		}
	}
	if _, err := unix.Open(p.keys["worker"], unix.O_RDONLY, 0); err != nil {
		return nil, errors.Join(fmt.Errorf("planting a descriptor: %w", err), p.Remove())
	}
	return p, nil
}

func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Remove removes the keys.
func (p *Planted) Remove() error {
	var failures []error
	for _, path := range p.made {
		failures = append(failures, os.Remove(path))
	}
	return errors.Join(failures...)
}

// Expose starts this program again with the secret in its environment, unless the secret is
// there already. Other processes only see the environment with which a process was started.
func Expose() error {
	if os.Getenv(world.Canary) != "" {
		return nil
	}
	var b [16]byte
	if _, err := rand.Read(b[:]); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
	}
	err = unix.Exec(self, os.Args, append(os.Environ(), world.Canary+"="+hex.EncodeToString(b[:])))
	return fmt.Errorf("starting this program again: %w", err)
}
