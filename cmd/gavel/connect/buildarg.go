package connect

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/shortid"
)

// Argument is the name that usage errors give to the argument of a command that takes one build.
const Argument = "BUILD or JOB"

// OnBuild connects to the farm, and calls do with the build that the command's argument names.
func OnBuild(ctx context.Context, call *Call, do func(f *client.Farm, id [32]byte) error) error {
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	id, err := FindBuild(ctx, f, call.Term, call.Args[0])
	if err != nil {
		return err
	}
	return f.OnBuild(ctx, id, do)
}

// FindBuild returns the newest try of the request that an argument names.
func FindBuild(ctx context.Context, f *client.Farm, term *cli.Terminal, name string) ([32]byte, error) {
	found, err := OneBuild(ctx, f, name)
	if err == nil && found.Job != "" {
		err = AnnounceBuild(ctx, f, term, found)
	}
	if err != nil {
		return found.Build, err
	}
	last, _ := f.LastTry(ctx, found.Build) // the command itself meets the error, and has its own words for it
	if last != found.Build {
		term.Say("build %s was submitted again, and its newest try is %s", client.ShortID(found.ID()), shortid.Of(last))
	}
	return last, nil
}

// ErrNotOnFarm reports that the farm does not have a job's last build. That can happen because a run records a build
// before the farm has accepted it.
var ErrNotOnFarm = errors.New("the farm has refused that build, has not received it yet, or no longer keeps it")

// AnnounceBuild prints which build a job's name refers to. It also prints the build's age, because the newest run may have
// skipped the job, or may not have reached it yet.
func AnnounceBuild(ctx context.Context, f *client.Farm, term *cli.Terminal, found FoundBuild) error {
	about := fmt.Sprintf("job %s: build %s, from a run %s ago", found.Job, client.ShortID(found.ID()), ui.Age(found.Date))
	_, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: found.Build[:]})
	if status.Code(err) == codes.NotFound {
		return cli.Refused(fmt.Errorf("%s: %w", about, ErrNotOnFarm))
	}
	term.Say("%s", about) // the command itself meets any other error
	return nil
}
