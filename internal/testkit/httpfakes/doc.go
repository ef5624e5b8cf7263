// Package httpfakes gives tests a busy HTTP server, a web proxy and an S3 server, all on loopback.
package httpfakes
