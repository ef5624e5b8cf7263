package cargo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"gavel/internal/deps/fetch"
)

// cratesIODownloads is the base URL of crate files on crates.io. The index of crates.io gives the same URL, so this
// constant saves a request.
const cratesIODownloads = "https://static.crates.io/crates"

// downloads holds the URL template, credentials and proxy settings for downloading crates from one registry.
type downloads struct {
	template string // URL, or one with markers for name, version and hash
	header   http.Header
	via      func(address string) fetch.Via
}

// sourceOf returns the download location of a crate.
func (d *downloads) sourceOf(c *crate) fetch.Source {
	prefix := indexPrefix(c.name)
	markers := strings.NewReplacer(
		"{crate}", c.name, "{version}", c.version, "{sha256-checksum}", c.sum.Hex,
		"{prefix}", prefix, "{lowerprefix}", strings.ToLower(prefix),
	)
	address := markers.Replace(d.template)
	if address == d.template {
		address += "/" + c.name + "/" + c.version + "/download"
	}
	return fetch.Source{URL: address, Header: d.header, Via: d.via(address)}
}

// queryDownloads asks a registry for the download URL of its crates. It sends a token only if the registry requires one.
func (s *settings) queryDownloads(ctx context.Context, web *fetch.Client, at source) (*downloads, error) {
	via := s.via(ctx)
	if at == cratesIO {
		return &downloads{template: cratesIODownloads, via: via}, nil
	}
	config := fetch.Source{URL: at.at + "/config.json"}
	config.Via = via(config.URL)
	text, err := web.Get(ctx, []fetch.Source{config}, maxIndexConfigBytes)
	token, terr := "", error(nil)
	if err != nil && errors.Is(err, fetch.ErrUnknown) {
		if token, terr = s.token(ctx, at); terr != nil {
			return nil, s.noToken(at, terr)
		}
		config.Header = http.Header{"Authorization": {token}}
		text, err = web.Get(ctx, []fetch.Source{config}, maxIndexConfigBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("its config.json cannot be fetched: %w", err)
	}
	var says struct {
		Downloads string `json:"dl"`
		Private   bool   `json:"auth-required"`
	}
	if err := json.Unmarshal(text, &says); err != nil || says.Downloads == "" {
		return nil, fmt.Errorf("its config.json has no download URL for crates: is %s/ an index URL?", at)
	}
	d := &downloads{template: says.Downloads, via: via}
	if !says.Private {
		return d, nil
	}
	if token == "" {
		if token, terr = s.token(ctx, at); terr != nil {
			return nil, s.noToken(at, terr)
		}
	}
	d.header = http.Header{"Authorization": {token}}
	return d, nil
}

func (s *settings) noToken(at source, err error) error {
	if !errors.Is(err, errNoToken) {
		return fmt.Errorf("the registry needs a token: %w", err)
	}
	name := "NAME"
	if names := s.names(at); len(names) > 0 {
		name = names[0]
	}
	return fmt.Errorf("the registry needs a token, but %w: run `cargo login --registry %s`", err, name)
}
