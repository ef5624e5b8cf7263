package login

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

// Command returns the command gavel login.
func Command() *cobra.Command {
	var key, cluster, farm, open string
	var web, noLogs bool
	c := &cobra.Command{
		Use:   "login ADDRESS | --web",
		Short: "remember a farm and your key for it, or log a browser in",
		Long: `Remembers a farm by its address, and your key for it. Commands without --farm then
use this farm.

  gavel login farm.example:7300
  gavel login farm.example:7300 --key mykey --cluster ID
  gavel login farm.example:7300 --cluster ID --open alice  # a new buyer

ADDRESS is HOST:PORT of a coordinator; write commas between several. The key is
a line that gavel keys export printed. It has the farm's id in it, and a server
that cannot show that it is this farm is refused. You are asked for the line, so
that it does not stay in your shell's history. It can also come from GAVEL_KEY,
or from standard input. If your farm has a new address, log in there and give no
key: you keep the one that is saved.

A key in a file, such as gavel keys new makes, does not have the farm's id. Give
the id with --cluster; gavel cluster status prints it where the farm is. If a
private farm has not admitted your key, you are told what to ask its admin for.

--open also opens an account, and says how it gets credits. Unless you give a key,
it makes one in your configuration directory. It never replaces a key, so you can
repeat the command.

Which farm a command uses: that of --farm, else of GAVEL_FARM, else ./farm if
there is one, else that of login. Which key: that of --key, else of GAVEL_KEY,
else that of login or, for a farm's directory, the farm's requester.

Both are kept in gavel/login.json in your configuration directory (~/.config),
which only you can read. gavel logout forgets them.` + webHelp,
		Args: func(c *cobra.Command, args []string) error {
			switch {
			case !web && noLogs:
				return cli.Usage("--no-logs needs --web. To log in to a farm: gavel login ADDRESS")
			case web && open != "":
				return cli.Usage("--web takes no --open: run gavel login ADDRESS --cluster ID --open NAME first, then gavel login --web")
			case web && cluster != "":
				return cli.Usage("--web takes no --cluster: run gavel login ADDRESS --cluster ID first, then gavel login --web")
			case farm != "", web && len(args) == 0:
				return cli.Wants()(c, args)
			}
			return cli.Wants("ADDRESS")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if len(args) > 0 {
				farm = args[0]
			}
			if web {
				return loginWeb(ctx, cli.NewTerminal(c), farm, key, !noLogs)
			}
			at := &logins.Place{Addresses: farmdir.Addresses(farm), Named: true}
			if at.Addresses == nil {
				return cli.Usage("%q is not a farm's address: give HOST:PORT, such as farm.example:7300", farm)
			}
			if cluster != "" {
				var err error
				if at.Cluster, err = logins.ParseCluster(cluster); err != nil {
					return cli.Usage("--cluster: %v", err)
				}
			}
			text, err := cmp.Or(key, os.Getenv(logins.KeyVariable)), error(nil)
			if c.Flags().Changed("open") {
				text, err = keyForAccount(ctx, at.Cluster, open, text)
			} else {
				text, err = askKey(c, at, text)
			}
			if err != nil {
				return err
			}
			return login(ctx, cli.NewTerminal(c), at, text, open)
		}),
	}
	c.Flags().StringVar(&key, "key", "", "your key, a `FILE`; a line of gavel keys export belongs in $GAVEL_KEY, because other users see what is given here (default: $GAVEL_KEY, else you are asked)")
	c.Flags().StringVar(&cluster, "cluster", "", "the farm's `ID`, if the key does not have it")
	c.Flags().StringVar(&open, "open", "", "also open an account of this `NAME`, with a new key unless you give one")
	c.Flags().BoolVar(&web, "web", false, "print a one-time link that logs a browser in to the farm's pages")
	c.Flags().BoolVar(&noLogs, "no-logs", false, "with --web: do not give the coordinator the key of your builds' logs")
	cli.FarmFlag(c, &farm)
	return c
}

// maxLineBytes limits the line that askKey reads. An exported key or a file path is far shorter.
const maxLineBytes = 4096

// askKey reads the key from the terminal, without showing it, or from standard input. Without an answer it takes the
// key of the saved login, and then the server at `at` must prove that it is that login's farm.
func askKey(c *cobra.Command, at *logins.Place, given string) (string, error) {
	if given != "" {
		return given, nil
	}
	saved, farm := savedKey(at)
	if in, ok := c.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		if saved != "" {
			fmt.Fprintf(c.ErrOrStderr(), "if farm %x has moved to this address, press Enter to keep your key\n", farm[:4])
		}
		fmt.Fprint(c.ErrOrStderr(), "key, as `gavel keys export` printed it (it is not shown): ")
		raw, err := term.ReadPassword(int(in.Fd()))
		fmt.Fprintln(c.ErrOrStderr())
		given = string(raw)
		if err != nil {
			return "", cli.Refused(fmt.Errorf("reading the key: %w", err))
		}
	} else {
		given, _ = bufio.NewReader(io.LimitReader(c.InOrStdin(), maxLineBytes)).ReadString('\n') // the last line may have no end
	}
	if given = strings.TrimSpace(given); given == "" && saved != "" {
		at.Cluster = farm
		return saved, nil
	} else if given == "" {
		return "", cli.Usage("no key was given: paste the line that `gavel keys export` printed, or name a file with --key")
	}
	return given, nil
}

// savedKey returns the key and the farm of the saved login, unless the user has named another farm's id.
func savedKey(at *logins.Place) (key string, farm [32]byte) {
	l, _ := logins.ReadLogin() // a new login replaces a damaged one
	if l == nil {
		return "", farm
	}
	farm, _ = logins.ParseCluster(l.Cluster) // ReadLogin has checked it
	if cmp.Or(at.Cluster, farm) != farm {
		return "", farm
	}
	return l.Key, farm
}

// login connects to a farm and, if it answers, saves its addresses, its cluster id and the user's key for later
// commands. It first opens the account `open`, unless that name is empty.
func login(ctx context.Context, t *cli.Terminal, at *logins.Place, key, open string) error {
	own, err := logins.LoadKey(ctx, key)
	if err != nil {
		return cli.Refused(fmt.Errorf("%w. The login was not saved", err))
	}
	if own.File != "" && !strings.Contains(own.File, "://") {
		if key, err = filepath.Abs(own.File); err != nil {
			return err
		}
	}
	f, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Info(ctx)
	if err != nil {
		return err
	}
	if open != "" {
		if err := openOnce(ctx, f, t, own, open); err != nil {
			return err
		}
	}
	id := f.Cluster()
	l := &logins.Login{Farm: withCoordinators(at.Addresses, info.Coordinators), Cluster: hex.EncodeToString(id[:]), Key: key}
	path, err := l.Write()
	if err != nil {
		return cli.Refused(fmt.Errorf("the login could not be saved: %w", err))
	}
	t.Say("commands without --farm use the farm %x at %s from now on. %s has its address and your key", id[:4], at, path)
	if named := farmdir.Named(""); named != "" {
		t.Say("here they still use %s, because GAVEL_FARM or the directory farm counts more", named)
	}
	account.Newcomer(ctx, f, t, own)
	if open != "" {
		account.SayHowToBuy(ctx, f, t)
	}
	return nil
}

// withCoordinators appends to addresses each coordinator address that is usable from another machine and is not listed
// yet.
func withCoordinators(addresses []string, coordinators []*gavelv1.Coordinator) []string {
	for _, m := range coordinators {
		if usableRemotely(m.Address) && !slices.Contains(addresses, m.Address) {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// usableRemotely reports whether a coordinator's address can be used from another machine. Loopback and unspecified
// addresses cannot.
func usableRemotely(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && host != "localhost" && (ip == nil || !ip.IsLoopback() && !ip.IsUnspecified())
}

// LogoutCommand returns the command gavel logout.
func LogoutCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "logout",
		Short: "forget the farm and the key of gavel login",
		Long: `Forgets the farm and the key that gavel login remembered. A key in a file of its
own stays there. The account stays too: gavel keys revoke takes a key out of use.

  gavel logout`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error {
			there, err := logins.Forget()
			if err != nil {
				return cli.Refused(fmt.Errorf("the saved login could not be removed: %w", err))
			}
			if !there {
				cli.NewTerminal(c).Say("nobody was logged in")
			}
			return nil
		}),
	}
}
