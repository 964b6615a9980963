package httpguard

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"mime"
	"net/http"

	"github.com/holdfast-go/holdfast/guard"
)

// This file notices a middleware that has read the request's body before Idempotent or JSON. Under Idempotent all bodies would
// then have the same fingerprint, so a key that is reused with another amount would get the first response.

// consumedError is the program's mistake. A 400 or 422 would blame the client, and invite a new key and a second charge.
func consumedError(middleware string) error {
	return fmt.Errorf("%w: the request's body was read before %[2]s; put whatever reads it after %[2]s, "+
		"or restore Request.Body", guard.ErrInvalid, middleware)
}

// emptyCompressed is the most that an empty body takes when it is compressed. gzip needs 20 to 28 bytes for one,
// unless it stores a file name, and the other codings need less.
const emptyCompressed = 32

// wasConsumed reports whether the body of r had been read already. rest and err are the result of reading it again.
//
// A rest that is only shorter than the Content-Length proves nothing, because a middleware may have decoded or
// rewritten the body.
func wasConsumed(r *http.Request, rest []byte, err error) bool {
	if r.Context().Err() != nil { // The server may have closed the body, or a middleware has restored what little arrived.
		return false
	}
	if err != nil {
		return errors.Is(err, http.ErrBodyReadAfterClose)
	}
	hasContent := len(bytes.TrimSpace(rest)) > 0 // A JSON decoder can leave the final newline.
	if hasContent || isParsedForm(r) {
		return false
	}
	sent := max(r.ContentLength, contentLength(r.Header)) // echo's Decompress leaves only the header.
	if isCompressed(r) {
		return sent > emptyCompressed
	}
	return sent > int64(len(rest))
}

// isParsedForm reports whether the body has gone into the form of r, which is part of the fingerprint.
func isParsedForm(r *http.Request) bool {
	if r.PostForm == nil {
		return false
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return kind == "application/x-www-form-urlencoded" || kind == "multipart/form-data"
}

// isCompressed reports whether the Content-Length of r may be that of a compressed body. gin-contrib/gzip deletes
// the header when it installs its reader.
func isCompressed(r *http.Request) bool {
	_, decompressed := r.Body.(*gzip.Reader)
	return decompressed || r.Header.Get("Content-Encoding") != ""
}
