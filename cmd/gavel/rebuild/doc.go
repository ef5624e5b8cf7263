// Package rebuild has gavel rebuild, which builds something again on this machine and compares the results. Package
// worker/rebuild runs each build. The command needs Linux.
//
// The files:
//
//	rebuild.go            gavel rebuild of a build, and this machine's sandbox
//	report.go             its report
//	deb.go                gavel rebuild deb
//	toolchain.go          gavel rebuild gotoolchain
//	published_flags.go    the flags and the report that those two share
//	release.go            gavel rebuild --release and --published
//	release_builder.go    a job of a tag is built on this machine
//	release_jobs.go       --release: the jobs that made a file are built again
//	release_causes.go     why their outputs differ
//	release_published.go  --published: a tag's jobs are built and compared with published files
//	release_answer.go     the report of that comparison
//	release_remaining.go  the jobs that gavel diff --release builds
package rebuild
