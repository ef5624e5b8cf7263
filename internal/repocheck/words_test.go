package repocheck

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// replacedWords maps words that a user must not meet to the field's own.
var replacedWords = map[string]string{
	`domains?`:                "operator or machine",
	`annex(es)?`:              "reports or side outputs",
	`deviat(e[sd]?|ions?)`:    "violation",
	`figures`:                 "metrics or measurements",
	`mend(s|ed|ing)?`:         "repair",
	`fallen`:                  "refuted",
	`(lays?|laid) out`:        "materialise",
	`door|habits|purse|shelf`: "front end, estimator, budget or store",
	`ordered`:                 "requested or sorted",
	`gatherer`:                "batcher",
}

// keptWords lists the files whose texts may have a replaced word.
var keptWords = map[string]string{
	"raftfsm/auction/bid.go":           storedText,
	"raftfsm/auction/stake.go":         storedText,
	"raftfsm/build/run_sideoutputs.go": storedText,
	"raftfsm/build/pool.go":            storedText,
	"raftfsm/build/verdict_rows.go":    storedText,
	"internal/lab/cases/rules.go":      "it lists the fields of a released JSON format",
	"internal/lab/deviation.go":        "a deviation from a strategy is the term of game theory",
}

const storedText = "a refusal's text is part of the farm state"

// notProse matches what only looks like a word of a text: a flag, a key, a path, a piece of code or of a template.
var notProse = regexp.MustCompile("`[^`]*`" + `|\{\{.*?\}\}|<[^<>]*>|\]\([^)]*\)|--?\b[\w-]+=|--[\w-]+|\w*[_/.]\w[\w/.]*|\b(?i:DNS|trust|Unix) domains?`)

// replacedIn returns a finding for each replaced word of a text.
func replacedIn(text string) (found []string) {
	text = notProse.ReplaceAllString(text, " ")
	for _, word := range anyReplaced.FindAllString(text, -1) {
		for pattern, better := range replacedWords {
			if regexp.MustCompile(`(?i)^(` + pattern + `)$`).MatchString(word) {
				found = append(found, fmt.Sprintf("%q: write %s", word, better))
			}
		}
	}
	return found
}

var (
	anyReplaced = regexp.MustCompile(`(?i)\b(` + strings.Join(slices.Sorted(maps.Keys(replacedWords)), "|") + `)\b`)
	notProduct  = regexp.MustCompile(`^internal/(e2e|testkit|repocheck|tools)/|\.pb\.go$`)
)

// usersTexts returns the lines of messages, help, pages and the manual, by file. A literal without a space is a name.
func usersTexts(t *testing.T) map[string][]string {
	all, err := load(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string][]string{}
	for _, s := range slices.Concat(slices.Collect(maps.Values(all.packages))...) {
		for n := range ast.Preorder(s.syntax) {
			if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING && strings.Contains(l.Value, " ") && !s.test && !notProduct.MatchString(s.name) {
				texts[s.name] = append(texts[s.name], strings.Split(l.Value[1:len(l.Value)-1], "\n")...)
			}
		}
	}
	pages, err := filepath.Glob("coordinator/webui/*/*.html")
	if err != nil || len(pages) == 0 {
		t.Fatal("the window has no pages", err)
	}
	for _, page := range slices.Concat(pages, manual(t), []string{"README.md"}) {
		forUsers := page == configurationPage || page == "docs/spec/GLOSSARY.md"
		if forUsers || !strings.HasPrefix(page, "docs/spec/") { // the rest of the specification uses the names of the wire
			texts[page] = linesOf(t, page)
		}
	}
	return texts
}

func TestUsersMeetNoReplacedWord(t *testing.T) {
	needed := map[string]bool{}
	for file, lines := range usersTexts(t) {
		for _, line := range lines {
			for _, finding := range replacedIn(line) {
				needed[file] = true
				if keptWords[file] == "" {
					t.Errorf("%s has %s, in %.200q", file, finding, line)
				}
			}
		}
	}
	for file := range keptWords {
		if !needed[file] {
			t.Errorf("%s has no replaced word: delete it from keptWords", file)
		}
	}
}

func TestReplacedWordsAreFound(t *testing.T) {
	for text, want := range map[string]int{
		"3 Domains can serve it, and the audit found a deviation": 2,
		"the annex is missing.":                                   1,
		`<td class="figures">{{.Domains}} domains</td>`:           1,
		"use --domain, or `domain` in gavel_domain_kind":          0,
		"the command is recommended":                              0,
	} {
		if got := replacedIn(text); len(got) != want {
			t.Errorf("%q has %q, want %d findings", text, got, want)
		}
	}
}
