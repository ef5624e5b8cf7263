// Package display puts builds, pools and workers into words, so that the terminal, JSON and the web pages say the same.
// It decides nothing in a farm.
package display
