package cli

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/internal/base/atomicdir"
)

// interrupt runs f as an interruptible command, and presses Ctrl-C after a second. It returns the command's error, and
// the time from Ctrl-C to its end.
func interrupt(t *testing.T, f func(context.Context) error) (time.Duration, error) {
	c := &cobra.Command{RunE: Action(func(ctx context.Context, _ *cobra.Command, _ []string) error { return f(ctx) })}
	Interruptible(c)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c.SetContext(ctx)
	pressed := time.Now().Add(time.Second)
	time.AfterFunc(time.Second, cancel)
	err := c.RunE(c, nil)
	return time.Since(pressed), err
}

// gavel run looped over a link, and ignored Ctrl-C.
func TestCtrlCEndsACommandThatIgnoresItsContext(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		scratch, err := atomicdir.Scratch("gavel-test")
		if err != nil {
			t.Fatal(err)
		}
		others, late := t.TempDir(), make(chan error)
		took, err := interrupt(t, func(ctx context.Context) error {
			time.Sleep(time.Hour)
			late <- Finishing(ctx)
			return nil
		})
		if took != interruptGrace || StatusOf(err) != client.ExitInterrupted {
			t.Errorf("it ended after %v with %v", took, err)
		}
		if _, err := os.Stat(scratch); err == nil {
			t.Error("its temporary directory is left")
		}
		if _, err := os.Stat(others); err != nil {
			t.Errorf("another directory is gone: %v", err)
		}
		if <-late == nil {
			t.Error("the abandoned command may still write its results")
		}
	})
}

func TestCtrlCLetsACommandFinishItsResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		took, err := interrupt(t, func(ctx context.Context) error {
			if err := Finishing(ctx); err != nil {
				return err
			}
			time.Sleep(time.Minute + time.Second)
			return &Exit{Code: client.ExitFailed}
		})
		if took != time.Minute || StatusOf(err) != client.ExitFailed {
			t.Errorf("it ended after %v with %v", took, err)
		}
	})
}

func TestCtrlCReplacesOnlyTheErrorsThatItCauses(t *testing.T) {
	own := &Exit{Code: client.ExitInterrupted, Err: errors.New("the build goes on")}
	for given, want := range map[*Exit]string{Refused(errors.New("git: signal: killed")): "interrupted", own: own.Error()} {
		synctest.Test(t, func(t *testing.T) {
			took, err := interrupt(t, func(ctx context.Context) error {
				<-ctx.Done()
				return given
			})
			if took != 0 || StatusOf(err) != client.ExitInterrupted || err.Error() != want {
				t.Errorf("%v became %v after %v", given, err, took)
			}
		})
	}
}
