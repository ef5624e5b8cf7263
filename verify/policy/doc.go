// Package policy reads a file of rules that a build must meet, and checks evidence against those rules. It never
// gathers or verifies evidence, and never reads a clock: the caller does that. Missing evidence breaks the rules that
// need it. A file with an unknown or repeated key is refused, so that no rule is silently ignored. An omitted rule
// demands nothing, with two exceptions: simulated farms and contested results are refused unless the file allows them.
// Each broken rule gives one sentence with the required and the actual value.
package policy
