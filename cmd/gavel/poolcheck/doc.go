// Package poolcheck warns an operator about workers that get no builds from a pool, and about a pool that a command
// would leave with too few workers. It changes nothing in a farm.
package poolcheck
