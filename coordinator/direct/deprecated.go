package direct

import "gavel/coordinator/internal/answers"

// Book is a coordinator's database of the results that it has handed out.
type Book = answers.Book

// OpenBook opens the file at path and creates it if necessary.
func OpenBook(path string) (*Book, error) { return answers.Open(path, false) }
