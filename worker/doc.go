// Package worker is one worker of a farm. It bids for builds, runs the builds that it won
// or was drawn to validate in a sandbox, commits to each result and uploads the outputs
// after the verdict. It never reads the farm state, another worker's result or a
// coordinator's key, and it sends no output before the farm asks for it.
//
// The worker writes to disk before it acts. A bid's nonce is in the state database before the
// bid's commitment is sent, and so are a result and its opening. A worker that is killed at
// any moment can therefore open every bid that it placed, and sends the same commitment
// again instead of a different one.
//
// After every change the farm sends the worker all that it asks of it now. duties.go makes
// a task of each request, repeats the task until it succeeds, and cancels it when the farm
// no longer asks. No other list of things to do exists, so a restart needs no recovery.
//
// One build that the worker is asked to run, as builder or as validator, is an assignment.
// The wire, the log keys and released names call it a Lease.
package worker
