package coordinator

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/node/backup"
	"gavel/internal/store/kv"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// The keys of one machine's programs open the logs of their builds, and a coordinator that joins does not get them.
func TestAnotherCoordinatorGetsNoLocalKeysByABackup(t *testing.T) {
	c := newCluster(t, 2)
	first, second := c.configs[0], c.configs[1]
	adminKey := filepath.Join(filepath.Dir(first.Genesis), "admin.key")
	admin, err := keys.Load(t.Context(), adminKey)
	check(t, err)
	c.genesis.Rules = build.NewestRules
	check(t, c.genesis.Sign(admin.Sign))
	check(t, WriteGenesis(first.Genesis+"-newest", c.genesis))
	for i := range c.configs {
		c.configs[i].Genesis += "-newest"
		c.start(i)
	}
	c.ready(0)
	self, err := keys.Load(t.Context(), first.Key)
	check(t, err)
	other, err := keys.Load(t.Context(), second.Key)
	check(t, err)
	as := func(key *keys.Signer, audience string) gavelv1.MembershipClient {
		conn, err := grpc.NewClient(first.self().Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithPerRPCCredentials(api.NewCredentials(c.genesis.Digest(), audience, commandKey{key})))
		check(t, err)
		t.Cleanup(func() { conn.Close() })
		return gavelv1.NewMembershipClient(conn)
	}
	for _, audience := range []string{api.AudienceFarm, api.AudienceNode(other.ID)} { // the second has seen these
		eventually(t, "the admin's token for "+audience+" is refused", func() bool {
			stream, err := as(admin, audience).Backup(t.Context(), &gavelv1.BackupRequest{})
			if err == nil {
				_, err = stream.Recv()
			}
			if err == nil {
				t.Fatalf("the admin's token for %s gets a backup", audience)
			}
			return status.Code(err) == codes.Unauthenticated
		})
	}
	for path, want := range map[string]bool{adminKey: true, first.Key: true, second.Key: false} {
		key, err := keys.Load(t.Context(), path)
		check(t, err)
		client := as(key, api.AudienceNode(self.ID))
		var file bytes.Buffer
		eventually(t, "a backup is whole", func() bool { // a slow machine may elect again meanwhile
			file.Reset()
			stream, err := client.Backup(t.Context(), &gavelv1.BackupRequest{})
			for err == nil {
				var part *gavelv1.BackupPart
				part, err = stream.Recv()
				file.Write(part.GetData())
			}
			if status.Code(err) == codes.PermissionDenied {
				t.Fatal(err)
			}
			return errors.Is(err, io.EOF)
		})
		head, err := backup.Read(&file, func(backup.File, io.Reader) error { return nil })
		check(t, err)
		if has := func(name string) bool { return slices.Contains(head.Keys, name) }; has(farmdir.KeyLocal) != want || has(farmdir.KeyLocalLog) != want || !has(farmdir.KeyCluster) {
			t.Errorf("%s gets the keys %v", filepath.Base(path), head.Keys)
		}
	}
}

// A backup linked a table that the scrub had found damaged, and succeeded.
func TestABackupRefusesADamagedEngine(t *testing.T) {
	c, flip := filledCluster(t)
	dir := c.configs[0].StoreDir()
	db, err := kv.Open(dataformat.Engine(dir), kv.Options{})
	check(t, err)
	defer db.Close()
	flip(0)
	found := db.Scrub(func(int64) bool { return true })
	w := &backupWriter{node: &node{stores: &stores{dir: dir, here: directory{db: db}}}}
	if err := w.copyEngine(t.Context()); found == nil || !errors.Is(err, db.Damage()) {
		t.Errorf("the scrub finds %v, and the backup ends with %v", found, err)
	}
}
