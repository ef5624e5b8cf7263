// Package worker is one worker of a farm. It bids for builds, runs in a sandbox the builds that it
// won or was drawn to validate, commits to each result and uploads the outputs after the verdict.
// It never reads the farm state, another worker's result or a coordinator's key, and sends no
// output before the farm asks.
//
// The worker writes to disk before it acts. It stores a bid's nonce, or a result and its opening,
// in the state database before it sends the matching commitment. A worker that is killed at any
// moment can therefore open every bid that it placed, and sends the same commitment again instead
// of a different one.
//
// After every change, the farm sends the worker the full list of current requests.
// duties.go makes a task of each request, repeats the task until it succeeds, and cancels it
// when the farm no longer asks. The worker keeps no other task list, so a restart needs no
// recovery.
//
// An assignment is one build that the worker is asked to run, as builder or as validator. The wire protocol,
// the fields of log lines and released Go names call it a Lease.
package worker
