package buildevents

import "gavel/internal/display"

// JobsPrefix begins the id of an invocation that gavel run reports in place of Bazel. Its actions are the jobs of
// gavel.toml, and their targets are the jobs' names.
const JobsPrefix = display.JobsPrefix

// CachedFailure is the detail of a note of KIND_FAILED if the job did not run, because the cache had its failure.
const CachedFailure = "the job failed in an earlier run, and the cache has that result"

// WarningPrefix begins the detail of a note about a job that has passed with a warning. The warning follows it.
const WarningPrefix = "warning: "
