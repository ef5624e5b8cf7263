package attest

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"gavel/internal/base/lazyregexp"
)

var payloadStart = lazyregexp.New(`"payload"\s*:\s*"`)

// cutPayload splits a large bundle into its base64 payload and the frame, which is everything else. A small bundle is returned
// whole as the frame. The split keeps large untrusted input away from protojson, which needs up to 100 times its input size in
// memory and runs before the signature is checked.
func cutPayload(raw []byte) (frame, payload []byte, _ error) {
	if raw = bytes.TrimRight(raw, " \t\r\n"); len(raw) <= maxFrameBytes {
		return raw, nil, nil
	}
	at := payloadStart.FindIndex(raw[:maxFrameBytes])
	if at == nil {
		at = []int{0, len(raw)}
	}
	payload, _, _ = bytes.Cut(raw[at[1]:], []byte(`"`))
	if len(raw)-len(payload) > maxFrameBytes {
		return nil, nil, fmt.Errorf("it has more than %d bytes outside its payload", maxFrameBytes)
	}
	return slices.Concat(raw[:at[1]], raw[at[1]+len(payload):]), payload, nil
}

// decodePayload accepts standard or URL base64, with or without padding, as protojson does.
func decodePayload(text []byte) ([]byte, error) {
	has := func(b byte) bool { return bytes.IndexByte(text, b) >= 0 }
	encoding := base64.StdEncoding
	if has('-') || has('_') {
		encoding = base64.URLEncoding
	}
	if len(text)%4 != 0 {
		encoding = encoding.WithPadding(base64.NoPadding)
	}
	payload, err := encoding.AppendDecode(nil, text)
	if err != nil || has('\n') || has('\r') { // encoding/base64 would silently skip line breaks
		return nil, errors.New("its payload is not base64")
	}
	return payload, nil
}
