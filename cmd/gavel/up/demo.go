package up

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/doctor"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/cheat"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/worker"
	"gavel/worker/engine"
)

const (
	demoCoordinators = 3
	demoWorkers      = 8
	demoForger       = demoWorkers // the worker that forges
	demoValidators   = 2           // how many rebuild each build
	// DemoTimeout is the time limit of gavel demo, in case it gets stuck. On an idle machine with two cores the demo takes
	// half a minute.
	DemoTimeout = 10 * time.Minute
	// forgedTries limits how often the demo submits its first project until the forging worker wins the auction. On a busy
	// machine that worker's bid can arrive too late.
	forgedTries = 3
)

// demoFlags are the flags of gavel demo.
type demoFlags struct {
	json    bool
	dir     string
	keep    bool
	sandbox string
	chosen  bool // the user has named the sandbox
	image   string
}

func DemoCommand() *cobra.Command {
	f := &demoFlags{}
	c := &cobra.Command{
		Use:   "demo",
		Short: "show a farm at work: a forger is caught, and the leader dies",
		Long: `Starts a farm of three coordinators and eight workers on this machine, and
builds three projects on it. It shows every auction, draw and payment, and then
checks the results. This takes about half a minute.

  gavel demo
  gavel demo --farm farm  # keep the farm: gavel up --farm farm starts it again
  gavel demo --sandbox docker --image "$(testdata/images/debian.sh --go)"

The three projects:
  a C program       worker-8 makes a low bid, wins, and forges the result. The
                    farm notices it. worker-8 loses its stake, and the requester
                    gets the right output and pays nothing for the dispute.
                    (Without a C compiler it is a small Go program.)
  a Go program      The demo kills the leader of Raft in mid-build. The winner
                    is paid for its time all the same. Two other workers build
                    it again, and all results agree.
  a program that embeds the time
                    Every build of it is different, so nobody is punished.

At the end it checks that each build ended like this, that every attestation
verifies without the farm, that an audit of the log finds no difference, and
that the accounts balance. A last build packs the first program into an
archive, and the demo follows that file back to its commit, as gavel prove and
gavel verify do. Then it stops the farm.

It needs Go, but neither root nor Docker. Where the native sandbox does not
start, it uses the weaker sandbox process, and says so. An --image must have Go,
a C compiler and make.

With --json the story goes to standard error, and standard output is one line:
  {"builds":[… as submit --json prints them …],"slashed":[NAME…],
   "ledger_ok":BOOL,"audit_ok":BOOL,"elapsed_ms":N,"lost_leader":NAME}
It names files with attestations; they stay only with --farm or --keep.

Exit status:
  0  everything ended as described
  1  something did not; the last lines say what
  2  wrong usage, or something that the demo needs is missing`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			f.chosen = c.Flags().Changed("sandbox")
			return demo(ctx, cli.NewTerminal(c), f)
		}),
	}
	flags := c.Flags()
	flags.BoolVar(&f.json, "json", false, "print one line of JSON on standard output; the story goes to standard error")
	connect.AddDirectoryFlag(c, &f.dir, "", "make the farm in `D`, which must be new or empty, and keep it (default: a temporary directory)")
	flags.BoolVar(&f.keep, "keep", false, "keep all files, and say where they are")
	flags.StringVar(&f.sandbox, "sandbox", worker.SandboxNative, "native, docker or process")
	flags.StringVar(&f.image, "image", "", "with --sandbox docker: the `DIGEST` (sha256:…) of the image to build in")
	return c
}

// root returns the image in which the demo builds, or "host".
func (f *demoFlags) root() (string, error) {
	switch {
	case f.sandbox == worker.SandboxDocker && f.image == "":
		return "", cli.Usage("--sandbox docker needs an image: give --image sha256:…; testdata/images/debian.sh --go makes one and prints its digest")
	case f.sandbox != worker.SandboxDocker && f.image != "":
		return "", cli.Usage("--image %s: the demo uses an image only with --sandbox docker", f.image)
	case f.image == "":
		return "host", nil
	}
	if !sandbox.ValidRoot(f.image) || f.image == sandbox.HostRoot {
		return "", cli.Usage("--image %q: give the image's digest, sha256:…, as docker image inspect -f '{{.Id}}' prints it. The demo's farm is new and has no image names", f.image)
	}
	return f.image, nil
}

// demonstration is the state of one run of gavel demo.
type demonstration struct {
	began  time.Time
	root   string // where it builds: "host" or an image's digest
	place  *demoPlace
	screen *screen
	story  *story
	up     *upFarm
	farm   *client.Farm
	// lostLeader is the coordinator that the demo has killed.
	lostLeader string
}

// demo runs the whole demo: it starts a new farm, builds the sample projects, and prints the summary.
func demo(ctx context.Context, term *cli.Terminal, f *demoFlags) (err error) {
	root, err := f.root()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, DemoTimeout, fmt.Errorf("the demo did not finish within %v", DemoTimeout))
	defer cancel()
	d := &demonstration{began: time.Now(), root: root, screen: newScreen(term, f.json)}
	d.story = newStory(d.screen)
	if d.place, err = newDemoPlace(f); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.place.cleanUp(d.screen, err)) }()
	defer d.screen.beat()()
	if err := d.openFarm(ctx, f); err != nil {
		return stopped(ctx, err)
	}
	defer d.up.Stop()
	d.screen.showActivity("building the first project without a farm, to compare it later …")
	projects, err := d.place.projects(ctx, root, d.up.verdict.Runs)
	if err != nil {
		return stopped(ctx, err)
	}
	if err := d.startFarm(ctx); err != nil {
		return stopped(ctx, err)
	}
	watching, unwatch := context.WithCancel(ctx)
	defer unwatch() // nodes that stop ends are not reported as dead
	go d.up.Watch(watching)
	if d.farm, err = client.ConnectAs(ctx, string(d.place.farm), farmdir.KeyRequester); err != nil {
		return err
	}
	defer d.farm.Close()
	builds, err := d.runAll(ctx, projects)
	if err != nil {
		return stopped(ctx, err)
	}
	return d.conclude(ctx, builds, term.Out, f.json)
}

// stopped returns the error for a demo that ended early. If ctx has ended, it reports the cause of that instead of err,
// which would be less informative.
func stopped(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("the demo and its farm were stopped early: %w", context.Cause(ctx))
}

// demoTools are the programs that the demo needs in a build without an image.
var demoTools = []string{"go", "tar"}

// chooseSandbox tests the sandbox before the farm is created. It returns the kind of sandbox to use, and a line that
// describes its isolation.
func (d *demonstration) chooseSandbox(ctx context.Context, f *demoFlags) (kind, verdict string, _ error) {
	if kind = userinput.Word(f.sandbox); !engine.ShowsTools(kind) {
		return kind, "", nil
	}
	v, err := doctor.Try(ctx, kind, d.place.scratch, !f.chosen)
	if err != nil {
		return "", "", err
	}
	if v.Sandbox == "" {
		return "", "", cli.Refused(noSandbox(v))
	}
	for _, tool := range demoTools {
		if !slices.Contains(v.Runs, tool) {
			return "", "", cli.Refused(fmt.Errorf("the demo needs %s, and no build finds it: nothing was started. Install it (for Go see https://go.dev/dl, or set GOROOT), or use --sandbox docker with an image that has it\n%s", tool, strings.Join(v.Lines, "\n")))
		}
	}
	return v.Sandbox, v.Lines[0], nil
}

// openFarm creates the demo's farm, and prints its setup. The forging worker's stake covers only one build, so it
// cannot bid for the later builds once it is slashed.
func (d *demonstration) openFarm(ctx context.Context, f *demoFlags) error {
	stake, err := forgerStake()
	if err != nil {
		return err
	}
	kind, verdict, err := d.chooseSandbox(ctx, f)
	if err != nil {
		return err
	}
	s := &newfarm.Settings{
		Coordinators: demoCoordinators, Workers: demoWorkers, Sandbox: kind, Listen: "127.0.0.1:0",
		Misbehave: map[int]string{demoForger: cheat.Forge}, Stake: map[int]worker.Amount{demoForger: worker.Amount(stake)},
	}
	if f.image != "" {
		s.DockerImages = []string{f.image}
	}
	if d.up, err = openFarm(ctx, d.place.farm, s, func(string) bool { return true }, d.screen.warn); err != nil {
		return err
	}
	d.screen.heading("A farm on this machine")
	d.screen.step("Raft", "%d coordinators store every decision, and a majority of them is enough", demoCoordinators)
	d.screen.step("workers", "%d processes, each of which plays a separate operator", demoWorkers)
	if verdict != "" {
		d.screen.stepUnwrapped("sandbox", verdict)
	}
	d.screen.step("prices", "%s asks for %s credits a core-second, the next for a little more, up to %s for %s", newfarm.WorkerName(1), rateOf(d.place.farm, s, 1), rateOf(d.place.farm, s, demoForger-1), newfarm.WorkerName(demoForger-1))
	d.screen.step("cheat", "%s forges every build that it wins. To win, it asks for a tenth of its rate. Its stake is %s", newfarm.WorkerName(demoForger), stake)
	return nil
}

// startFarm starts the farm and returns when it accepts builds.
func (d *demonstration) startFarm(ctx context.Context) error {
	d.screen.showActivity("the nodes start …")
	if err := d.up.start(); err != nil {
		return err
	}
	if err := d.up.waitReady(ctx); err != nil {
		return err
	}
	d.screen.step("ready", "after %.1f s", time.Since(d.began).Seconds())
	d.screen.because("The coordinators made a threshold key together. Each has only a part of it, so none can influence a draw.")
	return nil
}

// rateOf returns the price that worker i asks for a core-second.
func rateOf(dir farmdir.Dir, s *newfarm.Settings, i int) escrow.Credits {
	return escrow.Credits(*newfarm.WorkerConfig(dir, s, i).Rate)
}

// runAll builds the projects one after another, so that a viewer can follow. The forged build comes first, so that the
// forger has no stake left for the other projects.
func (d *demonstration) runAll(ctx context.Context, projects []*demoProject) ([]*demoBuild, error) {
	var builds []*demoBuild
	for i, p := range projects {
		d.screen.heading("Build %d of %d: %s, %s", i+1, len(projects), p.name, p.title)
		for try := 1; ; try++ {
			b, err := d.build(ctx, p)
			if err != nil {
				return nil, fmt.Errorf("building %s: %w", p.name, refusal.Plain(err))
			}
			if p.verdict == build.Judged && b.report.Winner != newfarm.WorkerName(demoForger) && try < forgedTries {
				d.screen.warn("%s came too late to bid, because this machine is busy. The build is submitted again", newfarm.WorkerName(demoForger))
				continue
			}
			builds = append(builds, b)
			break
		}
		if p.losesLeader && d.lostLeader != "" {
			if err := d.reviveLeader(ctx); err != nil {
				return nil, err
			}
		}
	}
	return builds, nil
}

// demoBuild is a project with the result of its build.
type demoBuild struct {
	*demoProject
	view   *gavelv1.Build // as it was settled
	report *client.Report
	took   time.Duration
	served map[string]digest.Digest // digest of each downloaded file
	proven []string                 // workers whose attestations verify without the farm
	doubts []string                 // why the others do not
}

// build submits a project, reports its events, and downloads the result.
func (d *demonstration) build(ctx context.Context, p *demoProject) (*demoBuild, error) {
	d.screen.showActivity("building it without a farm, to compare it later …")
	if err := p.ready(); err != nil {
		return nil, err
	}
	order, err := p.order(d.root)
	if err != nil {
		return nil, err
	}
	d.screen.showActivity("uploading the inputs …")
	began := time.Now()
	id, err := d.farm.Submit(ctx, order)
	if err != nil {
		return nil, err
	}
	b := &demoBuild{demoProject: p}
	d.story.begin()
	var crash error
	b.report, err = d.farm.Wait(ctx, id, func(view *gavelv1.Build) {
		b.view, b.took = view, time.Since(began)
		d.story.showNewEvents(view)
		if p.losesLeader && view.StartedMillis > 0 && d.lostLeader == "" && crash == nil {
			crash = d.killLeader(ctx, view)
		}
	})
	if err = errors.Join(crash, err); err != nil {
		return nil, fmt.Errorf("the build could not be followed to its end: %w", err)
	}
	if err = d.place.download(ctx, d.farm, id, b); err != nil {
		return nil, err
	}
	d.story.end(b)
	return b, nil
}

// conclude checks a proof, the ledger and the transparency log, and prints the demo's summary. It returns an error if
// any outcome is not the expected one.
func (d *demonstration) conclude(ctx context.Context, builds []*demoBuild, out io.Writer, asJSON bool) error {
	if !builds[0].view.Delivered {
		return fmt.Errorf("%s was not delivered, so there is nothing to prove: %s", builds[0].name, builds[0].report.Reason)
	}
	proof, err := d.prove(ctx, builds[0])
	if err != nil {
		return stopped(ctx, err)
	}
	ledger, _, err := account.ReadLedger(ctx, d.farm)
	if err != nil {
		return err
	}
	audited, err := d.audit(ctx, len(builds)+1) // and the one that packs
	if err != nil {
		return stopped(ctx, err)
	}
	s := newDemoSummary(builds, ledger, audited.Clean(), time.Since(d.began))
	s.LostLeader = d.lostLeader
	broken := append(s.broken(builds), proof.broken()...)
	if s.LostLeader == "" {
		broken = append(broken, "the leader was not killed")
	}
	if d.screen.width > 0 { // the last screen of a terminal has the result
		proof.write(d.screen)
		s.write(d.screen, builds, ledger, broken)
	} else {
		s.write(d.screen, builds, ledger, broken)
		proof.write(d.screen)
	}
	if asJSON {
		if err := s.encode(out); err != nil {
			return err
		}
	}
	if len(broken) > 0 {
		return &cli.Exit{Code: client.ExitFailed} // the summary has said why
	}
	return nil
}
