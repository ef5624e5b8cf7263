package builds

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/base/durable"
	"gavel/internal/deps"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/python"
	"gavel/internal/display/words"
	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/internal/protocol/trialfarm"
	"gavel/internal/release/recipe"
	"gavel/sandbox"
)

// again is the step after which gavel.toml has the jobs for a changed project or farm.
const again = "remove " + jobfile.Name + ", and run gavel init --write again"

// plan is the content of a new gavel.toml.
type plan struct {
	jobs      []*jobfile.Draft
	published []string // the jobs whose outputs a release has
	tests     []string // these jobs publish nothing, but a release stops if one fails
	images    []string // the addresses of the jobs' images
	loose     bool     // a release has the files of a directory tree, and no archive of it
}

func newPlan(parts []*InitPart, has farmOffer) *plan {
	p := &plan{}
	for _, r := range parts {
		image, pinned := r.Image, has.image(r.Image)
		if pinned != nil {
			image = pinned.Digest
		}
		jobs, published := detect.DraftJobs(r.Project, image)
		if len(parts) > 1 && r.Release != nil { // on the terminal, the notes of all parts would hide the next steps
			jobs[0].Comments = r.Release.Notes
		}
		p.jobs = append(p.jobs, jobs...)
		p.published = append(p.published, published...)
		if r.Test != nil {
			p.tests = append(p.tests, r.JobName(detect.TestJob))
		}
		for _, address := range detect.ImageAddresses(pinned) {
			if !slices.Contains(p.images, address) {
				p.images = append(p.images, address)
			}
		}
		p.loose = p.loose || r.Tree && r.Release == nil && !r.Unpublished
	}
	if has.cpus > 0 {
		for _, j := range p.jobs {
			j.Options = append(j.Options, jobfile.Option{Flag: "cpus", Value: strconv.Itoa(has.cpus)})
		}
	}
	return p
}

// text returns the file. release is the table [release] with only the farm and the account, or nil for no table.
func (p *plan) text(release *jobfile.Release) ([]byte, error) {
	text, err := jobfile.Write(p.jobs...)
	if release == nil {
		return text, err
	}
	for _, name := range slices.Concat(p.published, p.tests) {
		release.Jobs = append(release.Jobs, &jobfile.Job{Name: name})
	}
	release.Images = p.images
	release.Recipe, release.Flat, release.VaryClock = recipe.Version, true, true
	if p.loose {
		release.Names = "{path}"
	}
	return append(text, release.Text()...), err
}

// writeJobs writes the repository's gavel.toml, and prints the next steps.
func (f *InitFlags) writeJobs(term *cli.Terminal, dir string, repo *detect.Repository, parts []*InitPart, has farmOffer) error {
	p, release := newPlan(parts, has), has.release
	if has.weak || len(p.published) == 0 {
		release = nil
	}
	name := filepath.Join(dir, jobfile.Name)
	text, err := p.text(release)
	if err == nil {
		err = durable.File{Temp: ".gavel-*", Mode: durable.Ordinary, New: true}.Write(name, text)
	}
	if errors.Is(err, fs.ErrExist) {
		return cli.Refused(fmt.Errorf("%s exists already, and was not changed: remove it to get a new one", name))
	}
	if err != nil {
		return cli.Refused(fmt.Errorf("writing %s: %w", name, err))
	}
	if slices.ContainsFunc(repo.LeftOut, func(o detect.Omission) bool { return o.Curable }) {
		term.Say("to add such a part, take its step, %s", again)
	}
	f.explainRelease(term, p, parts, has)
	flags := f.farmAndKeyArgs()
	if name != jobfile.Name {
		flags = append(flags, "--file", name)
	}
	line := func(command string) string { return detect.Line(append([]string{programName(), command}, flags...)) }
	jobs := words.Count(len(p.jobs), "job")
	if len(parts) > 1 && len(p.tests) > 0 {
		jobs += ", such as " + p.tests[len(p.tests)-1]
	}
	var next []string
	for _, r := range parts {
		if r.pin != "" {
			next = append(next, r.pin)
		}
	}
	term.Say("wrote %s with %s. Next: `%s`", name, jobs, strings.Join(append(next, line("run")), " && "))
	if release != nil {
		tag := ""
		if repo.Version != "" {
			tag = " as v" + repo.Version
		}
		term.Say("for a release: commit the new files, tag the commit%s, and run `%s`", tag, line("release"))
	}
	return nil
}

// explainRelease says what a release of the new jobs has, or why there is none.
func (f *InitFlags) explainRelease(term *cli.Terminal, p *plan, parts []*InitPart, has farmOffer) {
	if len(p.published) == 0 {
		term.Say("%s gets no table [release], because the project has no files to publish. --output names such files", jobfile.Name)
		return
	}
	if len(parts) == 1 && parts[0].Release != nil {
		for _, note := range parts[0].Release.Notes {
			term.Say("%s", note)
		}
	}
	var unignored, own []string
	for _, r := range parts {
		unignored = append(unignored, r.Unignored...)
	}
	for _, j := range p.jobs {
		if j.OwnVersion {
			own = append(own, j.Name)
		}
	}
	if len(unignored) > 0 {
		term.Say("the jobs of a release write into %s: add that to .gitignore", strings.Join(unignored, ", "))
	}
	if len(own) > 0 {
		term.Say("the packages have different versions, so a release does not compare those of %s with its tag (own-version)", strings.Join(own, ", "))
	}
	f.explainRebuilds(term, parts, has)
	if has.release == nil {
		term.Say(`no farm was reached. For gavel release, add a table [release] with jobs = ["%s"], farm = "CLUSTER" and account = "ACCOUNT": `+"`gavel release --help` explains it",
			strings.Join(slices.Concat(p.published, p.tests), `", "`))
	} else if p.loose && !has.weak {
		term.Say("a release page has no directories or links, so a release names each file by its path, with - for /. To publish the tree, let the job pack it into an archive, or remove flat and names from [release]")
	}
}

// explainTests notes what the job for the tests leaves out, or why there is no such job.
func (f *InitFlags) explainTests(r *InitPart) {
	if r.Test == nil {
		r.say("no job runs the tests, because %s", r.Untested)
		r.say("to run tests, add a job to %s and to its [release], or %s", jobfile.Name, again)
		return
	}
	if f.image != "" && len(r.Test.Tools) > 0 {
		r.say("the job %s needs %s in its image", r.JobName(detect.TestJob), listTools(r.Test.Tools))
	}
	r.messages = append(r.messages, r.Test.Notes...)
}

// explainRebuilds says, once for each image, whether other people could rebuild a release made with the new jobs.
func (f *InitFlags) explainRebuilds(term *cli.Terminal, parts []*InitPart, has farmOffer) {
	if has.weak {
		term.Say("%s gets no table [release], because %v", jobfile.Name, trialfarm.Lacks("releases"))
		return
	}
	for i, r := range parts {
		pinned := has.image(r.Image)
		switch addresses := detect.ImageAddresses(pinned); {
		case slices.ContainsFunc(parts[:i], func(other *InitPart) bool { return other.Image == r.Image }):
		case len(addresses) > 0:
			term.Say("the jobs pin image %s by its digest, and others get it from %s to rebuild a release", r.Image, addresses[0])
		case pinned != nil:
			term.Say("the jobs pin image %s by its digest. No registry has that image, so others can rebuild a release only if you make it with --with-inputs", r.Image)
		case r.Image != "" && r.Image != sandbox.HostRoot:
			term.Say("a release needs the digest and address of image %s, which are not known yet. Add the image, %s", r.Image, again)
		case len(parts) > 1:
			term.Say("jobs without an image are enough for a release, but others need the same tools to rebuild it")
		default:
			term.Say("the jobs have no image. That is enough for a release, but others need the same tools to rebuild it")
			term.Say("to give them the tools, add image %s. Then %s", f.imageAdvice(r.Project, has), again)
		}
	}
}

// providePackages checks that the jobs of a Python project will have their packages. If they lack any, it names them, and
// prints the command that pins them. Gavel cannot see the packages of an image, so it assumes that there are none.
func (f *InitFlags) providePackages(ctx context.Context, dir string, r *InitPart) {
	has, why := python.Environment{}, "the image may lack"
	command := []string{programName(), "init", "--pin"}
	if r.Image == "" || r.Image == sandbox.HostRoot {
		has, why = r.MachinePython(ctx), "this machine lacks"
	} else {
		command = append(command, "--image", r.Image)
	}
	lacking := r.Provide(has, f.write)
	if len(lacking) == 0 {
		return
	}
	if strings.HasPrefix(dir, "-") {
		dir = "./" + dir
	}
	if dir != "." {
		command = append(command, dir)
	}
	r.say("%s these Python packages: %s", why, strings.Join(lacking, ", "))
	r.pin = detect.Line(command)
	r.say("first run `%s`, which pins them with hashes from your pip's index", r.pin)
}

// writePins writes the files that pin the packages of the Python project in dir.
func (f *InitFlags) writePins(ctx context.Context, term *cli.Terminal, dir string) error {
	all, err := detect.FindPins(dir)
	if err != nil {
		return cli.Refused(err)
	}
	if len(all) == 0 {
		term.Say("the project's own files pin all of its packages already")
	}
	cache, err := deps.CacheDir()
	if err != nil {
		return err
	}
	for _, pins := range all {
		name := filepath.Join(dir, pins.File)
		if err := python.CheckIndexes(pins.Indexes); err != nil {
			return cli.Refused(fmt.Errorf("%s was not written: %w", name, err))
		}
		text, err := python.Pin(ctx, fetch.New(cache), detect.Interpreter(), pins.Requirements, f.image != "" && f.image != sandbox.HostRoot)
		if err == nil {
			err = durable.File{Temp: ".gavel-*", Mode: durable.Ordinary}.Write(name, text)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return cli.Refused(fmt.Errorf("%s was not written: %w", name, err))
		}
		term.Say("wrote %s. Commit it with the project", name)
	}
	return nil
}
