package runrelease

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/client/upload"
	"gavel/api/secure"
	"gavel/api/words"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/placing"
	"gavel/cmd/gavel/internal/proving"
	"gavel/internal/base/checkout"
	"gavel/internal/base/durable"
	"gavel/internal/base/newfolder"
	"gavel/internal/proof/check"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// prove saves a task's attestations as attestations/JOB, and the proof of each file that it made as PATH.proof.
func (r *run) prove(ctx context.Context, t *task) error {
	if t.report.Unsaved {
		return fmt.Errorf("the attestations of %s are not saved, because you may not write to their directory", t.Name)
	}
	id, err := hex.DecodeString(t.report.Build)
	if err != nil {
		return err
	}
	to := filepath.Join(r.proofs, client.AttestationsDir, url.QueryEscape(strings.ReplaceAll(t.Name, "/", "-"))+"-"+client.ShortID(t.report.Build))
	err = t.farm.RefreshAttestations(ctx, [32]byte(id)) // the copy must not lack the earlier steps
	if err == nil {
		// A cached build has been saved before.
		err = newfolder.Replace(to, func(dir string) error { return os.CopyFS(dir, os.DirFS(t.farm.Dir.Attestations(t.report.Build))) })
	}
	if err != nil {
		return fmt.Errorf("saving the attestations of %s: %w", t.Name, err)
	}
	proved, left := provedFiles(t.outputs, t.Outputs())
	if left > 0 {
		r.term.Say("%s: its directories have %s, and more than %d get no proofs. gavel release writes one proof for all", t.Name, words.Count(left, "file"), maxProofsInDirs)
	}
	for _, m := range proved {
		g, err := proving.Gather(ctx, t.farm, check.Request{Request: dossier.Request{File: m.Local}, Build: [32]byte(id), Earlier: t.earlierBuilds()}, false)
		if err == nil && g.Proof == nil {
			err = errors.New(g.Report.Failures[0])
		}
		to := filepath.Join(r.proofs, filepath.FromSlash(t.Dir), filepath.FromSlash(m.Path)+".proof")
		if err == nil {
			err = os.MkdirAll(filepath.Dir(to), 0o777)
		}
		if err == nil {
			_, err = proving.Write(to, g.Proof, durable.Ordinary)
		}
		if err != nil {
			return fmt.Errorf("saving the proof of %s: %w", m.Path, err)
		}
	}
	return nil
}

// earlierBuilds returns the builds of the tasks that t needs, also indirectly. Other builds of those jobs may have made
// the same outputs from the files of another commit.
func (t *task) earlierBuilds() (ids []build.ID) {
	seen := map[*task]bool{}
	for queue := slices.Clone(t.needs); len(queue) > 0; queue = queue[1:] {
		need := queue[0]
		if seen[need] {
			continue
		}
		seen[need] = true
		queue = append(queue, need.needs...)
		if id, _ := hex.DecodeString(need.report.Build); len(id) == len(build.ID{}) {
			ids = append(ids, build.ID(id))
		}
	}
	return ids
}

// maxProofsInDirs limits how many files inside a job's output directories get a proof each. If there are more, none of
// them gets one. Each proof takes a moment to make, and repeats the same records.
const maxProofsInDirs = 200

// provedFiles returns the files of a job's result that get a proof each. A file that is itself a declared output always
// gets one. The non-empty files inside output directories get one only if they are at most maxProofsInDirs. Otherwise
// the result `left` is their number.
func provedFiles(made []upload.Made, declared []string) (proved []upload.Made, left int) {
	var inDirs []upload.Made
	for _, m := range made {
		switch {
		case m.Type != tree.File:
		case slices.Contains(declared, m.Path):
			proved = append(proved, m)
		case m.Digest.Size > 0: // an empty file has no bytes to explain
			inDirs = append(inDirs, m)
		}
	}
	if len(inDirs) > maxProofsInDirs {
		return proved, len(inDirs)
	}
	return append(proved, inDirs...), 0
}

// unlikeCommit returns a message if the jobs' files differ from the checked-out commit, and otherwise "".
func (s *settings) unlikeCommit(ctx context.Context, tasks []*task) string {
	seen := map[string]bool{}
	for _, t := range tasks {
		if seen[t.order.Dir] {
			continue
		}
		seen[t.order.Dir] = true
		if !checkout.InWorkTree(t.order.Dir) {
			return t.order.Dir + " is in no git repository"
		}
		lines, err := t.changedFiles(ctx)
		if err != nil {
			return err.Error()
		}
		if len(lines) > 0 {
			return "these files are not as in the commit: " + words.Paths(lines)
		}
	}
	return ""
}

// summarise appends a Markdown summary of the run to the file that --summary names.
func (r *run) summarise(ctx context.Context) error {
	var pages string
	if info, err := r.farm.Info(ctx); err == nil { // otherwise the summary has no links
		pages = cmp.Or(info.PublicPages, secure.Pages(info.LogUrl))
	}
	f, err := os.OpenFile(r.summary, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err == nil {
		_, err = f.WriteString(r.markdown(pages))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("writing the summary: %w", err)
	}
	return nil
}

// markdown returns the run's summary as Markdown. pages is the base URL of the farm's web pages, or "".
func (r *run) markdown(pages string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "### %s\n\n| job | result | time | | build |\n| --- | --- | --- | --- | --- |\n", escapeMarkdown(r.total()))
	for _, t := range r.tasks {
		var link string
		if t.report != nil {
			link = client.ShortID(t.report.Build)
			if u, err := url.Parse(pages); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
				link = fmt.Sprintf("[%s](<%s://%s/build/%s>)", link, u.Scheme, html.EscapeString(u.Host), t.report.Build)
			}
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", escapeMarkdown(t.Name), t.result(), t.lasted(), escapeMarkdown(t.about(false)), link)
	}
	for _, u := range r.unwritten() {
		fmt.Fprintf(&b, "\n%s\n", escapeMarkdown(placing.Describe(u)))
	}
	if names := r.notRun(); len(names) > 0 {
		fmt.Fprintf(&b, "\n%s\n", escapeMarkdown(notRunLine(names)))
	}
	for _, t := range r.warnedTasks() {
		fmt.Fprintf(&b, "\n**%s**: %s\n", escapeMarkdown(t.Name), escapeMarkdown(t.warning()))
	}
	for _, t := range r.failedTasks() {
		fmt.Fprintf(&b, "\n**%s**: %s\n\n", escapeMarkdown(t.Name), escapeMarkdown(t.why()))
		if t.report != nil {
			log := t.report.LogError
			if log == nil {
				log = t.report.LogEnd
			}
			for _, line := range log {
				fmt.Fprintf(&b, "    %s\n", cli.Visible(line)) // no text ends an indented block
			}
		}
	}
	return b.String() + "\n"
}

// escapeMarkdown returns text as one line, escaped so that Markdown shows it literally.
func escapeMarkdown(text string) string {
	var b strings.Builder
	for _, c := range strings.Join(strings.Fields(cli.Visible(text)), " ") {
		if strings.ContainsRune("\\`*_[]<>|&~#$!@", c) {
			b.WriteByte('\\')
		}
		b.WriteRune(c)
	}
	return unlinked.Replace(b.String())
}

// unlinked escapes the URLs in a Markdown text, so that GitHub and GitLab do not turn them into links.
var unlinked = strings.NewReplacer("://", `\://`, "www.", `www\.`)
