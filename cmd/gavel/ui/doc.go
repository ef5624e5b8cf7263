// Package ui shows builds and lists in a terminal or a CI job's log. A stranger's text cannot control the terminal.
package ui
