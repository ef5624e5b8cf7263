package builds

import (
	"context"
	"errors"
	"strings"
	"testing"

	"gavel/api"
	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

func TestOneFailureDoesNotStopOtherCancellations(t *testing.T) {
	answers := map[string]error{"late": cli.Refused(errors.New("it is settled")), "odd": errors.New("no report"), "gone": api.ErrNoCluster}
	for _, c := range []struct {
		names, tried, says string
		code               int
	}{
		{"late", "late", "it is settled", client.ExitUsage},
		{"a late odd b", "a late odd b", "late: it is settled\nodd: no report", client.ExitUsage},
		{"a gone b c", "a gone", "gone: " + api.ErrNoCluster.Error() + "\n2 of the 4 builds were not tried", client.ExitNoFarm},
	} {
		var tried []string
		err := cancelEach(t.Context(), strings.Fields(c.names), func(_ context.Context, name string) error {
			tried = append(tried, name)
			return answers[name]
		})
		if err == nil || err.Error() != c.says || cli.StatusOf(err) != c.code || strings.Join(tried, " ") != c.tried {
			t.Errorf("cancelling %s tries %v and returns %q, want %+v", c.names, tried, err, c)
		}
	}
}
