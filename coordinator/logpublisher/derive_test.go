package logpublisher

import (
	"errors"
	"strings"
	"testing"

	"gavel/cas"
)

func TestBlobsThatCannotReadEnds(t *testing.T) {
	p := &Publisher{config: Config{Blobs: &blobs{}}}
	if _, err := p.readEnds(t.Context(), ID{}, cas.Of(nil)); !errors.Is(err, cas.ErrNotFound) || !strings.Contains(err.Error(), "the Ends method") {
		t.Errorf("got %v, want an error that names the missing method", err)
	}
}
