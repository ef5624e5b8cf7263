package connect

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/durable"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file logs a CI job in to a farm, and logs it in again when its key may submit no more builds. It replaces only a
// key that gavel ci login wrote, and never one that still works or was logged out. Each login creates a new account
// with a new budget, which cannot read the builds of earlier logins.

const (
	// recordSuffix is appended to a key file's name to get the name of its login record.
	recordSuffix = ".login"
	// gitLabToken is the environment variable with GitLab's ID token. From the second login on, the token for login N is in
	// GAVEL_ID_TOKEN_N.
	gitLabToken = "GAVEL_ID_TOKEN"
	// ended is the prefix of the message with which the farm refuses an expired login. The wording is part of the released
	// rules, and cannot change.
	ended = "the key of this CI job has ended"
	// maxSkew is how far this machine's clock may lag behind the farm's.
	maxSkew = 5 * time.Minute
)

// record describes a CI job's login. It is stored next to the login's key file.
type record struct {
	Cluster [32]byte
	Key     [32]byte // SHA-256 of the key's line
	Until   time.Time
	Logins  int // of this job so far
}

// StartJobSession logs a CI job in: it exchanges the job's ID token for an account with the exported key in line. The caller must
// already have written that line to file.
func StartJobSession(ctx context.Context, term *cli.Terminal, farm, file, line string) error {
	r, err := exchange(ctx, term, farm, line, 1)
	if err != nil {
		return err
	}
	if err := r.write(file); err != nil {
		term.Say("warning: gavel will not log in again by itself: %v", err)
	}
	return nil
}

func exchange(ctx context.Context, term *cli.Terminal, farm, line string, logins int) (*record, error) {
	f, err := client.ConnectKey(ctx, farm, line)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	job, err := f.StartJob(ctx)
	if err != nil {
		return nil, cli.NotDone("the job has no account", err)
	}
	until := time.UnixMilli(job.UntilWallMillis)
	term.Say("this job is %s. It has %s credits, and can submit builds until %s UTC", job.Account, escrow.Credits(job.Budget), until.UTC().Format(time.TimeOnly))
	if job.Isolated {
		term.Say("it may run code from outside, so it is isolated: no other account gets its results")
	}
	return &record{Cluster: f.Cluster(), Key: sha256.Sum256([]byte(line)), Until: until, Logins: logins}, nil
}

func (r *record) write(file string) error {
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return durable.File{Temp: ".gavel-*"}.Write(file+recordSuffix, raw)
}

// keyFile returns the file that --key or the environment names.
func keyFile(key string) string { return cmp.Or(key, os.Getenv(logins.KeyVariable)) }

// read returns the record of a key file, or nil if gavel ci login did not write the key that the file has now.
func read(file string) (r *record) {
	raw, err := os.ReadFile(file + recordSuffix)
	if err != nil || json.Unmarshal(raw, &r) != nil || r == nil {
		return nil
	}
	if line, err := os.ReadFile(file); err != nil || sha256.Sum256([]byte(strings.TrimSpace(string(line)))) != r.Key {
		return nil
	}
	return r
}

// ForgetJobLogin deletes the login record of a key, so that the key is not renewed after a logout.
func ForgetJobLogin(key string) error {
	if read(keyFile(key)) == nil {
		return nil
	}
	return os.Remove(keyFile(key) + recordSuffix)
}

// JobSession holds the farm connections of one command that submits builds. It gains a connection each time a CI job logs
// in again. With a key that is not a CI job's, it has exactly one.
type JobSession struct {
	term      *cli.Terminal
	farm, key string

	mu     sync.Mutex
	record *record        // nil if the key cannot be replaced
	farms  []*client.Farm // the newest is the last
}

// AsJob connects to a farm like client.ConnectKey. If the key belongs to a CI login that has expired, it logs in
// again first.
func AsJob(ctx context.Context, term *cli.Terminal, farm, key string) (*JobSession, error) {
	s := &JobSession{term: term, farm: farm, key: key, record: read(keyFile(key))}
	return s, s.connect(ctx, s.endsWithin(0))
}

func (s *JobSession) endsWithin(d time.Duration) bool {
	return s.record != nil && time.Until(s.record.Until) <= d
}

func (s *JobSession) connect(ctx context.Context, renew bool) error {
	if renew {
		if err := s.renew(ctx); err != nil {
			return fmt.Errorf("the key of this CI job has ended, and a new login failed: %w. A longer job needs a rule with a longer --lifetime (gavel ci add)", err)
		}
	}
	f, err := client.ConnectKey(ctx, s.farm, s.key)
	if err == nil {
		s.farms = append(s.farms, f)
	}
	return err
}

// renew logs in with a new key, and puts that into the key's file for the job's later commands.
func (s *JobSession) renew(ctx context.Context) error {
	logins, file := s.record.Logins+1, keyFile(s.key)
	if os.Getenv(gitLabToken) != "" { // a token is good once, and GitLab gives all of them at the job's start
		name := fmt.Sprintf("%s_%d", gitLabToken, logins)
		if os.Getenv(name) == "" {
			return cli.Refused(fmt.Errorf("the job has no token %s under id_tokens", name))
		}
		if err := os.Setenv(gitLabToken, os.Getenv(name)); err != nil {
			return err
		}
	}
	line, err := client.NewJobKey(s.record.Cluster)
	if err != nil {
		return err
	}
	s.term.Say("the job's login has ended, so gavel logs in again")
	r, err := exchange(ctx, s.term, s.farm, line, logins)
	if err != nil {
		return err
	}
	s.record = r
	return errors.Join(durable.File{Temp: ".gavel-*"}.Write(file, []byte(line+"\n")), r.write(file))
}

// Farm returns the newest connection.
func (s *JobSession) Farm() *client.Farm {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.farms[len(s.farms)-1]
}

// Submit calls submit with a connection whose login has not expired. If the farm refuses because the login has expired
// meanwhile, Submit logs in again and repeats the call once.
func (s *JobSession) Submit(ctx context.Context, submit func(*client.Farm) error) error {
	f, err := s.currentFarm(ctx, nil)
	if err != nil {
		return err
	}
	refusal := submit(f)
	if !loginEnded(refusal) {
		return refusal
	}
	next, err := s.currentFarm(ctx, f)
	if err != nil || next == f {
		return cmp.Or(err, refusal)
	}
	return submit(next)
}

// loginEnded reports whether the farm refused a build because the job's login has ended.
func loginEnded(err error) bool {
	refused, ok := errors.AsType[*api.RefusedError](err)
	return ok && refused.Code == build.CodeNotAllowed && strings.HasPrefix(refused.Detail, ended)
}

// currentFarm returns the newest connection to the farm. If the CI job's login has expired, it first logs in again.
//
// The argument `refused` is nil, or a connection whose login the farm has just called expired. If that is the newest
// connection, the farm's clock may be ahead of this machine's. currentFarm then also renews a login that ends within
// maxSkew.
func (s *JobSession) currentFarm(ctx context.Context, refused *client.Farm) (_ *client.Farm, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.endsWithin(0) || refused == s.farms[len(s.farms)-1] && s.endsWithin(maxSkew) {
		err = s.connect(ctx, true)
	}
	return s.farms[len(s.farms)-1], err
}

// Close closes all connections. The newest login lasts until gavel ci logout.
func (s *JobSession) Close() {
	for _, f := range s.farms {
		f.Close()
	}
}
