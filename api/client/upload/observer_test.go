package upload

import (
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

func TestTheSizeOfAnUploadIsADetail(t *testing.T) {
	var said, details strings.Builder
	transfer := &Transfer{To: &Observer{Say: files.SayTo(&said), Detail: files.SayTo(&details)}, Verb: Uploading}
	if transfer.End(true); said.Len() > 0 || details.Len() == 0 {
		t.Errorf("Say got %q, and Detail %q", &said, &details)
	}
	transfer.To.Detail = nil
	if transfer.End(true); said.String() != details.String() {
		t.Errorf("without Detail, Say got %q", &said)
	}
}
