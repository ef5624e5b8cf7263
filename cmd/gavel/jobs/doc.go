// Package jobs implements gavel run and gavel release. It submits the jobs of gavel.toml, and writes their outputs into
// the project or the release's folder. Package jobrun schedules and resumes the jobs, and package buildoptions validates
// their options. Nothing is submitted unless all chosen jobs are valid, and the project's files change only after the
// last job has ended.
//
// The files:
//
//	run.go                gavel run: its flags, and the plan of its jobs
//	run_driver.go         one job is built as by gavel submit, with its messages
//	run_edits.go          the files that differ from the commit
//	run_names.go          the notes from which the farm's pages show a run and its jobs
//	run_feed.go           these notes are sent while the run lasts
//	run_advice.go         what to change in gavel.toml, if a job lacks a link or a lock file
//	run_progress.go       a job's log, and the run's closing summary on a terminal
//	run_report.go         the report of a run
//	run_ci.go             proofs and the summary in a CI job
//	release.go            gavel release
//	release_rehearsal.go  gavel run rehearses a release, or lists the uncommitted files
//	release_farm.go       a release on a farm that was recovered, or to which the project has moved
//	release_proof.go      the proof of a release is gathered and checked
//	release_folder.go     the release's folder is signed and written
//	release_images.go     whether a stranger can get the images of a release
//	release_inputs.go     --with-inputs: packages and images go into the release's folder
//	release_versions.go   whether the released packages have the tag's version
//	release_clock.go      whether a job's outputs depend on the clock
package jobs
