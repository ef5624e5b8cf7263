package accounting

import "slices"

// Result is the answer for a member, a file or a whole report.
type Result string

// The results. Their exit statuses are 0, 1 and 2.
const (
	Accounted   Result = "accounted"
	Contradicts Result = "contradicts"
	Unchecked   Result = "unchecked"
)

// rank is smaller for a graver result.
func (r Result) rank() int { return slices.Index([]Result{Contradicts, Unchecked, Accounted}, r) }

// Report is what gavel diff --release prints as JSON.
type Report struct {
	Release string  `json:"release"`
	Commit  string  `json:"commit"`
	Result  Result  `json:"result"`
	Files   []*File `json:"files"` // the gravest first
	Build   Build   `json:"build"`
}

// Build says which jobs ran. It is empty if the commit accounts for everything.
type Build struct {
	Recipe   string    `json:"recipe,omitempty"` // OfCommit, OfReader or Guessed
	Jobs     []string  `json:"jobs,omitempty"`
	Failures []Failure `json:"failures,omitempty"`
	// OwnTools says that a job has no image, so it ran with this machine's tools.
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

// File is the account of a published file.
type File struct {
	Name   string `json:"name"`
	Kind   string `json:"kind"`
	Result Result `json:"result"`
	// Top is the archive's top folder, and Root the commit's directory that it stands for.
	Top  string `json:"top,omitempty"`
	Root string `json:"root,omitempty"`
	// FromCommit, Metadata and Built count the members that are accounted for.
	FromCommit int `json:"from_commit"`
	Metadata   int `json:"metadata"`
	Built      int `json:"built"`
	// Counterpart is the output of Job with which the file was compared.
	Job         string    `json:"job,omitempty"`
	Counterpart string    `json:"counterpart,omitempty"`
	Findings    []Finding `json:"findings,omitempty"`
	Remaining   []*Member `json:"remaining"` // the gravest first
	// LeftOut are the commit's files below Root that the archive lacks. BuiltOnly are the generated files that it lacks.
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

// Finding concerns a file as a whole.
type Finding struct {
	Result Result `json:"result"`
	Why    string `json:"why"`
}

// Member is a member for which nothing accounts.
type Member struct {
	Path   string `json:"path"` // below the top folder
	Result Result `json:"result"`
	Why    string `json:"why"`
	Diff   string `json:"diff,omitempty"` // unified and whole

	class class
}

// class groups the remaining members in a report, from the gravest on.
type class uint8

const (
	contradicting class = iota
	notMade
	builtOtherwise
	notCompared
)

func (c class) String() string {
	return [...]string{"against the commit or its recipe", "in no commit, and no tool made it here", "not as this machine builds it", "not accounted for"}[c]
}
