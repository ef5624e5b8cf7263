package image

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/ociimage"
)

func allowCommand() *cobra.Command {
	return allowing(false, &cobra.Command{
		Use:   "allow REGISTRY",
		Short: "let the farm pull images from a registry",
		Long: `Lets the farm pull the images that actions name from a registry, or from the
repositories below a path of it. No registry is allowed by default.

  gavel image allow registry.example --farm farm
  gavel image allow registry.example:5000/team --farm farm

A coordinator pulls with the credentials that docker login has stored for its
user. Everybody who may submit builds can have an allowed image pulled, and can
read it then. gavel image allowed shows the list.

This needs the admin's key, keys/admin in the farm's directory.`,
	})
}

func disallowCommand() *cobra.Command {
	return allowing(true, &cobra.Command{
		Use:   "disallow REGISTRY",
		Short: "stop pulling images from a registry",
		Long: `Takes back what gavel image allow has allowed.

  gavel image disallow registry.example --farm farm

Images that were pulled stay until gavel image rm and gc remove them. Their tags
no longer follow the registry.

This needs the admin's key, keys/admin in the farm's directory.`,
	})
}

// allowing sets up c as a command that adds a registry to the farm's list of allowed registries or, with withdraw,
// removes it.
func allowing(withdraw bool, c *cobra.Command) *cobra.Command {
	c.Args = cli.Wants("REGISTRY")
	return connect.Command(c, connect.Admin, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		prefix, err := ociimage.ParsePrefix(call.Args[0])
		if err != nil {
			return cli.Usage("%v", err)
		}
		farm, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		registries := gavelv1.NewRegistriesClient(farm.CASConn())
		if list, err := registries.Allowed(ctx, &gavelv1.AllowedRegistriesRequest{}); withdraw && err == nil && !slices.Contains(list.Prefixes, prefix) {
			return cli.Refused(fmt.Errorf("%s is not in the list of allowed registries: %s", prefix, pullsFrom(list)))
		}
		list, err := registries.Allow(ctx, &gavelv1.AllowRegistryRequest{Prefix: prefix, Withdraw: withdraw})
		if err != nil {
			return registriesError(err)
		}
		call.Term.Print("%s", pullsFrom(list))
		return nil
	})
}

func pullsFrom(list *gavelv1.AllowedRegistries) string {
	if len(list.Prefixes) == 0 {
		return "the farm pulls no images: gavel image allow REGISTRY allows a registry"
	}
	return "the farm pulls images from " + strings.Join(list.Prefixes, ", ")
}

func registriesError(err error) error {
	switch status.Code(err) {
	case codes.PermissionDenied, codes.FailedPrecondition, codes.ResourceExhausted:
		return cli.Refused(refusal.Plain(err))
	}
	return fmt.Errorf("asking for the allowed registries: %w", refusal.Plain(err))
}

func allowedCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "allowed",
		Short: "show from which registries the farm pulls images",
		Long: `Shows the registries, or paths in them, from which the farm pulls the images
that actions name.

  gavel image allowed --farm farm`,
		Args: cli.Wants(),
	}, connect.Requester, "print a list as JSON", connect.First(func(ctx context.Context, farm *client.Farm, call *connect.Call) error {
		list, err := gavelv1.NewRegistriesClient(farm.CASConn()).Allowed(ctx, &gavelv1.AllowedRegistriesRequest{})
		if err != nil {
			return registriesError(err)
		}
		term := call.Term
		if call.JSON {
			return json.NewEncoder(term.Out).Encode(append([]string{}, list.Prefixes...))
		}
		term.Print("%s", pullsFrom(list))
		return nil
	}))
}
