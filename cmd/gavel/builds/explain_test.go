package builds

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/bazel/buildevents"
)

func TestArgumentsNameInvocationsActionsAndBuilds(t *testing.T) {
	third := &step{"5f2c91aa", new(uint32(3))}
	for args, want := range map[string]query{
		"":                             {},
		"7d1c09e2-77":                  {invocation: "7d1c09e2-77"},
		"7d1c09e2":                     {invocation: "7d1c09e2", build: &step{id: "7d1c09e2"}, either: true},
		"7d1c09e2 //a:b":               {invocation: "7d1c09e2", action: "//a:b"},
		"//a:b":                        {action: "//a:b"},
		"5f2c91aa/3":                   {build: third},
		"https://f/bazel/id?sort=time": {invocation: "id"},
		"https://f/bazel/id/action/ab": {invocation: "id", action: "ab"},

		"https://f/build/5f2c91aa/action/3?of=id": {invocation: "id", build: third},
	} {
		if got, err := parse(strings.Fields(args)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, %v", args, got, err)
		}
	}
	if _, err := parse([]string{"https://f/market"}); err == nil {
		t.Error("the link of another page is accepted")
	}
}

func TestShortIDsTellRunsApart(t *testing.T) {
	for id, want := range map[string]string{"7d1c09e2-77": "7d1c09e2", "gavel-run-YDQGJ6HGUYDBMPYG": "gavel-run-YDQGJ6HG"} {
		if got := shortInvocation(id); got != want {
			t.Errorf("%s is shown as %s, want %s", id, got, want)
		}
	}
}

// gavel explain, typed right after Bazel had ended, said that there was no such invocation.
func TestExplainWaitsForTheNotesOfAnInvocationThatHasJustEnded(t *testing.T) {
	notFound := refused(status.Error(codes.NotFound, "no such invocation"))
	for _, c := range []struct {
		name   string
		q      query
		arrive time.Duration
		before error // the answer until then; nil for the invocation before
		want   string
	}{
		{"the newest", query{}, buildevents.NotesPause, nil, "new"},
		{"by its id, on a busy farm", query{invocation: "7d1c09e2"}, buildevents.NotesPause + time.Second, notFound, "new"},
		{"its last action", query{action: "//app"}, buildevents.NotesPause + time.Second, refused(status.Error(codes.FailedPrecondition, "not sent")), "new"},
		{"one that never comes", query{invocation: "7d1c09e2"}, time.Minute, notFound, ""},
		{"a refusal is not repeated", query{}, time.Second, refused(status.Error(codes.PermissionDenied, "no account")), ""},
		{"a build does not wait", query{build: &step{id: "7d1c09e2"}}, time.Millisecond, nil, "old"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			e, err := whenNoted(t.Context(), c.q, func() (*gavelv1.Explanation, error) {
				switch {
				case time.Since(began) > c.arrive:
					return &gavelv1.Explanation{Invocation: "new"}, nil
				case c.before != nil:
					return nil, c.before
				}
				return &gavelv1.Explanation{Invocation: "old"}, nil
			})
			if e.GetInvocation() != c.want || c.want == "" && cli.StatusOf(err) != client.ExitUsage {
				t.Errorf("%s: got %q and %v, want %q", c.name, e.GetInvocation(), err, c.want)
			}
		})
	}
}
