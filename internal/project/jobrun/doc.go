// Package jobrun runs the jobs of one gavel run or gavel release. It starts them in the order of their needs, gives each
// the outputs of those that it needs, and resumes the builds of a run that was interrupted. It reads no flag and never
// writes into the project. A task starts only after all tasks that it awaits have passed.
//
// A run stores a note, a small file, for each build that it has submitted from a checkout. It also stores the last build
// of each job. A run locks its notes, and removes them when it finishes normally. So a note that can be locked was left
// by a run that has ended, however it ended.
package jobrun
