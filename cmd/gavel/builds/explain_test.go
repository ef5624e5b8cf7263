package builds

import (
	"reflect"
	"strings"
	"testing"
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
