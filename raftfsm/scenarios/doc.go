// Package scenarios tests the state machine by playing whole farms: it sends commands to several replicas, and checks
// their answers, their money and their hashes. It has only tests. They share one driver, the type farm in
// driver_test.go, which also gives every transcript to the independent judge. A file's name begins with the stage that
// it tests, as in package raftfsm.
//
// Tests of other packages use internal/testkit/fsmtest. The scenarios need their own driver, because they replace the
// signatures by hashes and read private state through a Probe.
package scenarios
