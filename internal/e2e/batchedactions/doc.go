// Package batchedactions tests what a farm finds out about a forger among the workers that build short actions
// in shifts. It has no code of its own, and nothing imports it. Its tests have the tag itest, as they
// start a whole farm.
package batchedactions
