// Package webreport tells the verification web page where a file came from. An answer has an outcome (its Ending), a few
// plain sentences, a graph and the full report.
//
// All evidence is checked by the code of gavel verify. This package only adds the comparison of a release's folder with
// that evidence. It calls a file genuine only if that code verifies it, and returns no graph for evidence that failed
// its check.
package webreport

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/check"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/logleaves"
)

// Ending is the outcome of a check, which determines how the page displays the answer. Only Genuine is shown in green.
type Ending string

// These are the possible outcomes of a check.
const (
	Genuine     Ending = "genuine"     // the commands succeeded, and other machines got the same files
	Unconfirmed Ending = "unconfirmed" // it meets the reader's bar, but with a caveat
	Failed      Ending = "failed"      // the record is genuine, and a command failed
	Rejected    Ending = "rejected"    // it is not verified, and nothing shows that somebody changed it
	Tampered    Ending = "tampered"    // the file and its evidence do not fit, or a worker forged it
	Unknown     Ending = "unknown"     // the farm knows no build of it
)

// maxLeaves limits the number of source files that an answer names. The full report names all of them.
const maxLeaves = 100

// Answer is the result of a check.
type Answer struct {
	Ending  Ending              `json:"ending"`
	Verdict requirement.Verdict `json:"verdict"`
	Title   string              `json:"title"`
	Lines   []string            `json:"lines"`
	SHA256  string              `json:"sha256,omitempty"`
	// Subject names the dropped file or the release that the title is about.
	Subject string `json:"subject,omitempty"`
	// Nodes are the steps that led to the file, and Sources are the inputs that no step made. Both are empty if the
	// evidence is bad.
	Nodes   []check.Node `json:"nodes,omitempty"`
	Sources *Sources     `json:"sources,omitempty"`
	// Report is the text that gavel verify or gavel audit prints, without the line that names the file.
	Report string `json:"report"`

	count *assurance.Count // of the weakest step; nil if the lines give none
}

// ParseValidators parses the page's input field "Validators", which accepts the same numbers as the flag --validators.
// It returns the value for dossier.Given.Validators, so an empty field demands the full bar.
func ParseValidators(text string) (validators int, _ error) {
	if text != "" && (requirement.ValidatorsFlag{Validators: &validators}).Set(text) != nil {
		return 0, fmt.Errorf("%.40q is not a number of validators: enter a whole number from 0 to 65535, or leave the field empty", text)
	}
	return validators, nil
}

// OnThisMachine reports whether a farm's address, as the page's field has it, leads to the reader's own machine.
func OnThisMachine(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // a name gives an address that is no loopback
	return ip.IsLoopback() || u.Hostname() == "localhost"
}

// Sources are the inputs that no step made.
type Sources struct {
	Count int      `json:"count"` // -1 if the evidence does not list them
	Names []string `json:"names,omitempty"`
	// Commit is an unverified claim, because the page has no clone with which to compare the sources.
	Commit string `json:"commit,omitempty"`
}

func (a *Answer) say(format string, args ...any) {
	a.Lines = append(a.Lines, fmt.Sprintf(format, args...))
}

// setEnding sets the outcome and the title of an answer for which something is wrong, and adds a line that explains them.
func (a *Answer) setEnding(e Ending, title, format string, args ...any) {
	a.Ending, a.Verdict, a.Title = e, requirement.Failed, title
	a.say(format, args...)
}

const emptyFile = "The file has no bytes, so it equals every other empty file. A download that broke off may be empty too."

func (a *Answer) empty() bool { return a.SHA256 == fmt.Sprintf("%x", sha256.Sum256(nil)) }

// NotFound returns the answer for a file that no build of the farm has made.
func NotFound(file [32]byte) *Answer {
	a := &Answer{SHA256: fmt.Sprintf("%x", file)}
	a.setEnding(Unknown, "Unknown file", "This farm knows no build that made these bytes.")
	if a.empty() {
		a.say(emptyFile)
		return a
	}
	a.say("The file was built elsewhere, or it was changed after its build. Stripping, signing or packing a file changes it too.")
	a.say("If somebody gave you a proof with the file, drop that proof here.")
	return a
}

// setTampered sets the outcome for evidence that failed its check, and quotes the first failure.
func (a *Answer) setTampered(failures []string) {
	a.setEnding(Tampered, "Tampered with", "The file and its record do not fit together. One of them was changed, or the record is of another file. Do not use the file.")
	a.addReason(failures)
}

// addReason adds a line that quotes the first failure.
func (a *Answer) addReason(failures []string) {
	a.say("The check says: %s.", check.Shown(failures[0]))
}

// rejectUntrusted sets the outcome Rejected if the evidence comes from a farm or a recovery that the reader does not trust,
// and reports whether it did. Such evidence fails its check although nobody tampered with it.
func (a *Answer) rejectUntrusted(given *dossier.Given, genesis, status []byte) bool {
	g, err := dossier.ReadGenesis(genesis)
	if err != nil {
		return false
	}
	if id := g.Digest(); given.Cluster != nil && *given.Cluster != id {
		a.setEnding(Rejected, "Not from the farm that you trust", "The record is of cluster %.6x, and you entered %.6x. Do not use the file.", id, *given.Cluster)
		return true
	}
	_, _, err = logleaves.Founders(g).Accepting(given.Recoveries...).OfStatus(status)
	if recovery, ok := errors.AsType[*build.UnacceptedError](err); ok {
		a.setEnding(Rejected, "Not verified: the farm was recovered", "Ask the farm's admin for the id of the recovery, which begins with %.4x, and enter it below.", recovery.ID)
		return true
	}
	return false
}

// endWithFault sets the outcome from the most serious fault among the answer's steps. It reports whether any step has a
// fault.
func (a *Answer) endWithFault() bool {
	for _, fault := range []check.Fault{check.FaultRefuted, check.FaultWithdrawn, check.FaultFailed, check.FaultUnrepeated, check.FaultDisowned} {
		at := slices.IndexFunc(a.Nodes, func(n check.Node) bool { return n.Fault == fault })
		if at < 0 {
			continue
		}
		n := &a.Nodes[at]
		switch fault {
		case check.FaultRefuted:
			worker := append(slices.Clip(n.Workers), "a worker")[0]
			a.setEnding(Tampered, "Tampered with", "%s came from a wrong result of %s, and the farm refuted that result. Do not use the file.", n.Output, worker)
		case check.FaultWithdrawn:
			a.setEnding(Rejected, "Withdrawn by the farm", "Other machines built %s again later and got another result. Do not use the file.", n.Output)
		case check.FaultFailed:
			a.setEnding(Failed, "Genuine record of a failed build", "The build of %s failed: %s. Do not use its files.",
				n.Output, cmp.Or(strings.TrimPrefix(n.Why, "its command failed: "), "a command did not succeed"))
			a.say("Nobody changed the record.")
		case check.FaultUnrepeated:
			a.setEnding(Rejected, "Not verified: the build does not reproduce", "The record is genuine, but machines got different results for %s.", n.Output)
		default:
			a.setEnding(Rejected, "Not verified: the farm does not accept the result", "The record of %s is genuine, but %s.", n.Output, n.Why)
		}
		return true
	}
	return false
}

// setPassed sets the outcome and the title for a report without failures, given the report's headline. The outcome is
// Unconfirmed if the headline has a caveat. The page never has a clone, so uncompared sources change only the title.
func (a *Answer) setPassed(first string) {
	a.Ending, a.Verdict, a.Title = Genuine, requirement.Verified, "Genuine"
	if a.empty() {
		a.say(emptyFile)
	}
	if first == headline.Verified {
		return
	}
	_, caveats, _ := strings.Cut(first, ", but ")
	a.Title += ", but " + caveats
	if caveats != headline.Uncompared {
		a.Ending = Unconfirmed
	}
}

// addCount adds a line that says how many machines vouch for the least verified step. text is that count in the report's
// wording.
func (a *Answer) addCount(count *assurance.Count, text string) {
	a.count = count
	if count.Machines == 0 {
		a.say("The count is %s.", text)
		return
	}
	a.say("The count is %s. A result is right if one of its machines really ran the step with sound tools.", text)
}

// setShort sets the outcome for genuine evidence that is below the reader's bar. brief and sentence describe the first
// shortfall.
func (a *Answer) setShort(brief headline.Shortfall, sentence string) {
	a.Ending, a.Verdict, a.Title = Rejected, requirement.Unconfirmed, "Not verified: "+brief.String()
	switch brief {
	case headline.Unnamed:
		a.say("Anybody can start a farm that signs anything. Enter the id of the cluster that you trust, and check again.")
	case headline.Trial:
		a.say("A trial farm counts as one machine. If you trust that computer, say so in the field Trial farms.")
	default:
		a.addReason([]string{sentence})
	}
}

// addFarmNotes adds the lines about rejected results and about the farm.
func (a *Answer) addFarmNotes(given *dossier.Given, cluster string, simulated bool) {
	if at := slices.IndexFunc(a.Nodes, func(n check.Node) bool { return len(n.Rejected) > 0 }); at >= 0 {
		a.say("%s sent another result, and the farm rejected it.", strings.Join(a.Nodes[at].Rejected, " and "))
	}
	if simulated {
		a.say("All workers of this farm ran on one machine.")
	}
	if given.Cluster != nil {
		a.say("The record is of cluster %.12s, which you trust.", cluster)
	} else if cluster != "" {
		a.say("The record says that it is of cluster %.12s. To be sure of the farm, enter its id below.", cluster)
	}
}
