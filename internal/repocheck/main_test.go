package repocheck

import (
	"log"
	"os"
	"testing"
)

// The tests name files from the repository's root, as the docs do.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
