// Package policy reads a file of rules that a build must meet, and checks evidence against those rules. The caller gathers and
// verifies the evidence, and supplies the time. A rule is broken if the evidence that it needs is missing. A file with an
// unknown or repeated key is refused, so that no rule is silently ignored. An omitted rule demands nothing, except that by
// default a policy refuses simulated farms, build tools' own inputs, and verdicts other than agreed and judged. Each broken
// rule is reported in one sentence with the required and the actual value.
package policy
