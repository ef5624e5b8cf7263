package raftfsm

// DataFormat is the newest format of a farm's directory that this release writes. The release reads this
// format and every older one. docs/guides/operating/UPGRADING.md lists the formats and the releases that
// first wrote them. internal/base/dataformat writes the number into each directory of a node.
const DataFormat = 16
