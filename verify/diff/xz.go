package diff

import (
	"errors"
	"fmt"

	"gavel/internal/base/xz"
)

func readXZ(s *session, b Blob) (*archive, error) {
	x := xz.NewInspector(s.reader(b))
	open, closer, err := s.decompressNow(x)
	if err != nil {
		return nil, xzError(err)
	}
	out := singleMemberArchive("content", []field{{name: "kind of check in the xz header", value: fmt.Sprintf("%d", x.FirstCheck()), cause: Toolchain}}, open)
	out.closers = append(out.closers, closer)
	return out, nil
}

// xzWords maps each kind of xz corruption to its wording in a report.
var xzWords = map[xz.Fault]xz.Fault{
	xz.Short:        "it ends at byte %d",
	xz.StreamHeader: "the stream's header at byte %d is wrong",
	xz.BlockHeader:  "the block's header at byte %d is wrong",
	xz.BlockSize:    "a size in a block's header",
	xz.Checksum:     "the checksum of a block that ends at byte %d is wrong",
	xz.Footer:       "the footer at byte %d is wrong",
}

// xzError converts an error of the xz decoder. An unsupported filter or an oversized dictionary becomes errBound. The
// distinction matters, because any other error means corruption and makes the file count as forged.
func xzError(err error) error {
	var e *xz.Error
	switch {
	case !errors.As(err, &e):
	case e.Fault == xz.Filter && e.N > 0:
		return fmt.Errorf("%w: the xz stream uses a processor-specific filter, which is not supported", errBound)
	case e.Fault == xz.Filter:
		return fmt.Errorf("%w: the xz stream uses a filter other than LZMA2, which is not supported", errBound)
	case e.Fault == xz.Window:
		return fmt.Errorf("%w: the xz stream needs a dictionary of %d bytes, which is too large", errBound, e.N)
	case xzWords[e.Fault] != "":
		return &xz.Error{Fault: xz.Malformed + xzWords[e.Fault], N: e.N, Err: e.Err}
	}
	return err
}
