// Package audittest makes complete simulated farms to audit, each called a world. A world has the
// real state machine, real Ed25519 keys, a real beacon group, builds of every lane and every
// verdict, and the log directory that a coordinator would serve. The package is for tests and
// benchmarks only. It never fakes a signature and never uses the network or the wall clock. Two
// worlds of the same options differ only in the ciphertexts of the key generation.
package audittest
