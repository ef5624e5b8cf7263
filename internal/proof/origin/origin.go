// Package origin says where a file came from, for the checker's page: an ending, a few plain lines, a graph and the
// whole report. The code of gavel verify checks all evidence, and this package only compares a release's folder with it.
// It calls a file genuine only if that code verifies it, and it returns no graph of evidence that failed its check.
package origin

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/base/plural"
	"gavel/internal/proof/check"
	"gavel/internal/proof/headline"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
)

// Ending decides how an answer looks. Only Genuine is green.
type Ending string

// The endings.
const (
	Genuine     Ending = "genuine"     // the commands succeeded, and other machines got the same files
	Unconfirmed Ending = "unconfirmed" // it is genuine, but nothing shows that other machines got it
	Failed      Ending = "failed"      // the record is genuine, and a command failed
	Rejected    Ending = "rejected"    // it is not verified, and nothing shows that somebody changed it
	Tampered    Ending = "tampered"    // the file and its evidence do not fit, or a worker forged it
	Unknown     Ending = "unknown"     // the farm knows no build of it
)

// maxLeaves is how many names of sources an answer has. The report has all.
const maxLeaves = 100

// Answer is the result of a check.
type Answer struct {
	Ending Ending   `json:"ending"`
	Title  string   `json:"title"`
	Lines  []string `json:"lines"`
	SHA256 string   `json:"sha256,omitempty"`
	// Subject names the dropped file or the release that the title is about.
	Subject string `json:"subject,omitempty"`
	// Nodes are the steps, and Sources is what they began with. Both are empty if the evidence is bad.
	Nodes   []check.Node `json:"nodes,omitempty"`
	Sources *Sources     `json:"sources,omitempty"`
	// Report is the text that gavel verify or gavel audit prints, without the line that names the file.
	Report string `json:"report"`

	count *assurance.Count // of the weakest step; nil if the lines give none
}

// ParseValidators reads the page's field Validators, which takes the numbers of the flag --validators. An empty field demands no count.
func ParseValidators(text string) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(text, "0"), 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%.40q is not a number of validators: enter a whole number from 0 to 65535, or leave the field empty", text)
	}
	return int(n), nil
}

// Sources are the inputs that no step made.
type Sources struct {
	Count int      `json:"count"` // -1 if the evidence does not list them
	Names []string `json:"names,omitempty"`
	// Commit is somebody's claim. The page has no clone to compare the sources with.
	Commit string `json:"commit,omitempty"`
}

func (a *Answer) say(format string, args ...any) {
	a.Lines = append(a.Lines, fmt.Sprintf(format, args...))
}

// end sets the ending, and adds the line that explains it.
func (a *Answer) end(e Ending, title, format string, args ...any) {
	a.Ending, a.Title = e, title
	a.say(format, args...)
}

const emptyFile = "The file has no bytes, so it equals every other empty file. A download that broke off may be empty too."

func (a *Answer) empty() bool { return a.SHA256 == fmt.Sprintf("%x", sha256.Sum256(nil)) }

// NotFound is the answer about a file that the farm does not know.
func NotFound(file [32]byte) *Answer {
	a := &Answer{SHA256: fmt.Sprintf("%x", file)}
	a.end(Unknown, "Unknown file", "This farm knows no build that made these bytes.")
	if a.empty() {
		a.say(emptyFile)
		return a
	}
	a.say("The file was built elsewhere, or it was changed after its build. Stripping, signing or packing a file changes it too.")
	a.say("If somebody gave you a proof with the file, drop that proof here.")
	return a
}

// tampered ends an answer whose evidence failed its check.
func (a *Answer) tampered(failures []string) {
	a.end(Tampered, "Tampered with", "The file and its record do not fit together. One of them was changed, or the record is of another file. Do not use the file.")
	a.because(failures)
}

// because adds the first failure.
func (a *Answer) because(failures []string) {
	a.say("The check says: %s.", check.Shown(failures[0]))
}

// untrusted ends an answer if the evidence is of a farm or a recovery that the reader does not trust. Such evidence
// fails its check although nobody changed it.
func (a *Answer) untrusted(given *dossier.Given, genesis, status []byte) bool {
	g, err := dossier.ReadGenesis(genesis)
	if err != nil {
		return false
	}
	if id := g.Digest(); given.Cluster != nil && *given.Cluster != id {
		a.end(Rejected, "Not from the farm that you trust", "The record is of cluster %.6x, and you entered %.6x. Do not use the file.", id, *given.Cluster)
		return true
	}
	_, _, err = evidence.Founders(g).Accepting(given.Recoveries...).OfStatus(status)
	if recovery, ok := errors.AsType[*build.UnacceptedError](err); ok {
		a.end(Rejected, "Not verified: the farm was recovered", "Ask the farm's admin for the id of the recovery, which begins with %.4x, and enter it below.", recovery.ID)
		return true
	}
	return false
}

// faulty ends an answer by the gravest fault among its nodes. It reports whether there is one.
func (a *Answer) faulty() bool {
	for _, fault := range []check.Fault{check.FaultRefuted, check.FaultWithdrawn, check.FaultFailed, check.FaultUnrepeated, check.FaultDisowned} {
		at := slices.IndexFunc(a.Nodes, func(n check.Node) bool { return n.Fault == fault })
		if at < 0 {
			continue
		}
		n := &a.Nodes[at]
		switch fault {
		case check.FaultRefuted:
			worker := append(slices.Clip(n.Workers), "a worker")[0]
			a.end(Tampered, "Tampered with", "%s came from a wrong result of %s, and the farm refuted that result. Do not use the file.", n.Output, worker)
		case check.FaultWithdrawn:
			a.end(Rejected, "Withdrawn by the farm", "Other machines built %s again later and got another result. Do not use the file.", n.Output)
		case check.FaultFailed:
			a.end(Failed, "Genuine record of a failed build", "The build of %s failed: %s. Do not use its files.",
				n.Output, cmp.Or(strings.TrimPrefix(n.Why, "its command failed: "), "a command did not succeed"))
			a.say("Nobody changed the record.")
		case check.FaultUnrepeated:
			a.end(Rejected, "Not verified: the build does not reproduce", "The record is genuine, but machines got different results for %s.", n.Output)
		default:
			a.end(Rejected, "Not verified: the farm does not accept the result", "The record of %s is genuine, but %s.", n.Output, n.Why)
		}
		return true
	}
	return false
}

// passed sets the ending and the title from the headline of a report without failures. Only a headline without a caveat is green.
func (a *Answer) passed(first string) {
	a.Ending, a.Title = Genuine, "Genuine"
	if first != headline.Verified {
		_, caveats, _ := strings.Cut(first, ",")
		a.Ending = Unconfirmed
		a.Title += "," + caveats
	}
}

// counted adds the line with the count of the weakest step. text is the count as the report words it.
func (a *Answer) counted(count *assurance.Count, text string) {
	a.count = count
	if count.Machines == 0 {
		a.say("The count is %s.", text)
		return
	}
	a.say("The count is %s. A result is right if one of its machines really ran the step with sound tools.", text)
}

// doubts explains the caveats of a report without failures. lacks is that of the report.
func (a *Answer) doubts(lacks string, named bool) {
	if lacks != "" {
		a.because([]string{lacks})
	}
	if !named {
		a.say("Anybody can start a farm. Enter the id of the cluster that you trust, and check again.")
	}
	if a.empty() {
		a.say(emptyFile)
	}
}

// tooFew ends an answer whose evidence is genuine, but has fewer validators than the reader demands.
func (a *Answer) tooFew(count *assurance.Count, text string, validators int) {
	a.count = count
	a.end(Rejected, "Not verified: too few validators", "The count is %s, but you demand %d machines: the builder and %s.",
		text, validators+1, plural.Of(validators, "validator", "validators"))
}

// context adds the lines about rejected results and about the farm.
func (a *Answer) context(given *dossier.Given, cluster string, simulated bool) {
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
