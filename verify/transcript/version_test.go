package transcript

import (
	"errors"
	"strings"
	"testing"

	"gavel/raftfsm/build"
)

// An older verifier called a newer transcript "not a canonical encoding", which sounds like a forgery.
func TestANewerTranscriptAsksForAnUpgrade(t *testing.T) {
	_, err := Judge([]byte{build.TranscriptVersion + 1}, [32]byte{}, build.Certificate{}, Trust{GroupKeys: make([][96]byte, 1)})
	if !errors.Is(err, ErrUnusable) || !strings.Contains(err.Error(), "upgrade gavel") {
		t.Errorf("got %v", err)
	}
}
