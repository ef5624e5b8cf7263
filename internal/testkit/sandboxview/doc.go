// Package sandboxview finds the differences between sandboxes. The program inside writes down all that a build can
// see, as facts with a name and a value, and the program driver runs it as a worker would. The tests compare the facts
// between sandboxes, users and releases, and with the record of each profile in testdata. They allow only the
// differences that docs/spec/THREATS.md lists.
package sandboxview
