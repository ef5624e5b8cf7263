package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall/js"

	"gavel/verify/tlog"
)

// host is the JavaScript object through which the checker makes all its calls to the browser.
var host = js.Global().Get("host")

// await calls a method of host that returns a promise, and waits for it.
func await(method string, args ...any) (value js.Value, err error) {
	done := make(chan struct{})
	kept := js.FuncOf(func(_ js.Value, with []js.Value) any {
		value = with[0]
		close(done)
		return nil
	})
	defer kept.Release()
	broken := js.FuncOf(func(_ js.Value, with []js.Value) any {
		err = errors.New(with[0].Get("message").String())
		close(done)
		return nil
	})
	defer broken.Release()
	host.Call(method, args...).Call("then", kept, broken)
	<-done
	return value, err
}

// farm is a tlog.Source that reads from the farm address in the page's job. It does not use net/http, which is too
// large for the page. For that reason, the files of verify/ that import net/http are excluded from browser builds.
type farm struct{}

func (farm) Read(_ context.Context, path string, limit int64) ([]byte, error) {
	got, err := await("fetch", path, limit)
	switch {
	case err != nil:
	case got.IsNull():
		err = fs.ErrNotExist
	case int64(got.Length()) > limit:
		err = fmt.Errorf("%w: more than %d bytes", tlog.ErrTooLarge, limit)
	default:
		content := make([]byte, got.Length())
		js.CopyBytesToGo(content, got)
		return content, nil
	}
	return nil, fmt.Errorf("reading %s: %w", path, err)
}

// browserFile is a file that the user selected on the page.
type browserFile struct{ file js.Value }

func (c browserFile) ReadAt(into []byte, offset int64) (int, error) {
	got, err := await("slice", c.file, offset, len(into))
	if err != nil {
		return 0, fmt.Errorf("%q is a directory, or has changed since it was chosen: %w", c.file.Get("name").String(), err)
	}
	if n := js.CopyBytesToGo(into, got); n < len(into) {
		return n, io.EOF
	}
	return len(into), nil
}
