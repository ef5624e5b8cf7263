package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/api/farmtls"
	"gavel/api/refusal"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/fetchproof"
	"gavel/internal/base/atomicdir"
	"gavel/internal/base/durable"
	"gavel/internal/display/words"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
)

// prove saves a task's attestations as attestations/JOB, and the proof of each file that it made as PATH.proof.
// Only the builds of this run can be steps. Every other input is a source, whoever else has made its bytes.
func (r *run) prove(ctx context.Context, t *jobrun.Task) error {
	if t.Report.Unsaved {
		return fmt.Errorf("the attestations of %s are not saved, because you may not write to their directory", t.Name)
	}
	builds, err := t.Builds()
	if err != nil {
		return err
	}
	steps, err := gather.Known(ctx, &lineageclient.Farm{Client: t.Farm.Client}, builds)
	if err == nil {
		err = fetchproof.StepsOf(t.Farm).AddImages(ctx, steps)
	}
	if err != nil {
		return fmt.Errorf("gathering the steps of %s: %w", t.Name, refusal.Plain(err))
	}
	if err := r.saveAttestations(ctx, t, builds[0], steps); err != nil {
		return fmt.Errorf("saving the attestations of %s: %w", t.Name, err)
	}
	proved, left := provedFiles(t.Result.Outputs, t.Outputs())
	if left > 0 {
		r.term.Say("%s: its directories have %s, and more than %d get no proofs. gavel release writes one proof for all", t.Name, words.Count(left, "file"), maxProofsInDirs)
	}
	for _, m := range proved {
		if err := r.saveProof(ctx, t, builds[0], steps, m); err != nil {
			return fmt.Errorf("saving the proof of %s: %w", m.Path, err)
		}
	}
	return nil
}

// saveAttestations copies the attestations of a task's build into the folder of proofs. Their graph is replaced by
// `steps`.
func (r *run) saveAttestations(ctx context.Context, t *jobrun.Task, id build.ID, steps *lineage.Proof) error {
	if t.Report.Summary == "" { // the log did not have the build yet
		if err := t.Farm.RefreshAttestations(ctx, id); err != nil {
			return err
		}
	}
	to := filepath.Join(r.proofs, client.AttestationsDir, url.QueryEscape(strings.ReplaceAll(t.Name, "/", "-"))+"-"+client.ShortID(t.Report.Build))
	return atomicdir.Replace(to, func(dir string) error { // a cached build has been saved before
		if err := os.CopyFS(dir, os.DirFS(t.Farm.Dir.Attestations(t.Report.Build))); err != nil {
			return err
		}
		_, err := fetchproof.Write(filepath.Join(dir, lineage.GraphFile), steps, durable.Ordinary)
		return err
	})
}

// saveProof writes the proof of the file m, which the build `id` has made.
func (r *run) saveProof(ctx context.Context, t *jobrun.Task, id build.ID, steps *lineage.Proof, m upload.Made) error {
	p := check.Narrow(steps, m.Digest.Sum())
	for i := range p.Builds { // only the graph needs them
		p.Builds[i].Provenances = nil
	}
	var err error
	p.Provenance, err = lineageclient.FetchProvenance(ctx, t.Farm.Client, p.File, lineage.Step{Build: id, Row: lineage.Alone}, "")
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		t.Farm.Tell("the proof has no SLSA provenance, so it names no CI job: %v", refusal.Plain(err))
	}
	to := filepath.Join(r.proofs, filepath.FromSlash(t.Dir), filepath.FromSlash(m.Path)+".proof")
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	_, err = fetchproof.Write(to, p, durable.Ordinary)
	return err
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

// summarise appends a Markdown summary of the run to the file that --summary names.
func (r *run) summarise(ctx context.Context) error {
	var pages string
	if info, err := r.farm.Info(ctx); err == nil { // otherwise the summary has no links
		pages = cmp.Or(info.PublicPages, farmtls.Pages(info.LogUrl))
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
	for _, t := range r.Tasks {
		var link string
		if t.Report != nil {
			link = client.ShortID(t.Report.Build)
			if u, err := url.Parse(pages); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
				link = fmt.Sprintf("[%s](<%s://%s/build/%s>)", link, u.Scheme, html.EscapeString(u.Host), t.Report.Build)
			}
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", escapeMarkdown(t.Name), resultWord(t), taskDuration(t), escapeMarkdown(describeTask(t, false)), link)
	}
	for _, u := range r.unwritten() {
		fmt.Fprintf(&b, "\n%s\n", escapeMarkdown(placeoutputs.Describe(u)))
	}
	if names := r.notRun(); len(names) > 0 {
		fmt.Fprintf(&b, "\n%s\n", escapeMarkdown(notRunLine(names)))
	}
	for _, t := range r.warnedTasks() {
		fmt.Fprintf(&b, "\n**%s**: %s\n", escapeMarkdown(t.Name), escapeMarkdown(t.Warning()))
	}
	for _, t := range r.failedTasks() {
		fmt.Fprintf(&b, "\n**%s**: %s\n\n", escapeMarkdown(t.Name), escapeMarkdown(failureReason(t)))
		if t.Report != nil {
			log := t.Report.LogError
			if log == nil {
				log = t.Report.LogEnd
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
