package operating

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"gavel/api"
	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
)

// The jobs of a rule once went on logging in after the admin had dropped the rule's payer.
func TestJobsOfADroppedPayerCannotLogIn(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	f.Colleagues("acme", "stays", "leaves")
	issuer := issuertest.New(t)
	gitHub := append(accept(f, issuer, "github", "--payer", "leaves"), issuer.Runner("push", "refs/heads/main")...)
	gitLab := accept(f, issuer, "gitlab", "--payer", "leaves")
	logIn := func(code int, text string) {
		t.Helper()
		token := issuer.Token("gavel:"+strings.TrimPrefix(gitLab[1], "GAVEL_CLUSTER="), issuertest.GitLab("push", "main"))
		for _, env := range [][]string{gitHub, append(gitLab, "GAVEL_ID_TOKEN="+token)} {
			says(t, code, text, env, "ci", "login", filepath.Join(t.TempDir(), "key"))
		}
	}
	logIn(client.ExitDone, "")
	f.Cli(client.ExitDone, "account", "admit", "acme", "--drop", "leaves")
	logIn(client.ExitUsage, "leaves, who pays for this CI job, is not admitted")
	f.Cli(client.ExitDone, "ci", "add", "other", "--github", "acme/app", "--branch", "main", "--issuer", issuer.URL, "--payer", "stays")
	says(t, client.ExitDone, "", gitHub, "ci", "login", filepath.Join(t.TempDir(), "key"))
}

// strangerKey is a key that the farm has never seen.
type strangerKey struct {
	private ed25519.PrivateKey
	pkix    []byte
}

func newStrangerKey() (k strangerKey, err error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return k, err
	}
	k.private = private
	k.pkix, err = x509.MarshalPKIXPublicKey(public)
	return k, err
}

func (k strangerKey) PublicPKIX() []byte              { return k.pkix }
func (k strangerKey) Sign(msg []byte) ([]byte, error) { return ed25519.Sign(k.private, msg), nil }

// filler is a payload of nearly the largest size.
type filler []byte

func (f *filler) Code(c *wire.Coder) { c.Blob((*[]byte)(f), len(*f)) }

// strangerCommand returns the nth command of a stranger: of each kind that a newcomer may send, and of others.
func strangerCommand(k strangerKey, name string, n int) (build.Type, wire.Record) {
	switch n % 5 {
	case 0:
		return build.TypeOpen, &build.Open{Key: k.pkix, Name: name}
	case 1:
		use := &build.TokenUse{Key: k.pkix, ExpiresWallMillis: time.Now().Add(time.Minute).UnixMilli()}
		rand.Read(use.Token[:])
		return build.TypeReserveToken, use
	case 2:
		return build.TypeJoinWorker, &build.JoinWorker{Key: k.pkix, Name: name, Machine: name}
	case 3:
		return build.TypeRegister, &build.Register{Key: k.pkix, Name: name, Pool: "default", Operator: name, Machine: name, Slots: 1}
	}
	text := make(filler, build.MaxPayloadBytes-8)
	return build.Type(1 + n/5%100), &text
}

// logBytes returns the size of a coordinator's transparency log.
func logBytes(t *testing.T, dir string) (total int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		if errors.Is(err, fs.ErrNotExist) { // the coordinator has replaced a partial tile
			return nil
		}
		if err == nil && !e.IsDir() {
			total += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return total
}

// awaitLog waits until the log has so many builds, and all entries before them.
func awaitLog(t *testing.T, f *farmtest.Farm, builds uint64) {
	t.Helper()
	f.Audits()
	farmtest.Eventually(t, func() bool {
		var r audit.Report
		f.Ask(&r, "audit")
		return r.Builds == builds && r.Newer == audit.Newer{} && r.Unpublished == 0
	}, "the log lacks entries of %d builds", builds)
}

// Once every command of a stranger went into the log, with up to 64 KiB of her text.
func TestStrangersFillNeitherTheStateNorTheLog(t *testing.T) {
	const strangers, commandsEach, atOnce, limit = 250, 40, 4, 1_000_000
	f := farmtest.New(t, "--private", "--workers", "3")
	accept(f, issuertest.New(t), "gitlab") // so that reservations are proposed
	f.Submit(farmtest.Honest).Report(client.ExitDone)
	awaitLog(t, f, 1)
	endpoints, log := f.File().Endpoints, filepath.Join(f.Dir, "coordinator-1", "tlog")
	before := logBytes(t, log)

	var flood errgroup.Group
	var taken atomic.Int64
	flood.SetLimit(atOnce)
	var member *farmtest.Submission
	for i := range strangers {
		if i == strangers/10 {
			member = f.Submit("echo meanwhile >out")
		}
		flood.Go(func() error {
			k, err := newStrangerKey()
			if err != nil {
				return err
			}
			c, err := api.Dial(t.Context(), api.Options{Endpoints: endpoints[i%len(endpoints):][:1], Signer: k})
			if err != nil {
				return err
			}
			defer c.Close()
			for n := range commandsEach {
				kind, payload := strangerCommand(k, fmt.Sprint("stranger-", i), i*commandsEach+n)
				receipt, err := c.Do(t.Context(), kind, payload)
				if receipt == nil {
					return fmt.Errorf("a %v command got no receipt: %w", kind, err)
				}
				if receipt.Index != 0 {
					taken.Add(1)
				}
			}
			return nil
		})
	}
	member.Report(client.ExitDone)
	if err := flood.Wait(); err != nil {
		t.Fatal(err)
	}
	f.Submit("echo afterwards >out").Report(client.ExitDone)
	awaitLog(t, f, 3)

	// A command that the state takes adds one record, and no record of an account or a reservation has 1,000 bytes.
	grown, state := logBytes(t, log)-before, 1000*taken.Load()
	t.Logf("%d of %d commands were proposed. With two builds the log grew by %d bytes, and the state by less than %d", taken.Load(), strangers*commandsEach, grown, state)
	if grown <= 0 || grown+state >= limit {
		t.Errorf("the log and the state grew by %d bytes, want less than %d", grown+state, limit)
	}
}
