// Package releasing builds a verified release again on this machine, and prints the result.
package releasing
