package upload

import (
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

func TestTheSizeOfAnUploadIsADetail(t *testing.T) {
	var said, details strings.Builder
	transfer := &Transfer{To: &Observer{Say: files.SayTo(&said), Detail: files.SayTo(&details)}, Verb: Uploading}
	transfer.End(true)
	if said.Len() > 0 || details.Len() == 0 {
		t.Errorf("Say got %q, and Detail %q", &said, &details)
	}
	transfer.To.Detail = nil
	transfer.End(true)
	if said.String() != details.String() {
		t.Errorf("without Detail, Say got %q", &said)
	}
}
