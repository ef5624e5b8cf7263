// Package compareresults compares what two machines built. It finds the paths in which two result
// manifests differ and the first byte in which two files differ, and describes the differences in
// a sentence. It never judges which machine is right, and never fetches a file. Two manifests are
// equal exactly if their encodings are equal. Differences are sorted by path. All text is safe to
// print on a terminal, whatever the paths contain.
package compareresults
