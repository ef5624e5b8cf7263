package project

import "time"

const (
	// maxTextBytes limits a file that is read whole. Lock files of large Node projects have 5 MB.
	maxTextBytes = 16 << 20
	// maxHeadBytes limits what is read of a source file: its package clause comes after the licence.
	maxHeadBytes = 64 << 10
	// maxEntries limits how many files of one directory are looked at.
	maxEntries = 10_000
	// maxDirs limits how many directories are searched for programs. Kubernetes has 5,000 with
	// vendored packages, which are not searched.
	maxDirs = 5_000
	// maxScripts limits how many scripts are followed that run each other.
	maxScripts = 20
	// maxStarlarkFiles limits how many files of a Bazel workspace are read.
	maxStarlarkFiles = 200
	// maxStarlarkDepth limits how deep the brackets of such a file are followed.
	maxStarlarkDepth = 100
	// maxStarlarkBytes limits a string or a list that such a file computes. Addresses are far shorter.
	maxStarlarkBytes = 4096
	// maxTemplateBytes limits a template of GoReleaser's settings, and its result. Long lists of -X flags have a tenth of it.
	maxTemplateBytes = 8192
	// maxScriptsBytes limits the scripts of a release together. A job file has at most 64 KiB.
	maxScriptsBytes = 40 << 10
	// maxGoBuilds limits the builds and the archives of those settings, and maxGoPlatforms their platforms. A job file has at most 256 jobs.
	maxGoBuilds, maxGoPlatforms = 50, 200
	// maxGoFiles limits how many Go files are searched for imports that only some platforms have.
	maxGoFiles = 3_000
	// maxOutputs is how many outputs are named one by one. With more, the command line is hard to
	// read.
	maxOutputs = 12
	// maxNamed is how many programs are named one by one, if there is a shorter way.
	maxNamed = 5
	// versionPatience is how long a program of this machine may take to print its version.
	versionPatience = 5 * time.Second
)
