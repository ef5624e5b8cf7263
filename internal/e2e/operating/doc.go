// Package operating tests what an operator does with a farm that runs for long: watch it, list its builds and workers,
// take a worker out, and have CI jobs of other machines use it. It has no code of its own, and nothing imports it.
//
//	elastic_*  workers come and go as processes, and leave none behind
//	kills_*    workers, engines, commands and clients are killed in each phase of a build
package operating
