// Package scenarios tests the state machine by playing whole farms: it sends commands to several replicas, and checks
// their answers, their money and their hashes. It has only tests. They share one driver, the type farm in
// driver_test.go, which also gives every transcript to the independent judge. A file's name begins with the stage that
// it tests, as in package raftfsm.
package scenarios
