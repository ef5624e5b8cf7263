package builds

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/hostos"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/logins"
	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// InitFlags are the flags of gavel init.
type InitFlags struct {
	farm, key string
	image     string
	outputs   []string
	json      bool
	write     bool
	pin       bool
}

// InitReport is the output of gavel init --json. Its own fields are those of the first part.
type InitReport struct {
	*InitPart
	Parts   []*InitPart       `json:"parts"`
	LeftOut []detect.Omission `json:"left_out"`
}

// InitPart is a detected project and the command that builds it.
type InitPart struct {
	*detect.Project
	Submit      []string `json:"submit"`       // the whole command
	Image       string   `json:"image"`        // that the command names; empty for the machine's own tools
	ImageSource string   `json:"image_source"` // for gavel image add, if the farm does not have the image yet

	found    string   // says where the tools are
	messages []string // the user must read these
	pin      string   // the command that must first pin its Python packages, if any
}

func (r *InitPart) say(format string, args ...any) {
	r.messages = append(r.messages, fmt.Sprintf(format, args...))
}

func InitCommand() *cobra.Command {
	var f InitFlags
	c := &cobra.Command{
		Use:   "init [DIR]",
		Short: "write the command that builds a project",
		Long: `Looks at the project in DIR, or here, and prints the gavel submit command that
builds it. Everything else goes to standard error, so a shell can run it:

  gavel init                   # show the command
  gavel init --write           # write it into DIR/gavel.toml, for gavel run
  gavel init src | sh          # run it
  gavel init --output app src  # the files of the project do not show the result

It reads files such as go.mod, Cargo.toml, package.json, pyproject.toml,
CMakeLists.txt, WORKSPACE, Makefile and build.sh, and runs nothing of the project.
Of several, it takes the one with the tests. Directories below with such files are
parts, with jobs such as go-test. It names what it leaves out, such as examples.

The command names an --image if the farm has one with the tools that the build
needs, as far as its name or source says so. It needs none if the farm runs on
this machine and this machine has the tools. Otherwise init says how to make an
image. Without a farm it assumes that you start one here. --image names an image
whose tools init cannot know.

If the farm's pool gives a command only one processor by default, the command
and the jobs ask for as many as every worker of the pool has, and at most 4.

--write also writes a job test, or says why it cannot. That job fails if it finds
no test, and a release needs it. A job that does not read the commit gets
git = false, so that the cache can serve it at other commits.

--write also writes the jobs that make what such a project publishes:
  Go      archives for each platform, as .goreleaser.yml has them, or else for
          Linux, macOS and Windows. init names the settings that it leaves out
  C, C++  an archive of the installed tree, and the source archive
  Python  the wheel and the sdist
  Rust    an archive of the programs, or the crate of a library
  npm     the packages that are not private
With --output, a release has those outputs instead.

It pins the image by its digest, and writes the table [release] with this farm
and this account, for gavel release. Such a release has no directories, and
stops if its result depends on the clock.

Exit status:
  0  it printed a command
  2  wrong usage, or the project does not show how it is built, or something
     must be done first, such as writing a lock file`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.Wants("DIR")(c, args)
			}
			return nil
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if f.pin {
				if err := f.writePins(ctx, cli.NewTerminal(c), append(args, ".")[0]); err != nil || !f.write && !f.json {
					return err
				}
			}
			return f.run(ctx, cli.NewTerminal(c), append(args, ".")[0])
		}),
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	c.Flags().StringArrayVar(&f.outputs, "output", nil, "a file or directory that the build makes, by its `PATH` relative to DIR; repeat it for more (default: what the project's files show)")
	c.Flags().StringVar(&f.image, "image", "", "build in the farm's image with this `NAME` (default: one that is known to have the tools)")
	c.Flags().BoolVar(&f.write, "write", false, "write the jobs into DIR/gavel.toml, which must not exist, and print no command")
	c.Flags().BoolVar(&f.pin, "pin", false, "let pip choose the Python packages that the build and the tests need, and write them with their hashes into DIR")
	c.Flags().BoolVar(&f.json, "json", false, "print what was found as JSON")
	return c
}

func (f *InitFlags) run(ctx context.Context, term *cli.Terminal, dir string) error {
	repo, err := detect.LookAll(dir, f.outputs...)
	if err != nil {
		return err
	}
	has, err := f.fetchOffer(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		term.Say("the farm's images are unknown: %v", err)
	}
	if f.image != "" && f.image != sandbox.HostRoot && has.image(f.image) == nil {
		return cli.Refused(fmt.Errorf("--image %q: no farm with that image was found. `gavel image list` shows a farm's images", f.image))
	}
	var parts []*InitPart
	for _, p := range repo.Parts {
		if _, err := client.NewOrder(filepath.Join(dir, p.Dir), p.Command, p.Outputs...); err != nil { // submit would refuse it
			return err
		}
		parts = append(parts, f.prepare(ctx, dir, p, has))
	}
	parts = leaveOutUnbuildable(repo, parts)
	describeParts(term, repo, parts)
	if has.cpus > 0 {
		term.Say("the build asks for %s, which every worker of the pool has. More can be faster, and cost more", words.Count(has.cpus, "processor"))
	}
	if ctx.Err() != nil { // an interrupted look at the machine has found no tools
		return ctx.Err()
	}
	if f.write {
		if err := f.writeJobs(term, dir, repo, parts, has); err != nil {
			return err
		}
	}
	if f.json {
		return json.NewEncoder(term.Out).Encode(InitReport{parts[0], parts, append([]detect.Omission{}, repo.LeftOut...)})
	}
	if f.write {
		return nil
	}
	var commands []string
	for _, r := range parts {
		commands = append(commands, detect.Line(r.Submit)) // never broken into lines: a shell reads it
	}
	_, err = fmt.Fprintln(term.Out, strings.Join(commands, " &&\n"))
	return err
}

// prepare chooses the image and the command for one part of the repository in dir.
func (f *InitFlags) prepare(ctx context.Context, dir string, p *detect.Project, has farmOffer) *InitPart {
	if f.write && p.Release != nil {
		p.Tools = p.Release.Tools
	}
	r := &InitPart{Project: p, Image: f.image}
	if f.image == "" && f.write {
		f.addTestTools(ctx, p, has)
	}
	if f.image == "" {
		f.chooseImage(ctx, r, has)
	}
	f.providePackages(ctx, filepath.Join(dir, p.Dir), r)
	if f.write {
		p.OmitNeedlessBuild()
	}
	if len(p.Others) > 0 {
		r.say("other files here that say how something is built are not used: %s", strings.Join(p.Others, ", "))
	}
	r.messages = append(r.messages, p.Notes...)
	if f.write {
		f.explainTests(r)
	}
	r.Submit = append([]string{programName(), "submit"}, f.farmAndKeyArgs()...)
	if has.cpus > 0 {
		r.Submit = append(r.Submit, "--cpus", strconv.Itoa(has.cpus))
	}
	r.Submit = append(r.Submit, p.Submit(dir, r.Image)...)
	return r
}

// leaveOutUnbuildable returns the parts without those below the top that need a new image, unless all parts need one.
// The jobs of the other parts then work at once.
func leaveOutUnbuildable(repo *detect.Repository, parts []*InitPart) []*InitPart {
	if !slices.ContainsFunc(parts, func(r *InitPart) bool { return r.ImageSource == "" }) {
		return parts
	}
	return slices.DeleteFunc(parts, func(r *InitPart) bool {
		if r.ImageSource == "" || r.Dir == "." {
			return false
		}
		repo.LeaveOut(r.Project, r.messages[0])
		return true
	})
}

// describeParts prints what was found, and what is left out. A message that several parts share is printed once.
func describeParts(term *cli.Terminal, repo *detect.Repository, parts []*InitPart) {
	var files, messages []string
	dirs := map[string][]string{}
	for _, r := range parts {
		files = append(files, r.File)
		where := r.Dir
		if where == "." {
			where = r.File
		}
		for _, message := range r.messages {
			if dirs[message] == nil {
				messages = append(messages, message)
			}
			dirs[message] = append(dirs[message], where)
		}
	}
	if len(parts) > 1 {
		term.Say("found %d parts: %s", len(parts), strings.Join(files, ", "))
	} else {
		term.Say("%s says how it is built", files[0])
	}
	if len(parts) == 1 && parts[0].found != "" {
		term.Say("%s", parts[0].found)
	}
	for _, message := range messages {
		if len(parts) > 1 || parts[0].Dir != "." {
			message = words.Paths(dirs[message]) + ": " + message
		}
		term.Say("%s", message)
	}
	for _, line := range repo.Omissions() {
		term.Say("%s", line)
	}
}

// addTestTools adds the tools that only the tests need to the project's tools. If the farm can build the project but
// lacks these tools, it leaves the tests out instead, so that the other jobs need no new image.
func (f *InitFlags) addTestTools(ctx context.Context, p *detect.Project, has farmOffer) {
	if p.Test == nil || len(p.Test.Tools) == 0 {
		return
	}
	with := func(more ...detect.Tool) *detect.Project {
		q := *p
		q.Tools = slices.Clone(p.Tools)
		for _, tool := range more {
			if !slices.ContainsFunc(p.Tools, func(t detect.Tool) bool { return t.Program == tool.Program }) {
				q.Tools = append(q.Tools, tool)
			}
		}
		return &q
	}
	available := func(q *detect.Project) bool {
		return len(q.Tools) > 0 && q.ImageFor(has.images) != "" || has.here && len(q.OnMachine(ctx)) == 0
	}
	tested := with(p.Test.Tools...)
	if available(tested) || !available(p) {
		p.Tools = tested.Tools
		return
	}
	lacking := slices.DeleteFunc(slices.Clone(p.Test.Tools), func(t detect.Tool) bool { return available(with(t)) })
	if len(lacking) == 0 { // no single image has all of them
		lacking = p.Test.Tools
	}
	p.Untested = fmt.Sprintf("they need %s, which the farm is not known to have. Add image %s", listTools(lacking), f.imageAdvice(tested, has))
	p.Test = nil
}

// farmAndKeyArgs returns the flags that name the farm and the account, for the commands that init prints.
func (f *InitFlags) farmAndKeyArgs() (args []string) {
	if f.farm != "" {
		args = append(args, "--farm", f.farm)
	}
	if f.key != "" {
		args = append(args, "--key", f.key)
	}
	return args
}

// programName returns the name with which suggested commands start this program. It is "gavel", unless PATH does not lead to
// this program and the user typed a path to it.
func programName() string {
	self, err := os.Executable()
	if found, missing := exec.LookPath("gavel"); err == nil && missing == nil {
		if real, err := filepath.EvalSymlinks(found); err == nil && real == self {
			return "gavel"
		}
	}
	if strings.Contains(os.Args[0], "/") && filepath.Base(os.Args[0]) == "gavel" {
		return os.Args[0]
	}
	return "gavel"
}

// chooseImage selects the image for a project, stores it in r, and notes the reason for the choice.
func (f *InitFlags) chooseImage(ctx context.Context, r *InitPart, has farmOffer) {
	if r.Image = r.ImageFor(has.images); r.Image != "" && len(r.Tools) > 0 {
		r.found = fmt.Sprintf("image %s has %s", r.Image, listTools(r.Tools))
		return
	}
	r.Image = ""
	lacking := r.OnMachine(ctx)
	if has.here && len(lacking) == 0 {
		if len(r.Tools) > 0 {
			r.found = fmt.Sprintf("this machine has %s, so the build needs no image", listTools(r.Tools))
		}
		return
	}
	why := "the farm has no image that is known to have " + cmp.Or(listTools(r.Tools), "a shell")
	if has.here {
		why = describeLack(lacking[0])
	}
	r.Image, r.ImageSource = r.Proposal(has.images)
	r.say("%s. First add image %s", why, f.imageAdvice(r.Project, has))
}

// imageAdvice returns a text that suggests an image with a project's tools, and the command that adds the image to the
// farm.
func (f *InitFlags) imageAdvice(p *detect.Project, has farmOffer) string {
	add := func(name, source string) string {
		return detect.Line(slices.Concat([]string{programName(), "image", "add"}, f.farmAndKeyArgs(), []string{name, source}))
	}
	name, source := p.Proposal(has.images)
	ownName, ownSource := p.DebianProposal(has.images)
	if source == ownSource {
		return fmt.Sprintf("%s, as root: `%s`", name, add(name, source))
	}
	return fmt.Sprintf("%s: `%s`. Without a registry, run as root `%s`", name, add(name, source), add(ownName, ownSource))
}

// listTools formats tools as a comma-separated list, each with its minimum version.
func listTools(tools []detect.Tool) string {
	var names []string
	for _, t := range tools {
		name := t.Program
		if t.Version != "" {
			name += " " + t.Version + " or newer"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// describeLack returns a message that explains why a tool is unusable on this machine: it is missing, too old, or hidden from
// builds.
func describeLack(l detect.Lacks) string {
	switch {
	case l.Has != "":
		return fmt.Sprintf("the project needs %s %s or newer, and this machine has %s", l.Program, l.Version, l.Has)
	case l.Hidden != "":
		return fmt.Sprintf("builds do not see %s, so the %s of this machine does not work there", l.Hidden, l.Program)
	}
	return "this machine has no " + l.Program
}

// farmOffer describes the images and the sandbox that a farm provides for builds.
type farmOffer struct {
	images []detect.Image
	here   bool // it runs on this machine, and shows builds the machine's tools

	records []*gavelv1.Image // of images
	cpus    int              // the processors to ask for; 0 if a command gets all of them without asking
	weak    bool             // the farm has only the weak sandbox
	release *jobfile.Release // with the farm and the account; nil if no farm was reached
}

// image returns the farm's image with the given name or digest, or nil if there is none.
func (o farmOffer) image(name string) *gavelv1.Image {
	for _, i := range o.records {
		if i.Digest == name || slices.Contains(i.Names, name) {
			return i
		}
	}
	return nil
}

// fetchOffer asks the farm for its images and its sandbox. If no farm is configured, it returns the offer of a new farm on
// this machine.
func (f *InitFlags) fetchOffer(ctx context.Context) (farmOffer, error) {
	alone := farmOffer{here: runtime.GOOS == "linux"}
	if _, err := logins.Locate(f.farm); err != nil {
		return alone, nil
	}
	farm, err := client.ConnectKey(ctx, f.farm, f.key)
	if err != nil {
		return alone, err
	}
	defer farm.Close()
	list, err := farm.Farm().Images(ctx, &gavelv1.ImagesRequest{})
	if err != nil {
		return alone, refusal.Plain(err)
	}
	info, err := farm.Info(ctx)
	if err != nil {
		return alone, refusal.Plain(err)
	}
	account, err := farm.Account(ctx)
	if err != nil {
		return alone, refusal.Plain(err)
	}
	o := farmOffer{here: alone.here && allLocal(farm.File.Endpoints), weak: trialfarm.Farm(info), records: list.Images, release: &jobfile.Release{Farm: farm.Cluster(), Account: account}}
	o.release.Describe(info.LogUrl, farm.Rosters().RecoveryID(farm.Cluster()))
	if len(info.Pools) > 0 && !slices.Contains(info.Pools[0].Platforms, sandbox.HostRoot) {
		o.here = false
	}
	if len(info.Pools) > 0 && buildsize.DefaultCPUMillis(info.Pools[0].SandboxProfile) > 0 {
		workers, err := farm.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
		if err != nil {
			return alone, refusal.Plain(err)
		}
		o.cpus = commonCPUs(buildsize.Rules(info.Pools[0]), workers.Workers)
	}
	for _, i := range list.Images {
		if i.Platform == "linux/"+cmp.Or(display.Processor(info, ""), hostos.WorkerArch()) {
			o.images = append(o.images, detect.Image{Names: i.Names, Source: i.Source})
		}
	}
	return o, nil
}

// maxInitCPUs limits the processors that gavel init asks for, because a build pays for each, also if it uses only one.
const maxInitCPUs = 4

// commonCPUs returns how many whole processors each working machine of a pool has, from 1 to maxInitCPUs. No pool
// refuses that size.
func commonCPUs(pool *build.Pool, workers []*gavelv1.Worker) int {
	var counts []int
	for _, w := range workers {
		member := build.Worker{Pool: w.Pool, Operator: w.Operator, Class: w.Class}
		if member.In(pool) && !w.Absent && !w.Draining && w.CpuMillis > 0 {
			counts = append(counts, int(w.CpuMillis/1000))
		}
	}
	if len(counts) == 0 {
		return 1
	}
	return min(max(1, slices.Min(counts)), maxInitCPUs)
}

// allLocal reports whether all endpoints are addresses of this machine.
func allLocal(endpoints []string) bool {
	own, _ := net.InterfaceAddrs() // without them only loopback counts
	return !slices.ContainsFunc(endpoints, func(e string) bool {
		host, _, _ := net.SplitHostPort(e)
		ip := net.ParseIP(host)
		return host != "localhost" && (ip == nil || !ip.IsLoopback() && !slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		}))
	})
}
