package cli

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
)

// Packing a large image said nothing for minutes.
func TestLongWorkShowsItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said bytes.Buffer
		term := &Terminal{Err: &said, Live: true}
		stop := term.During(t.Context(), "the image has been read")
		time.Sleep(3500 * time.Millisecond)
		stop()
		if text := said.String(); !strings.Contains(text, "the image has been read for 3s") || !strings.HasSuffix(text, clearLine) {
			t.Errorf("it shows %q", text)
		}
	})
}

func TestPulse(t *testing.T) {
	var err bytes.Buffer
	p := &pulse{term: &Terminal{Err: &err}, prefix: "ab: "}
	p.Show(&gavelv1.Build{State: "running", Winner: "worker-1"})
	p.since = time.Now().Add(-2 * time.Minute)
	p.beat()
	if err.String() != "ab: worker-1 has been building for 2m\n" {
		t.Errorf("it says %q", &err)
	}
}
