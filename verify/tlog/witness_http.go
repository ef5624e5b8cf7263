//go:build !js

package tlog

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"gavel/internal/base/webproxy"
)

// The protocol is https://c2sp.org/tlog-witness: one call, add-checkpoint.
const (
	addCheckpoint   = "/add-checkpoint"
	sizeContentType = "text/x.tlog.size"
	// maxRequestBytes is enough for the line with the old size, the proof and the note.
	maxRequestBytes = 64 + maxProofHashes*45 + MaxNoteBytes
)

// formatAddCheckpoint returns the body of an add-checkpoint call.
func formatAddCheckpoint(old uint64, path [][32]byte, signed []byte) []byte {
	body := fmt.Appendf(nil, "old %d\n", old)
	for _, h := range path {
		body = append(body, base64.StdEncoding.EncodeToString(h[:])+"\n"...)
	}
	return append(append(body, '\n'), signed...)
}

// parseAddCheckpoint parses the body of an add-checkpoint call, in exactly the form that
// formatAddCheckpoint writes. It returns the note unchecked.
func parseAddCheckpoint(body []byte) (old uint64, path [][32]byte, signed []byte, err error) {
	malformed := func(what string) (uint64, [][32]byte, []byte, error) {
		return 0, nil, nil, fmt.Errorf("add-checkpoint request: %w: %s", ErrMalformed, what)
	}
	if len(body) > maxRequestBytes {
		return malformed(fmt.Sprintf("it has more than %d bytes", maxRequestBytes))
	}
	head, signed, ok := bytes.Cut(body, []byte("\n\n"))
	if !ok {
		return malformed("the empty line after the proof is missing")
	}
	lines := strings.Split(string(head), "\n")
	digits, ok := strings.CutPrefix(lines[0], "old ")
	old, err = strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil || strconv.FormatUint(old, 10) != digits {
		return malformed(`its first line is not of the form "old SIZE"`)
	}
	if len(lines)-1 > maxProofHashes {
		return malformed(fmt.Sprintf("its proof has %d hashes, but the limit is %d", len(lines)-1, maxProofHashes))
	}
	for _, line := range lines[1:] {
		h, err := parseHash(line)
		if err != nil {
			return malformed("a line of its proof is not a hash")
		}
		path = append(path, h)
	}
	return old, path, signed, nil
}

// WitnessHandler serves POST /add-checkpoint for a witness.
func WitnessHandler(w *Witness) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+addCheckpoint, func(out http.ResponseWriter, r *http.Request) {
		body, err := readBounded(r.Body, maxRequestBytes)
		if err != nil {
			http.Error(out, fmt.Sprintf("the request was cut off, or is too long: the limit is %d bytes, including %d for the signed checkpoint", maxRequestBytes, MaxNoteBytes), http.StatusBadRequest)
			return
		}
		old, path, signed, err := parseAddCheckpoint(body)
		var line []byte
		if err == nil {
			line, err = w.Update(old, path, signed)
		}
		if err != nil {
			writeError(out, err)
			return
		}
		out.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = out.Write(line)
	})
	return mux
}

// writeError sends the HTTP status that the witness specification requires for an error.
func writeError(out http.ResponseWriter, err error) {
	var conflict *ConflictError
	switch {
	case errors.As(err, &conflict) && conflict.SameSize:
		http.Error(out, conflict.Error(), http.StatusUnprocessableEntity)
	case errors.As(err, &conflict):
		out.Header().Set("Content-Type", sizeContentType)
		out.WriteHeader(http.StatusConflict)
		_, _ = fmt.Fprintf(out, "%d\n", conflict.Size)
	case errors.Is(err, ErrUnknownLog):
		http.Error(out, ErrUnknownLog.Error(), http.StatusNotFound)
	case errors.Is(err, ErrSignature):
		http.Error(out, "the log's signature is missing", http.StatusForbidden)
	case errors.Is(err, ErrProof):
		http.Error(out, ErrProof.Error(), http.StatusUnprocessableEntity)
	case errors.Is(err, ErrMalformed):
		http.Error(out, err.Error(), http.StatusBadRequest)
	default:
		// The cause concerns this machine's disk or signer, which clients should not see.
		http.Error(out, "the witness cannot cosign at the moment", http.StatusInternalServerError)
	}
}

// WitnessClient asks one witness to cosign the checkpoints of one log. It must not be used by
// several goroutines at the same time.
type WitnessClient struct {
	URL     string // the witness' URL, without /add-checkpoint
	Witness Cosigner
	HTTP    *http.Client // if nil, requests time out after ten seconds

	size uint64 // size of the latest checkpoint that the witness is known to have
}

// Cosign asks the witness to cosign a signed checkpoint. It returns the signature line after
// checking it. prove makes consistency proofs (Log.Consistency); the witness says from which size.
// A *ConflictError says that the witness has cosigned a larger checkpoint, or one of another
// history.
func (w *WitnessClient) Cosign(ctx context.Context, signed []byte, prove func(old, size uint64) ([][32]byte, error)) (line []byte, err error) {
	c, err := ReadUnverified(signed)
	if err != nil {
		return nil, fmt.Errorf("asking witness %s: %w", w.Witness.Name, err)
	}
	var conflict *ConflictError
	// The witness may have a newer checkpoint than we know, once. If it happens twice, somebody
	// else asks it too.
	for range 3 {
		old := min(w.size, c.Size)
		path, err := prove(old, c.Size)
		if err != nil {
			return nil, fmt.Errorf("asking witness %s: %w", w.Witness.Name, err)
		}
		line, err = w.ask(ctx, formatAddCheckpoint(old, path, signed), signed)
		if err == nil {
			w.size = c.Size
			return line, nil
		}
		if errors.Is(err, errRefusedProof) && old > 0 {
			// The proof is valid for this log, so the witness must have another root at that size.
			conflict = &ConflictError{Size: old, SameSize: true}
			break
		}
		if !errors.As(err, &conflict) {
			return nil, fmt.Errorf("asking witness %s: %w", w.Witness.Name, err)
		}
		w.size = conflict.Size
		if conflict.Size > c.Size || conflict.Size == old {
			conflict.SameSize = conflict.Size == c.Size
			break
		}
	}
	return nil, fmt.Errorf("asking witness %s to cosign size %d: %w", w.Witness.Name, c.Size, conflict)
}

// errRefusedProof means that a witness rejected a checkpoint as contradicting one that it has cosigned. Either the
// checkpoint has the same size and a different root, or its consistency proof does not verify.
var errRefusedProof = errors.New("the checkpoint is inconsistent with the last one that the witness cosigned")

func (w *WitnessClient) ask(ctx context.Context, body, signed []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(w.URL, "/")+addCheckpoint, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	client := w.HTTP
	if client == nil {
		client = &http.Client{Transport: webproxy.Default(), Timeout: 10 * time.Second}
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	content, err := readBounded(response.Body, MaxNoteBytes)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK:
		return w.findOwnSignature(signed, content)
	case http.StatusConflict:
		size, err := strconv.ParseUint(strings.TrimSuffix(string(content), "\n"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("the witness's 409 Conflict response has no tree size: %w", ErrMalformed)
		}
		return nil, &ConflictError{Size: size}
	case http.StatusUnprocessableEntity:
		return nil, fmt.Errorf("%w: %q", errRefusedProof, cut(content))
	}
	return nil, fmt.Errorf("the witness answered %s: %q", response.Status, cut(content))
}

// findOwnSignature returns the witness' own signature line from its answer. It skips lines by other keys and
// other kinds of signatures, such as ML-DSA's.
func (w *WitnessClient) findOwnSignature(signed, lines []byte) ([]byte, error) {
	for line := range bytes.Lines(lines) {
		if name, _, _ := bytes.Cut(bytes.TrimPrefix(line, []byte("— ")), []byte(" ")); string(name) != w.Witness.Name {
			continue
		}
		if err := w.Witness.Verify(signed, line); err == nil {
			return line, nil
		}
	}
	return nil, fmt.Errorf("%w: the response has no valid signature by the witness", ErrSignature)
}
