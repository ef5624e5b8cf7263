package kube

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"gavel/api"
	"gavel/internal/base/recoveryids"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

const (
	// keySuffix follows the account's name in an entry that has a line of gavel keys export.
	keySuffix = ".key"
	// recoveriesEntry has the ids of the farm's recoveries, one on each line.
	recoveriesEntry = "recoveries"
)

// ErrNoAdminKey says that the Secret with the keys has no key of the admin yet.
var ErrNoAdminKey = errors.New("the admin's key is missing")

func (r *Release) keys(ctx context.Context) (*Secret, error) {
	return r.readSecret(ctx, r.Name+"-keys")
}

// HasKeys reports whether the Secret has an admin's key, which shows that a farm was founded.
func (r *Release) HasKeys(ctx context.Context) (bool, error) {
	s, err := r.keys(ctx)
	return err == nil && len(s.Data[farmdir.KeyAdmin+keySuffix]) > 0, err
}

// Admin returns the admin's key as a line of gavel keys export, and the place of the farm at these addresses.
func (r *Release) Admin(ctx context.Context, addresses []string) (at *logins.Place, line string, err error) {
	s, err := r.keys(ctx)
	if err != nil {
		return nil, "", err
	}
	entry := farmdir.KeyAdmin + keySuffix
	line = strings.TrimSpace(string(s.Data[entry]))
	if line == "" {
		return nil, "", fmt.Errorf("%w in the Secret %s. The first coordinator of a new farm writes it. For an older farm, make that Secret from your file %s", ErrNoAdminKey, s.Name, entry)
	}
	cluster, err := clusterOf(ctx, line)
	if err != nil {
		return nil, "", fmt.Errorf("%s in the Secret %s: %w", entry, s.Name, err)
	}
	at = &logins.Place{Addresses: addresses, Cluster: cluster, NoProxy: true}
	for word := range strings.FieldsSeq(string(s.Data[recoveriesEntry])) {
		id, err := recoveryids.Parse(word)
		if err != nil {
			return nil, "", fmt.Errorf("%s in the Secret %s: %w", recoveriesEntry, s.Name, err)
		}
		at.Recoveries = append(at.Recoveries, id)
	}
	return at, line, nil
}

// clusterOf returns the id of the farm that an exported key belongs to.
func clusterOf(ctx context.Context, line string) ([32]byte, error) {
	if logins.Shown(line) == line {
		return [32]byte{}, errors.New("want the line of gavel keys export")
	}
	key, err := logins.LoadKey(ctx, line)
	if err != nil {
		return [32]byte{}, err
	}
	return key.Cluster, nil
}

// SaveKeys puts the keys of the admin and the requester into the Secret, if the coordinator's directory has them, and
// also the recoveries that the directory has accepted.
//
// A key of the same farm stays, because the admin may have replaced it. Any other entry of that name moves to a name of
// its own, because the backups of a former farm need its key.
func (r *Release) SaveKeys(ctx context.Context, dir farmdir.Dir) error {
	var farm api.Options
	if err := dir.Trust(&farm); err != nil {
		return err
	}
	s, err := r.keys(ctx)
	if err != nil {
		return err
	}
	changes := map[string][]byte{}
	for _, name := range []string{farmdir.KeyAdmin, farmdir.KeyRequester} {
		if _, err := os.Stat(dir.Key(name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		entry := name + keySuffix
		held := strings.TrimSpace(string(s.Data[entry]))
		if cluster, _ := clusterOf(ctx, held); cluster == farm.Cluster { // what is no key belongs to no farm
			continue
		}
		line, err := logins.Export(ctx, dir.Key(name), farm.Cluster)
		if err != nil {
			return err
		}
		changes[entry] = []byte(line + "\n")
		if held != "" {
			changes[unusedEntry(s, "former-", "-"+entry)] = s.Data[entry]
		}
	}
	recoveries := string(s.Data[recoveriesEntry])
	for _, id := range recoveryids.Accepted(string(dir)) {
		if text := fmt.Sprintf("%x", id); !strings.Contains(recoveries, text) {
			recoveries = strings.TrimSpace(recoveries+"\n"+text) + "\n"
			changes[recoveriesEntry] = []byte(recoveries)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return r.Change(ctx, s, changes)
}

// unusedEntry returns the name with the lowest number between prefix and suffix that the Secret does not have.
func unusedEntry(s *Secret, prefix, suffix string) string {
	for number := 1; ; number++ {
		if name := fmt.Sprint(prefix, number, suffix); s.Data[name] == nil {
			return name
		}
	}
}
