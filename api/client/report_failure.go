package client

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	reapi "gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/verify/diff"
)

// POSIX shells and the sandbox exit with these statuses if a command cannot be run.
const (
	notExecutable = 126
	notFound      = 127
	// bySignal is the base of a shell's exit status for a command that a signal ended: the status is bySignal plus the
	// signal number.
	bySignal = 128
)

// explainEnd prefixes the report's reason with a description of how the command failed.
func (r *Report) explainEnd(b *gavelv1.Build) {
	if !b.Delivered {
		return
	}
	if text := r.describeFailure(b); text != "" {
		r.Reason = words.Sentences(text, r.Reason)
	}
}

// describeFailure describes how the command failed in the delivered result. It returns "" if the command succeeded.
func (r *Report) describeFailure(b *gavelv1.Build) string {
	switch b.Status {
	case build.StatusExited.String():
		return words.Sentences(explainExitCode(b.ExitCode), OneWord("", r.Command))
	case build.StatusTimeout.String():
		return "the command hit its timeout: give it more time with --timeout"
	case build.StatusOOM.String():
		return "the command ran out of memory: give it more with --memory. Without --disk, the files that it writes count as memory too"
	case build.StatusMissingOutput.String():
		return r.explainMissingOutputs()
	}
	return "the command was ended by " + signalText(b.Signal)
}

// explainExitCode returns a message that explains a command's exit status, or "" for status 0.
func explainExitCode(code uint32) string {
	switch code {
	case 0:
		return ""
	case notExecutable:
		return "the command exited with status 126: a program that it runs cannot be executed" + logAdvice(code)
	case notFound:
		return "the command exited with status 127: a program was not found in the build's root file system or in the uploaded directory" + logAdvice(code)
	}
	text := fmt.Sprintf("the command exited with status %d", code)
	if signalName(code-bySignal) == "" {
		return text + logAdvice(code)
	}
	text += ", which is how a shell reports that a command was ended by " + signalText(code-bySignal)
	switch signalName(code - bySignal) {
	case "SIGKILL":
		text += "; this often means that memory ran out, so try a larger --memory"
	case "SIGPIPE":
		text += ". A part of a pipeline stopped reading early, as in `producer | head` or `producer | grep -q`. Write the producer's output into a file, and read that file"
	}
	return text
}

// logAdvice returns the suffix of a failure message that refers the user to gavel logs. code is the command's exit status.
func logAdvice(code uint32) string {
	if code == notExecutable || code == notFound {
		return ". Run gavel logs to see which program"
	}
	return "; run gavel logs to see what the command printed"
}

// ReasonBesideLog returns Reason without the advice to read the log, for a reader who already sees the log.
func (r *Report) ReasonBesideLog() string {
	return strings.Replace(r.Reason, logAdvice(r.ExitCode), "", 1)
}

// endingSignal returns the name of the signal that ended the build's command. An exit status of 128+N also counts as
// signal N, because a shell exits with that status when the signal kills a program that the shell ran.
func endingSignal(b *gavelv1.Build) string {
	switch b.Status {
	case build.StatusSignaled.String():
		return signalName(b.Signal)
	case build.StatusExited.String():
		return signalName(b.ExitCode - bySignal)
	}
	return ""
}

// explainMissingOutputs returns a message that lists the outputs that the command did not create, with advice.
func (r *Report) explainMissingOutputs() string {
	text := "the command exited but did not make an --output"
	switch n := len(r.MissingOutputs); n {
	case 0:
		return text + ". To see which paths the command wrote, run gavel logs"
	case 1:
	default:
		text = fmt.Sprintf("the command exited but did not make %d outputs", n)
	}
	text += ": " + words.Paths(r.MissingOutputs)
	for _, p := range r.MissingOutputs {
		if other := r.similarOutput(p); other != "" {
			text += fmt.Sprintf(". A similar path, %s, exists: did you mean --output %s?", diff.QuoteWhole(other), diff.QuoteWhole(other))
			break
		}
	}
	if slices.ContainsFunc(r.MissingOutputs, IsPattern) {
		text += ". " + PatternAdvice
	}
	return text
}

// similarOutput returns an existing output that has the same base name as the missing output, or "".
func (r *Report) similarOutput(missing string) string {
	for _, o := range r.Outputs {
		if path.Base(o.Path) == path.Base(missing) {
			return o.Path
		}
	}
	return ""
}

// PatternAdvice is the advice for a user who gave --output a pattern such as *.o.
const PatternAdvice = "--output takes one path and does not expand *, ? or []: name the file itself, or the directory that it is in"

// IsPattern reports whether a path looks like a pattern that a shell would expand.
func IsPattern(p string) bool { return strings.ContainsAny(p, "*?[") }

// missingOutputs returns the declared outputs that are not in a result. It returns nothing if
// the farm has deleted the action.
func missingOutputs(ctx context.Context, store *client.Client, b *gavelv1.Build, m *build.Manifest) []string {
	if b.Status != build.StatusMissingOutput.String() {
		return nil
	}
	return undelivered(storedAction(ctx, store, b).Outputs, m)
}

// commandNotFound returns the build's command line if the command exited with status 127 (program not found), and nil otherwise.
func commandNotFound(ctx context.Context, store *client.Client, b *gavelv1.Build) []string {
	if b.Status != build.StatusExited.String() || b.ExitCode != notFound {
		return nil
	}
	return storedAction(ctx, store, b).Argv
}

// storedAction returns a build's action, or an empty one if the farm has deleted it.
func storedAction(ctx context.Context, store *client.Client, b *gavelv1.Build) *reapi.Action {
	if len(b.ActionDigest) != 32 {
		return &reapi.Action{}
	}
	a, err := storedaction.Action(ctx, storedReader{store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil {
		return &reapi.Action{}
	}
	return a
}

// processorAdvice returns advice for a build whose results may differ because its machines have different numbers of
// processors, or "". It returns "" also if the action is empty, because the farm has deleted it.
func processorAdvice(b *gavelv1.Build, a *reapi.Action) string {
	switch {
	case len(a.Argv) == 0:
		return ""
	case a.Rows() > 0: // each row has a limit of its own
		return buildsize.ProcessorAdvice(b, 0, buildsize.CureByProperty)
	}
	return buildsize.ProcessorAdvice(b, a.Limits.CPUMillis, buildsize.CureByFlag)
}

func undelivered(declared []string, m *build.Manifest) (missing []string) {
	for _, p := range declared {
		if !slices.ContainsFunc(m.Outputs, func(o build.Output) bool { return o.Path == p }) {
			missing = append(missing, p)
		}
	}
	return missing
}

// noBidAdvice returns advice for a build that found no builder. It advises a higher offer only if a bid lost because of
// its price.
func noBidAdvice(b *gavelv1.Build) string {
	lowest, offer := display.LowestExcessiveBid(b), escrow.Credits(b.MaximumPrice)
	switch {
	case lowest == nil:
		return display.WhyNoBuilder(b)
	case b.GetScoring().GetFalls():
		return fmt.Sprintf("you offered a builder %v credits, and the offer falls each minute: offer more with --max-price, or give a smaller --worth-per-minute", offer)
	}
	return fmt.Sprintf("you offered a builder at most %v credits, and the lowest bid was %[2]v: give --max-price %[2]v or more", offer, escrow.Credits(lowest.Price))
}

// Failure returns a message that describes how a command failed, or "" if the command succeeded.
func Failure(status string, exitCode uint32) string {
	switch {
	case status != build.StatusExited.String():
		return status
	case exitCode != 0:
		return fmt.Sprintf("it exited with status %d", exitCode)
	}
	return ""
}
