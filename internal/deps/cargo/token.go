package cargo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// errNoToken says that the settings have no token for a registry.
var errNoToken = errors.New("your cargo settings have no token for this registry")

// names returns the names that the settings give to a registry. Names from environment variables come first.
func (s *settings) names(at source) []string {
	var out []string
	for name, r := range s.Registries {
		if known, err := registryAt(r.Index); err == nil && known == at {
			out = append(out, name)
		}
	}
	slices.SortFunc(out, func(a, b string) int {
		if va, vb := s.Registries[a].byVariable, s.Registries[b].byVariable; va != vb {
			if va {
				return -1
			}
			return 1
		}
		return strings.Compare(a, b)
	})
	return out
}

// token returns the value of the Authorization header for a registry. The error wraps errNoToken if there is none.
func (s *settings) token(ctx context.Context, at source) (string, error) {
	err := errNoToken
	for _, name := range s.names(at) {
		r := s.Registries[name]
		for _, provider := range s.providers(r) {
			token, perr := provide(ctx, provider, name, r, at)
			if perr == nil && token != "" {
				return token, nil
			}
			if perr != nil {
				err = perr
			}
		}
	}
	return "", err
}

// providers returns the credential provider commands for a registry, in the order in which cargo tries them.
func (s *settings) providers(r *registryData) [][]string {
	switch p := r.Provider.(type) {
	case string:
		return [][]string{strings.Fields(p)}
	case []any:
		words := make([]string, len(p))
		for i, w := range p {
			words[i] = fmt.Sprint(w)
		}
		return [][]string{words}
	}
	if len(s.Registry.GlobalProviders) == 0 {
		return [][]string{{"cargo:token"}}
	}
	var out [][]string
	for _, p := range slices.Backward(s.Registry.GlobalProviders) {
		out = append(out, strings.Fields(p))
	}
	return out
}

func provide(ctx context.Context, provider []string, name string, r *registryData, at source) (string, error) {
	switch {
	case len(provider) == 0 || provider[0] == "cargo:token":
		return r.Token, nil
	case provider[0] != "cargo:token-from-stdout" || len(provider) == 1:
		return "", fmt.Errorf("only cargo can get the token from the credential provider %s: run `cargo fetch --locked` in the project and submit again; gavel then uses cargo's cache", provider[0])
	case r.Provider != nil && !r.trusted:
		return "", fmt.Errorf("the project's settings specify a command that prints the token, but gavel does not run commands from a project: move credential-provider to your own settings")
	}
	args := slices.Clone(provider[2:])
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "{index_url}", at.address())
	}
	command := exec.CommandContext(ctx, provider[1], args...)
	command.Env = append(os.Environ(), "CARGO_REGISTRY_INDEX_URL="+at.address(), "CARGO_REGISTRY_NAME_OPT="+name)
	var complaint bytes.Buffer
	command.Stderr = &complaint
	out, err := command.Output()
	if err != nil {
		line, _, _ := strings.Cut(strings.TrimSpace(complaint.String()), "\n")
		return "", fmt.Errorf("the token command %s failed: %w: %.200s", provider[1], err, line)
	}
	return strings.TrimSpace(string(out)), nil
}
