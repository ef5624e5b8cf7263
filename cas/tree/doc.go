// Package tree reads, checks, encodes, scans, uploads and downloads directory trees in the form of
// REAPI v2. It never follows a symbolic link, local or remote, and never writes outside of the
// given directory. Every Tree has passed all checks: names are clean and unique, each hash has one
// size, and the expanded size is limited, however often subtrees are repeated. The links of a Tree
// may lead anywhere, so only a sandbox may follow them. Those of an upload or a download stay inside.
package tree
