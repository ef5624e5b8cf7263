// Package operating tests what an operator does with a farm that runs for long: watch it, list its
// builds and workers, take a worker out, and have CI jobs of other machines use it. It has no code of its own, and nothing imports it. Its
// tests have the tag itest, as they start a whole farm.
package operating
