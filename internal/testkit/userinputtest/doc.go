// Package userinputtest is a test kit. It returns a text in the forms in which Windows, spreadsheets
// and other programs save it. It compares what a reader makes of each form with what it makes of
// the clean text, and judges nothing else. Each form must either mean the same or be refused with
// its cause, whatever the file's format.
package userinputtest
