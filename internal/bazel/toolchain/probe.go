package toolchain

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/raftfsm/build"
)

//go:embed probe.sh
var probeScript string

// answerFile is the output of probe.sh.
const answerFile = "answer"

// probeTime is the run time that the probe declares. A rate pool stops a build that takes far longer.
const probeTime = 5 * time.Second

// The probe tries these options, and a toolchain has those that the compiler accepts.
var (
	warningOptions = []string{"-Wthread-safety", "-Wself-assign", "-Wunused-but-set-parameter", "-Wno-free-nonheap-object", "-fcolor-diagnostics"}
	linkOptions    = []string{"-Wl,-no-as-needed", "-Wl,-z,relro,-z,now", "-pass-exit-codes"}
)

const (
	stackProtector = "-fstack-protector"
	dropUnused     = "-Wl,--gc-sections"
	linkIfNeeded   = "-Wl,--push-state,-as-needed"
)

func probeArguments() []string {
	return slices.Concat(warningOptions, []string{stackProtector, "--"}, linkOptions, []string{dropUnused, linkIfNeeded})
}

// Ask runs one build on the target, and returns the compiler that the build has found. Other machines must confirm the
// answer.
func Ask(ctx context.Context, farm *client.Farm, t *Target, warn func(string)) (*Compiler, error) {
	dir, err := os.MkdirTemp("", "gavel-toolchain-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	order, err := t.order(filepath.Join(dir, "in"))
	if err != nil {
		return nil, err
	}
	report, err := farm.Run(ctx, order, client.Watch{})
	if err != nil {
		return nil, err
	}
	if err := checkReport(report, t); err != nil {
		return nil, err
	}
	if report.Narrowed != "" {
		warn(report.Narrowed)
	}
	answer, err := download(ctx, farm, report, filepath.Join(dir, "out"))
	if err != nil {
		return nil, err
	}
	c, err := parseAnswer(answer)
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("there is no usable C compiler %s: %w. %s", t.Where(), err, t.remedy()))
	}
	return c, t.checkProcessor(c)
}

// order writes the probe into the new directory dir, and returns the order that runs it.
func (t *Target) order(dir string) (*client.Order, error) {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	script := strings.ReplaceAll(probeScript, "\r\n", "\n") // a checkout on Windows may have changed the line ends
	if err := os.WriteFile(filepath.Join(dir, "probe.sh"), []byte(script), 0o644); err != nil {
		return nil, err
	}
	order, err := client.NewOrder(dir, slices.Concat([]string{"/bin/sh", "probe.sh"}, probeArguments()), answerFile)
	if err != nil {
		return nil, err
	}
	order.Whole = true
	order.Action.Root = t.root
	order.Pool = t.pool.Name
	order.Kind = t.kind
	order.Validators = t.validators()
	order.ExpectTime = probeTime
	return order, nil
}

// checkReport returns an error unless the probe has succeeded, and other machines got the same answer.
func checkReport(r *client.Report, t *Target) error {
	id := client.ShortID(r.Build)
	rebuilt := r.Verdict == build.Agreed.String() || r.Verdict == build.Judged.String()
	switch {
	case !rebuilt || r.Contradicted || r.ExitStatus(false) == client.ExitUnverified:
		return fmt.Errorf("other machines have not confirmed the compiler %s (build %s): %s", t.Where(), id, cmp.Or(r.Reason, r.Verdict))
	case r.Failed():
		return fmt.Errorf("the script that asks for the compiler has failed %s (build %s). It needs /bin/sh. %s", t.Where(), id, strings.Join(r.LogEnd, "\n"))
	case len(r.Outputs) != 1 || r.Outputs[0].Path != answerFile || r.Outputs[0].Size > maxAnswerBytes:
		return fmt.Errorf("build %s should have made one file of at most %d bytes, and has not", id, maxAnswerBytes)
	}
	return nil
}

// download returns the text of the probe's output. It uses dir, which must be new.
func download(ctx context.Context, farm *client.Farm, r *client.Report, dir string) (string, error) {
	var id [32]byte
	if _, err := hex.Decode(id[:], []byte(r.Build)); err != nil {
		return "", err
	}
	if err := farm.DownloadUnchecked(ctx, id, dir); err != nil {
		return "", err
	}
	root, err := os.OpenRoot(dir) // the output may be a link to a file of this machine
	if err != nil {
		return "", err
	}
	defer root.Close()
	answer, err := root.ReadFile(answerFile)
	return string(answer), err
}
