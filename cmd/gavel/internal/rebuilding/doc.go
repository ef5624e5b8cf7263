// Package rebuilding builds the jobs of a tag on this machine, and prints how the outputs compare: with a verified release, or
// with files that somebody has published without gavel.
package rebuilding
