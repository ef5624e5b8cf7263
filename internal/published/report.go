package published

import "slices"

// Result is the verdict on a member, a published file or a whole report.
type Result string

// The results. Their exit statuses are 0, 1 and 2.
const (
	Accounted   Result = "accounted"
	Contradicts Result = "contradicts"
	Unchecked   Result = "unchecked"
)

// rank orders results by severity. The most severe result has the lowest rank.
func (r Result) rank() int { return slices.Index([]Result{Contradicts, Unchecked, Accounted}, r) }

// Report is the JSON output of gavel diff --release.
type Report struct {
	Release string  `json:"release"`
	Commit  string  `json:"commit"`
	Result  Result  `json:"result"`
	Files   []*File `json:"files"` // the gravest first
	Build   Build   `json:"build"`
	// Skipped lists the files of a folder that are no packages, such as checksums.
	Skipped []Skipped `json:"skipped,omitempty"`
}

// Build describes the jobs that ran for the check. It is empty if the commit alone explains all files.
type Build struct {
	Recipe   string    `json:"recipe,omitempty"` // OfCommit, OfReader or Guessed
	Jobs     []string  `json:"jobs,omitempty"`
	Failures []Failure `json:"failures,omitempty"`
	// OwnTools is true if a job has no image, and therefore ran with this machine's tools.
	OwnTools bool `json:"own_tools,omitempty"`
	// Obstacle says why jobs could not run.
	Obstacle string `json:"obstacle,omitempty"`
}

// Failure is a job that did not succeed.
type Failure struct {
	Job    string   `json:"job"`
	How    string   `json:"how"`
	LogEnd []string `json:"log_end"`
}

// File is the report on one published file.
type File struct {
	Name   string `json:"name"`
	Kind   string `json:"kind"`
	Result Result `json:"result"`
	// Top is the archive's top folder. Root is the directory of the commit that corresponds to it.
	Top  string `json:"top,omitempty"`
	Root string `json:"root,omitempty"`
	// OtherCommit is the commit from which the file says that it was packed, unless that is the release's.
	OtherCommit string `json:"other_commit,omitempty"`
	// FromCommit, Metadata and Built count the members that are explained by the commit, as equivalent metadata, and by a
	// build.
	FromCommit int `json:"from_commit"`
	Metadata   int `json:"metadata"`
	Built      int `json:"built"`
	// Accepted counts the members that only the reader's list explains.
	Accepted int `json:"accepted,omitempty"`
	// Counterpart is the built file with which the published file was compared. Job is the job that made it.
	Job         string    `json:"job,omitempty"`
	Counterpart string    `json:"counterpart,omitempty"`
	Findings    []Finding `json:"findings,omitempty"`
	Remaining   []*Member `json:"remaining"` // the gravest first
	// LeftOut lists the files that the commit has below the directory Root, but that the published archive lacks. BuiltOnly
	// lists the files that the local build generated, but that the published archive lacks.
	LeftOut   []string `json:"left_out,omitempty"`
	BuiltOnly []string `json:"built_only,omitempty"`
	Notes     []string `json:"notes,omitempty"`

	leftOutBeside []string // those of LeftOut in folders from which the archive has files
}

func (f *File) worsen(r Result) {
	if r.rank() < f.Result.rank() {
		f.Result = r
	}
}

// Finding is a problem of a published file as a whole, not of one member.
type Finding struct {
	Result Result `json:"result"`
	Why    string `json:"why"`
}

// Member is an archive member that neither the commit nor a build explains.
type Member struct {
	Path   string `json:"path"` // below the top folder
	Result Result `json:"result"`
	Why    string `json:"why"`
	Diff   string `json:"diff,omitempty"` // unified and whole

	// SHA256 is the digest of a regular file, in hex.
	SHA256 string `json:"sha256,omitempty"`
	// Acceptable is true if a line with that digest in the reader's list would clear the member.
	Acceptable bool `json:"acceptable,omitempty"`

	class        class
	onlyLineEnds bool // nothing else differs in its text
	isNew        bool // Diff has the whole file, because nothing else has its path
}

// class is the category under which a report lists an unexplained member. Lower values are more severe.
type class uint8

const (
	contradicting class = iota
	rewritten
	notMade
	builtOtherwise
	notCompared
	otherLineEnds
)

func (c class) String() string {
	return [...]string{
		contradicting: "against the commit or its recipe", rewritten: "changed, perhaps by the commit's own code for packing",
		notMade: "in no commit, and no tool made it here", builtOtherwise: "not as this machine builds it", notCompared: "not accounted for",
		otherLineEnds: "equal apart from the line ends (CRLF or LF)",
	}[c]
}
