// Package e2e tests whole farms: honest and dishonest ones, their markets, and what is left after
// kills. It has no code of its own, and nothing imports it. All of its tests but one have the tag itest,
// as each starts many processes.
package e2e
