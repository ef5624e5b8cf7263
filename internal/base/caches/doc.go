// Package caches keeps results in memory: the least recently used, the recent ones, or that of one slow call.
package caches
