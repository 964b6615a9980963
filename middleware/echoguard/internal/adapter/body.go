package adapter

import (
	"fmt"
	"io"
	"net/http"
)

// limitedBody is the request's body while httpguard reads it ahead. It turns the error of echo's BodyLimit into the
// one for which httpguard answers 413. The handlers get echo's own error.
type limitedBody struct {
	io.ReadCloser
	exchange *exchange
}

func (x *exchange) watchBodyLimit() {
	body := x.request.Body
	hasBody := body != nil && body != http.NoBody
	if hasBody && x.kind != Track {
		x.request.Body = &limitedBody{body, x}
	}
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if handlersRun := b.exchange.ctx != nil; handlersRun || !b.exchange.echo.ExceedsBodyLimit(err) {
		return n, err
	}
	return n, fmt.Errorf("%w: %w", new(http.MaxBytesError), err)
}
