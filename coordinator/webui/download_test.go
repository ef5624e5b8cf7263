package webui

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"gavel/coordinator/revokedstreams"
)

func TestADownloadBreaksOffWhenItsReaderLosesAccess(t *testing.T) {
	var refusal error
	ctx := revokedstreams.Track(t.Context())
	revokedstreams.Require(ctx, revokedstreams.Admission, [32]byte{}, func() error { return refusal })
	out := httptest.NewRecorder()
	defer func() {
		if end := recover(); end != http.ErrAbortHandler || out.Body.String() != "before" {
			t.Errorf("the reader got %q, and the download ended with %v", out.Body, end)
		}
	}()
	_ = attach(ctx, out, "file", func(to io.Writer) error {
		_, _ = io.WriteString(to, "before")
		refusal = errors.New("dropped")
		_, err := io.WriteString(to, "after")
		return err
	})
}
