package detect

import (
	"time"

	"gavel/api/action"
)

const (
	// maxTextBytes limits the size of a file that is read into memory. Lock files of large Node projects have 5 MB.
	maxTextBytes = 16 << 20
	// maxHeadBytes limits how much of a source file is read. It must reach the package clause, which follows the licence
	// header.
	maxHeadBytes = 64 << 10
	// maxEntries limits how many files of one directory are looked at.
	maxEntries = 10_000
	// maxDirs limits how many directories are searched for programs. Kubernetes has 5,000 directories including its
	// vendored packages, which are not searched.
	maxDirs = 5_000
	// maxParts limits the parts of a repository that get jobs, because each gavel run builds all of them three times.
	maxParts = 20
	// maxAsideDirs limits how many directories of examples or fixtures are searched for a project to name.
	maxAsideDirs = 200
	// maxPartsBytes limits the jobs of all parts. The rest of a job file's 64 KiB is for images, comments and [release].
	maxPartsBytes = 48 << 10
	// maxPartNameBytes limits the name of a part, because a job's name may have at most 100 bytes.
	maxPartNameBytes = 60
	// maxScripts limits how many scripts are followed when scripts run other scripts.
	maxScripts = 20
	// maxStarlarkFiles limits how many files of a Bazel workspace are read.
	maxStarlarkFiles = 200
	// maxStarlarkDepth limits the nesting depth to which brackets in a Starlark file are parsed.
	maxStarlarkDepth = 100
	// maxStarlarkBytes limits the length of a string or a list that a Starlark file computes. URLs are far shorter.
	maxStarlarkBytes = 4096
	// maxTemplateBytes limits the size of a GoReleaser template, and of its expansion. Long lists of -X flags have a tenth
	// of this size.
	maxTemplateBytes = 8192
	// maxScriptsBytes limits the total size of a release's scripts, because a job file may have at most 64 KiB.
	maxScriptsBytes = 40 << 10
	// maxGoBuilds limits the number of builds, and of archives, in GoReleaser's settings. maxGoPlatforms limits the number
	// of their platforms, because a job file may have at most 256 jobs.
	maxGoBuilds, maxGoPlatforms = 50, 200
	// maxGoFiles limits how many Go files are searched for imports that only some platforms have.
	maxGoFiles = 3_000
	// maxSearchedFiles limits how many files one search for tests, or for uses of git, reads. maxSearchedBytes limits how
	// much of each file it reads.
	maxSearchedFiles, maxSearchedBytes = 5_000, 256 << 10
	// maxReports is the most reports that a job may declare.
	maxReports = action.MaxReports
	// maxOutputs is the maximum number of outputs that a command line lists individually. With more, the command line is
	// hard to read.
	maxOutputs = 12
	// maxNamed is the maximum number of programs that are listed individually, if a shorter form such as ./cmd/... exists.
	maxNamed = 5
	// versionTimeout is how long a program of this machine may take to print its version.
	versionTimeout = 5 * time.Second
)
