package action

import (
	"errors"
	"slices"
	"testing"

	"gavel/cas"
)

func TestReportsAreSignedAndOverlapNoOutput(t *testing.T) {
	with := func(reports ...string) *Action {
		return &Action{Argv: []string{"make"}, Root: "host", TimeoutMillis: 1, InputRoot: cas.Of(nil), Outputs: []string{"out/app"}, Annexed: true, OnDisk: true, Reports: reports}
	}
	raw, command, err := with("junit.xml", "out/app.log").Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Decode(raw, command); err != nil || !got.OnDisk || !slices.Equal(got.NotCompared(), []string{"junit.xml", "out/app.log"}) {
		t.Errorf("decoded %+v: %v", got, err)
	}
	for _, reports := range [][]string{{"out"}, {"out/app"}, {"out/app/x"}, {"b", "a"}, {"../a"}} {
		if _, _, err := with(reports...).Encode(); !errors.Is(err, ErrMalformed) {
			t.Errorf("reports %q: %v", reports, err)
		}
	}
}
