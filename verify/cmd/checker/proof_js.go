package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"gavel/internal/lineage"
	"gavel/internal/lineage/check"
	"gavel/verify/attest"
	"gavel/verify/dossier"
	"gavel/verify/evidence"
)

func isProof(part io.ReaderAt) bool {
	if part == nil {
		return false
	}
	start := make([]byte, 32)
	n, _ := part.ReadAt(start, 0) // the check of a bundle reports an error
	return lineage.IsProof(start[:n])
}

// checkProof answers with what gavel verify -v prints.
func checkProof(given *dossier.Given) (*answer, error) {
	if given.File == nil {
		return nil, errors.New("the file that the proof is about is needed: choose it, or drop it on this page")
	}
	o := check.Options{Cluster: given.Cluster, Trust: dossier.Trust{Recoveries: given.Recoveries}}
	raw, err := readAll(given.Parts[given.Bundle], lineage.MaxProofBytes)
	if status := given.Parts[dossier.FileStatus]; status != nil && err == nil {
		if o.Status, err = readAll(status, evidence.MaxStatusBytes); err == nil && len(o.Status) == 0 {
			err = fmt.Errorf("%s is empty", dossier.FileStatus)
		}
	}
	if err != nil {
		return nil, err
	}
	file, err := attest.DigestOf(given.File)
	if err != nil {
		return nil, err
	}
	report := check.File(raw, file, o)
	_, lines, _ := strings.Cut(report.Brief(""), "\n") // the page writes the first line
	return verdict(report.Headline(), report.Verified(), lines+report.String()), nil
}

// readAll reads one byte more than the limit at most, so that the check refuses a larger file.
func readAll(part io.ReaderAt, limit int64) ([]byte, error) {
	return io.ReadAll(bufio.NewReaderSize(io.NewSectionReader(part, 0, limit+1), pieceBytes))
}
