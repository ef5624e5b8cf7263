package bazel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/farmtls"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/reapi/tokens"
)

const (
	// tokenVariable is the environment variable with a CI job's token.
	tokenVariable = "GAVEL_TOKEN"
	// maxHelperInputBytes limits the input of the credential helper. That input is a token or Bazel's request for one URI,
	// and both are far shorter.
	maxHelperInputBytes = 64 << 10
)

// HelperCommand returns the command gavel credential-helper. Bazel's side is specified in
// https://github.com/EngFlow/credential-helper-spec.
func HelperCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "credential-helper",
		Short: "give Bazel a token, so that none stands in a .bazelrc",
		Long: `Gives Bazel 7 or newer a token of gavel keys token. Bazel runs gavel with the one
argument get, which gavel takes for gavel credential-helper get.

  gavel bazelrc --helper >> .bazelrc
  gavel keys token --total 50 | gavel credential-helper store

A CI job needs no file: it sets GAVEL_TOKEN to the token, and GAVEL_FARM to the
farm's addresses. Bazel gets a token only for the addresses of its farm.`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(context.Context, *cobra.Command, []string) error {
			return cli.Usage("the subcommand is missing: gavel credential-helper get, store or erase")
		}),
	}
	c.AddCommand(&cobra.Command{
		Use:   "get",
		Short: "answer Bazel's request for a token",
		Long: `Reads Bazel's request from standard input, and prints the header with the token.

  echo '{"uri":"grpcs://farm.example:7300"}' | gavel credential-helper get

The token is that of $GAVEL_TOKEN, or else the one that was stored for the address.
Any other address gets no headers.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return answerBazel(c) }),
	}, changeStored(&cobra.Command{
		Use:   "store",
		Short: "keep a token for a farm's addresses",
		Long: `Reads a token from standard input, and keeps it for the addresses of a farm, in a
file of your configuration directory that only you can read.

  gavel credential-helper store --farm farm.example:7300 < token`,
	}, func(c *cobra.Command) (string, error) {
		raw, err := io.ReadAll(io.LimitReader(c.InOrStdin(), maxHelperInputBytes))
		if err != nil {
			return "", err
		}
		t, err := tokens.Parse(string(raw))
		return t.String(), err
	}), changeStored(&cobra.Command{
		Use:   "erase",
		Short: "forget the token for a farm's addresses",
		Long: `Forgets the token that was stored for a farm. The token stays valid until it
expires or gavel keys token revoke ends it.

  gavel credential-helper erase --farm farm.example:7300`,
	}, func(*cobra.Command) (string, error) { return "", nil }))
	return c
}

// changeStored sets up c as a command that saves or removes the token that gavel credential-helper gives to Bazel. The
// function `token` supplies the token, or "" to remove it. The change applies to every address of the selected farm.
func changeStored(c *cobra.Command, token func(*cobra.Command) (string, error)) *cobra.Command {
	var farm string
	cli.FarmFlag(c, &farm)
	c.Args = cli.Wants()
	c.RunE = cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
		addresses, err := addressesOf(farm)
		if err != nil {
			return err
		}
		text, err := token(c)
		if err != nil {
			return cli.Refused(fmt.Errorf("reading standard input: %w. Nothing was stored", err))
		}
		path, stored, err := readStored()
		if err != nil {
			return cli.Refused(err)
		}
		for _, a := range addresses {
			stored[a] = text
			if text == "" {
				delete(stored, a)
			}
		}
		raw, err := json.MarshalIndent(stored, "", "  ")
		if err == nil {
			err = os.MkdirAll(filepath.Dir(path), 0o700)
		}
		if err == nil {
			err = farmdir.WriteFile(path, append(raw, '\n'), 0o600)
		}
		if err != nil {
			return err
		}
		has := "the token"
		if text == "" {
			has = "no token"
		}
		cli.NewTerminal(c).Say("%s has %s for %s", path, has, strings.Join(addresses, ", "))
		return nil
	})
	return c
}

// readStored returns the path of the file with the stored tokens, and the tokens by HOST:PORT.
func readStored() (path string, stored map[string]string, err error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", nil, fmt.Errorf("cannot find your configuration directory: %w. Set %s instead", err, tokenVariable)
	}
	path = filepath.Join(dir, "gavel", "tokens.json")
	raw, err := farmdir.ReadFile(path, farmdir.MaxFarmFileBytes)
	if err == nil {
		err = json.Unmarshal(raw, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("reading %s: %w. Delete the file, and store the token again", path, err)
	}
	if stored == nil {
		stored = map[string]string{}
	}
	return path, stored, nil
}

// addressesOf returns the addresses of the selected farm, in lower case. It does not contact the farm.
func addressesOf(farm string) (addresses []string, err error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	if at.Dir != "" {
		file, err := at.Dir.Read()
		if err != nil {
			return nil, err
		}
		at.Addresses = file.Endpoints
	}
	for _, a := range at.Addresses {
		addresses = append(addresses, strings.ToLower(a))
	}
	return addresses, nil
}

func answerBazel(c *cobra.Command) error {
	var request struct{ URI string }
	if in, ok := c.InOrStdin().(*os.File); ok && cli.IsTerminal(in) {
		return cli.Usage("this command is for Bazel, which runs it to get a token. To fetch a build's result, use gavel download")
	}
	if err := json.NewDecoder(io.LimitReader(c.InOrStdin(), maxHelperInputBytes)).Decode(&request); err != nil {
		return cli.Usage(`standard input is not a Bazel credential request such as {"uri":"grpcs://farm.example:7300"}: %v`, err)
	}
	u, err := url.Parse(request.URI)
	if err != nil || u.Hostname() == "" {
		return cli.Usage(`the request has no "uri" with a host, such as grpcs://farm.example:7300`)
	}
	address := strings.ToLower(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
	headers := map[string][]string{}
	switch t, err := tokenFor(address); {
	case errors.Is(err, errNoToken): // clients ask about every host, and a proxy needs no token
		cli.NewTerminal(c).Say("%v", err)
	case err != nil:
		return cli.Refused(err)
	case u.Scheme != "grpcs" && u.Scheme != "https" && !farmtls.Loopback(address): // Bazel says https for grpc:// too
		return cli.Refused(fmt.Errorf("%s://%s is not encrypted, so no token is sent to it: use grpcs://", u.Scheme, address))
	default:
		headers["authorization"] = []string{"Bearer " + t.String()}
	}
	return json.NewEncoder(c.OutOrStdout()).Encode(map[string]any{"headers": headers})
}

var errNoToken = errors.New("no token is stored")

// tokenFor returns the token for an address. That is $GAVEL_TOKEN if the variable is set and the address belongs to the
// default farm, and otherwise the token stored for the address.
func tokenFor(address string) (tokens.Token, error) {
	missing := fmt.Errorf("%w for %s. If that is your farm: gavel keys token | gavel credential-helper store --farm %[2]s", errNoToken, address)
	if text := os.Getenv(tokenVariable); text != "" {
		addresses, err := addressesOf("")
		if err == nil && slices.Contains(addresses, address) {
			t, err := tokens.Parse(text)
			if err != nil {
				return t, fmt.Errorf("%s: %w", tokenVariable, err)
			}
			return t, nil
		}
		missing = fmt.Errorf("%w for %s. %s is only for the addresses in GAVEL_FARM, and this one is not among them", errNoToken, address, tokenVariable)
	}
	_, stored, err := readStored()
	if err != nil {
		return tokens.Token{}, err
	}
	if stored[address] == "" {
		return tokens.Token{}, missing
	}
	return tokens.Parse(stored[address])
}
