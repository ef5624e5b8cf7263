package keys

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"gavel/api/seal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/verify/keys"
)

func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "keys",
		Short: "make, show and change keys",
		Long: `Makes, shows and changes the keys of requesters, workers and coordinators.

  gavel keys new alice         # writes alice (0600) and alice.pub
  gavel keys show alice        # its account, fingerprint and public key
  gavel keys export alice      # the key as one line, for another machine
  gavel keys token --total 50  # a token for Bazel on another machine
  gavel keys revoke worker-3   # by the admin: the key is refused from now on
  gavel keys rotate alice alice-2 --key alice  # replace a key by a new one
  gavel keys history           # which keys were revoked or replaced

Each account belongs to a key: its id is the SHA-256 of its first public key.`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
			return cli.Usage("the subcommand is missing: gavel keys new, show, export, token, revoke, rotate or history")
		}),
	}
	c.AddCommand(newCommand(), showCommand(), revokeCommand(), rotateCommand(), vouchCommand(), historyCommand(), exportCommand(), tokenCommand())
	return c
}

// shownKey is the JSON output of gavel keys.
type shownKey struct {
	Path        string `json:"path"`
	Account     string `json:"account,omitempty"` // hex, of signing keys
	Fingerprint string `json:"fingerprint,omitempty"`
	PublicKey   string `json:"public_key"` // PEM of signing keys, hex of sealing keys
}

func (k *shownKey) print(w io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(k)
	}
	if k.Account != "" {
		fmt.Fprintf(w, "account      %s\nfingerprint  %s\n", k.Account, k.Fingerprint)
	}
	_, err := fmt.Fprintln(w, k.PublicKey)
	return err
}

func shownSigner(path string, pkix []byte) *shownKey {
	id := keys.ID(pkix)
	return &shownKey{
		Path: path, Account: hex.EncodeToString(id[:]), Fingerprint: keys.Fingerprint(id),
		PublicKey: string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: pkix})),
	}
}

func newCommand() *cobra.Command {
	var algorithm string
	var sealing, encrypt, asJSON bool
	c := &cobra.Command{
		Use:   "new FILE",
		Short: "make a key",
		Long: `Makes a new signing key. The private key goes to FILE, which only you can read,
and the public key to FILE.pub. An existing file is never overwritten.

  gavel keys new alice
  gavel keys new alice --passphrase

With --passphrase the private key is encrypted, in the format that cosign reads
and writes. You are asked for the passphrase now, and each time the key is used.
For programs that run unattended, the passphrase can come from GAVEL_PASSWORD,
from a file that GAVEL_PASSWORD_FILE names, or from an open file descriptor
whose number is in GAVEL_PASSWORD_FD.

With --seal it makes an X25519 key instead. Logs, and openings of bids that are
left with the coordinators, are encrypted to such keys.`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, args []string) error {
			if sealing && encrypt {
				return cli.Usage("--seal and --passphrase cannot be used together: --seal keys are read by unattended programs, where nobody can type a passphrase")
			}
			if sealing {
				k, err := newSealKey(args[0])
				if err != nil {
					return cli.Refused(err)
				}
				return k.print(c.OutOrStdout(), asJSON)
			}
			if a := keys.Algorithm(algorithm); a != keys.Ed25519 && a != keys.ECDSAP256 {
				return cli.Usage("there is no algorithm %q: give %s or %s", algorithm, keys.Ed25519, keys.ECDSAP256)
			}
			s, err := newSigningKey(args[0], keys.Algorithm(algorithm), encrypt)
			if err != nil {
				return cli.Refused(err)
			}
			return shownSigner(args[0], s.Public).print(c.OutOrStdout(), asJSON)
		}),
	}
	c.Flags().StringVar(&algorithm, "algorithm", string(keys.Ed25519), "ed25519 or ecdsa-p256")
	c.Flags().BoolVar(&encrypt, "passphrase", false, "encrypt the private key with a passphrase")
	c.Flags().BoolVar(&sealing, "seal", false, "make an X25519 key, for encrypted logs and openings")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}

func newSigningKey(path string, algorithm keys.Algorithm, encrypt bool) (*keys.Signer, error) {
	if !encrypt {
		return keys.Create(path, algorithm)
	}
	passphrase, err := keys.Passphrase(path, true)
	if err != nil {
		return nil, err
	}
	defer clear(passphrase)
	return keys.CreateEncrypted(path, algorithm, passphrase)
}

func newSealKey(path string) (*shownKey, error) {
	k, err := seal.GenerateKey()
	if err != nil {
		return nil, err
	}
	if err := seal.WriteKey(path, k); err != nil {
		return nil, err
	}
	public := k.Public()
	return &shownKey{Path: path, PublicKey: hex.EncodeToString(public[:])}, nil
}

func showCommand() *cobra.Command {
	var asJSON bool
	c := &cobra.Command{
		Use:   "show FILE",
		Short: "show a key's account and public key",
		Long: `Shows the account, the fingerprint and the public key of a signing key.

  gavel keys show alice

FILE is a file that gavel keys new wrote, its .pub, or a KMS URI. The command asks
no farm, so it shows the account that this key would open. If the key has replaced
another, gavel keys history NAME shows its account.`,
		Args: cli.Wants("FILE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if raw, err := farmdir.ReadFile(args[0], farmdir.MaxPublicKeyBytes); err == nil {
				if public, err := keys.ParsePublic(raw); err == nil {
					pkix, err := keys.PKIX(public)
					if err != nil {
						return err
					}
					return shownSigner(args[0], pkix).print(c.OutOrStdout(), asJSON)
				}
			}
			s, err := logins.LoadKey(ctx, args[0])
			if err != nil {
				return cli.Refused(err)
			}
			return shownSigner(s.File, s.PublicPKIX()).print(c.OutOrStdout(), asJSON)
		}),
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return c
}
