package commands

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/jobs"
)

// hasKey reports whether the JSON of a type has a key such as jobs[].cost.
func hasKey(of reflect.Type, key string) bool {
	first, rest, nested := strings.Cut(key, ".")
	first, listed := strings.CutSuffix(first, "[]")
	for _, field := range reflect.VisibleFields(of) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != first || listed && field.Type.Kind() != reflect.Slice {
			continue
		}
		inner := field.Type
		for inner.Kind() == reflect.Slice || inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		return !nested || hasKey(inner, rest)
	}
	return false
}

func TestJSONHasTheKeysThatTheManualPromises(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/CI.md")
	if err != nil {
		t.Fatal(err)
	}
	for name, of := range map[string]reflect.Type{
		"report": reflect.TypeFor[client.Report](), "run": reflect.TypeFor[jobs.Result](), "refusal": reflect.TypeFor[jsonError](),
	} {
		_, table, _ := strings.Cut(string(page), "| key of a "+name+" |")
		table, _, _ = strings.Cut(table, "\n\n")
		cells := regexp.MustCompile("(?m)^\\| `([^|]*)` \\|").FindAllStringSubmatch(table, -1)
		if len(cells) == 0 {
			t.Errorf("the page has no keys of a %s", name)
		}
		for _, cell := range cells {
			for key := range strings.SplitSeq(cell[1], "`, `") {
				if !hasKey(of, key) {
					t.Errorf("the JSON of a %s lacks the key %s", name, key)
				}
			}
		}
	}
}

func TestRefusalsPrintJSON(t *testing.T) {
	for _, name := range printsJSONErrors {
		var stdout, stderr bytes.Buffer
		status := Run(t.Context(), []string{name, "--no-such-flag", "--json"}, &stdout, &stderr)
		var got jsonError
		if err := json.Unmarshal(stdout.Bytes(), &got); err != nil || got.ExitStatus != status || status != client.ExitUsage || !strings.Contains(stderr.String(), got.Error) {
			t.Errorf("gavel %s exits with %d, and prints %q and %q", name, status, &stdout, &stderr)
		}
		stdout.Reset()
		Run(t.Context(), []string{name, "--no-such-flag", "--", "--json"}, &stdout, &stderr)
		if stdout.Len() > 0 {
			t.Errorf("gavel %s takes an argument for its own --json: %q", name, &stdout)
		}
	}
}
