package placeoutputs

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"gavel/api/client"
	"gavel/internal/display/words"
)

// Left lists the files that a build delivered but that were not written.
type Left struct {
	Changed []string // the file there has changed since the command began
	Failed  []string // writing has failed
	Copies  Copies   // of the files that written results have replaced
}

// Unwritten converts the files that were not written into report entries. dir is prepended to each path, and fetch is
// the result of FetchCommand.
func (l Left) Unwritten(dir, fetch string) (all []client.Unwritten) {
	if len(l.Changed) > 0 {
		all = append(all, client.Unwritten{Paths: below(dir, l.Changed), Reason: client.UnwrittenChanged, Fetch: fetch})
	}
	if len(l.Failed) > 0 {
		all = append(all, client.Unwritten{Paths: below(dir, l.Failed), Reason: client.UnwrittenError, Fetch: fetch})
	}
	return all
}

// Withheld returns a report entry for the declared outputs of a build that has no usable result, with the reason.
// report is nil if no build has ended.
func (d Declared) Withheld(dir string, report *client.Report, fetch string) []client.Unwritten {
	if len(d.Outputs) == 0 {
		return nil
	}
	u := client.Unwritten{Paths: below(dir, d.Outputs)}
	switch {
	case report == nil:
		u.Reason = client.UnwrittenNotBuilt
	case report.Failed():
		u.Reason = client.UnwrittenFailed
	case !report.Delivered, report.WithdrawnBy != "":
		u.Reason = client.UnwrittenNotBuilt
	case report.ExitStatus(true) != client.ExitDone: // no flag accepts it
		u.Reason, u.Fetch = client.UnwrittenFailed, fetch
	case report.ExitStatus(false) != client.ExitDone:
		u.Reason, u.Fetch = client.UnwrittenUnverified, fetch
	default:
		u.Reason, u.Fetch = client.UnwrittenError, fetch
	}
	return []client.Unwritten{u}
}

// FetchCommand returns the command that downloads a build's result. It is "" without a report.
func FetchCommand(farm *client.Farm, report *client.Report) string {
	if report == nil {
		return ""
	}
	return fmt.Sprintf("gavel download %s%s -o NEW_DIR", client.ShortID(report.Build), farm.Again())
}

func below(dir string, paths []string) (joined []string) {
	for _, p := range paths {
		joined = append(joined, path.Join(dir, p))
	}
	return joined
}

var reasonWords = map[string]string{
	client.UnwrittenChanged:    "changed while gavel ran; the change is kept",
	client.UnwrittenUnverified: "not verified",
	client.UnwrittenFailed:     "the build failed",
	client.UnwrittenNotBuilt:   "no result",
	client.UnwrittenError:      "downloading or writing failed",
}

// Describe names outputs that were not written, with the reason and the way to get them.
func Describe(u client.Unwritten) string {
	text := fmt.Sprintf("not written: %s (%s)", words.Paths(u.Paths), reasonWords[u.Reason])
	download := ". Download the result into a new directory with `" + u.Fetch + "`"
	switch {
	case u.Reason == client.UnwrittenNotBuilt:
		return text + ". Run the command again to get it"
	case u.Fetch == "":
		return text + ". Repair the cause, and build again"
	case u.Reason == client.UnwrittenUnverified:
		return text + download + ", or accept it with --on-unverified warn"
	case u.Reason == client.UnwrittenChanged:
		return text + download + ", or run again"
	}
	return text + download
}

// Lines returns messages about the outputs that were not written, except the changed files, which ChangedError reports.
// Outputs that cannot be downloaded share one line for each reason.
func Lines(all []client.Unwritten) (lines []string) {
	merged := map[string][]string{}
	for _, u := range all {
		switch {
		case u.Reason == client.UnwrittenChanged:
		case u.Fetch == "":
			merged[u.Reason] = append(merged[u.Reason], u.Paths...)
		default:
			lines = append(lines, Describe(u))
		}
	}
	for _, reason := range []string{client.UnwrittenFailed, client.UnwrittenNotBuilt} {
		if paths := merged[reason]; len(paths) > 0 {
			lines = append(lines, Describe(client.Unwritten{Paths: paths, Reason: reason}))
		}
	}
	return lines
}

// ChangedError returns an error if an output was not written because the user had changed the file at its path. The
// command then fails even though its builds passed, because a script would mistake that file for the output.
func ChangedError(all []client.Unwritten) error {
	var lines []string
	for _, u := range all {
		if u.Reason == client.UnwrittenChanged {
			lines = append(lines, Describe(u))
		}
	}
	switch len(lines) {
	case 0:
		return nil
	case 1:
		return errors.New(lines[0])
	}
	return fmt.Errorf("files of %d jobs have changed:\n  %s", len(lines), strings.Join(lines, "\n  "))
}
