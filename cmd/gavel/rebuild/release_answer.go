//go:build linux

package rebuild

import (
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/published/compare"
	"gavel/verify/diff"
)

// Answer is the JSON output of gavel rebuild --published.
type Answer struct {
	Tag    string `json:"tag"`
	Commit string `json:"commit"`
	// Recipe is the source of the jobs that ran: "commit" (its gavel.toml), "reader" (the user's --file) or "guess".
	Recipe string `json:"recipe"`
	// Equal is true if, for each published file, a job built an output with the same name and the same bytes.
	Equal bool            `json:"equal"`
	Files []*compare.File `json:"files"` // the worst first
	Jobs  []string        `json:"jobs"`  // that ran
	// Unpublished lists the outputs of the jobs that match no published file by name.
	Unpublished []string         `json:"unpublished,omitempty"`
	Failures    []RebuildFailure `json:"failures,omitempty"`
	// OwnTools is true if a job has no image, and therefore ran with this machine's tools.
	OwnTools bool `json:"own_tools"`
	// Notes describes the parts of the project's build that the guessed jobs do not cover.
	Notes []string `json:"notes,omitempty"`
}

// RebuildFailure is a job that did not succeed.
type RebuildFailure struct {
	Job    string   `json:"job"`
	How    string   `json:"how"`
	LogEnd []string `json:"log_end"`
}

// Show prints the answer, and returns an error unless all files are equal.
func (a *Answer) Show(term *cli.Terminal, asJSON bool) (err error) {
	if asJSON {
		err = term.JSON(a)
	} else {
		a.print(term)
	}
	if err == nil && !a.Equal {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return err
}

func (a *Answer) with(r compare.Result) []*compare.File {
	return slices.DeleteFunc(slices.Clone(a.Files), func(f *compare.File) bool { return f.Result != r })
}

func (a *Answer) print(term *cli.Terminal) {
	word := term.Paint(cli.Red, "differs")
	if a.Equal {
		word = term.Paint(cli.Green, "equal")
	}
	origin := map[string]string{ofReader: ". The recipe is your file, and not the commit's", guessed: ". The recipe is gavel's guess, and not the commit's"}[a.Recipe]
	if len(a.Failures) > 0 && !a.Equal {
		origin = ". Job " + a.Failures[0].Job + " has failed" + origin
	}
	term.Print("%s  %s, commit %.12s: this machine built the same bytes for %d of %s%s",
		word, a.Tag, a.Commit, len(a.with(compare.SameBytes)), words.Count(len(a.Files), "file"), origin)
	row := func(label compare.Result, text string) { term.Print("  %-13s  %s", label, text) }
	var unbuilt []string // one line, so that many packages do not hide a changed file
	for _, f := range a.with(compare.NotBuilt) {
		unbuilt = append(unbuilt, diff.QuoteWhole(f.Name))
	}
	if len(unbuilt) > 0 {
		row(compare.NotBuilt, strings.Join(unbuilt, ", "))
	}
	for _, f := range a.Files[len(unbuilt):] {
		if len(f.Causes) == 0 {
			row(f.Result, diff.QuoteWhole(f.Name))
			continue
		}
		row(f.Result, diff.QuoteWhole(f.Name)+": "+f.Causes[0])
		for _, cause := range f.Causes[1:] {
			row("", cause)
		}
	}
	a.printFailures(term)
	for _, note := range a.advice() {
		term.Print("note: %s", note)
	}
}

// printFailures shows the log of the first job that failed. The others often fail for the same reason.
func (a *Answer) printFailures(term *cli.Terminal) {
	for i, f := range a.Failures {
		term.Print("job %s failed: %s", f.Job, f.How)
		for _, line := range f.LogEnd {
			if i == 0 {
				term.Print("  | %s", line)
			}
		}
	}
}

func (a *Answer) advice() (notes []string) {
	if a.Equal {
		return nil
	}
	unbuilt := len(a.with(compare.NotBuilt)) > 0
	if unbuilt {
		notes = append(notes, "a file is compared by its path in the folder, so name subfolders one by one. Leave out checksums, signatures and proofs")
	}
	if unbuilt && len(a.Unpublished) > 0 {
		notes = append(notes, "the jobs have also made "+words.Paths(a.Unpublished))
	}
	if len(a.with(compare.SameContents)) > 0 {
		notes = append(notes, "an archive has the same bytes only if the same command packs it. For status 0, let your pipeline pack as the jobs do")
	}
	if !unbuilt && len(a.with(compare.Different)) == 0 {
		return notes
	}
	if a.OwnTools {
		notes = append(notes, "the jobs ran with this machine's own tools. --image SOURCE gives them others")
	}
	notes = append(notes, "-o DIR keeps the built files, for gavel diff")
	if a.Recipe == guessed {
		notes = append(notes, "gavel init --write writes the guessed jobs, and --file runs them after your changes")
	}
	return append(notes, a.Notes...)
}
