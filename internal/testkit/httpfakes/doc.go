// Package httpfakes gives tests a busy HTTP server and a web proxy, both on loopback.
package httpfakes
