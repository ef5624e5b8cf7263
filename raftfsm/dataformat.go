package raftfsm

// DataFormat is the newest format of a farm's directory that this release writes; it reads
// that and every older one. docs/guides/operating/UPGRADING.md lists the formats and the releases that first
// wrote them. internal/format writes the number into each directory of a node.
const DataFormat = 10
