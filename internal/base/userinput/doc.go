// Package userinput parses input that people write for gavel: text files as any editor, spreadsheet or shell saves them,
// JSON with common mistakes, lists of checksums, durations, and mistyped words.
//
// Clean text is returned unchanged. A file that was saved in another encoding or with other line endings is read like
// the clean file. Ambiguous input is rejected with an explanation, and never guessed. The package opens no file. It is
// not used for data that programs sign, hash or send to each other, which has its own strict decoders.
package userinput
