// Package jobrun runs the jobs of one gavel run or gavel release. It starts them in the order of their needs, gives each
// the outputs of those that it needs, and resumes the builds of a run that was interrupted. It reads no flag and never
// writes into the project. A task starts only after all tasks that it awaits have passed.
package jobrun
