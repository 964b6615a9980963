package httpguard

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

const (
	keyHeader = "Idempotency-Key"
	maxKey    = 255
)

// The draft asks for a quoted string, but most clients send a bare one. That must have no comma,
// because a proxy may join two headers with one.
//
// Source: RFC 9651, section 3.3.3, https://www.rfc-editor.org/rfc/rfc9651#section-3.3.3
var (
	quotedKey = regexp.MustCompile(`^"(?:[^[:^print:]"\\]|\\["\\])+"$`)
	bareKey   = regexp.MustCompile(`^[^[:^print:]",]+$`)
	unescape  = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// isSafe reports whether requests with method change nothing, and so need no key.
func isSafe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions || method == http.MethodTrace
}

// idempotencyKey names the lock by a hash, since the caller may be long or a credential.
func idempotencyKey(caller Key) Key {
	return func(r *http.Request) ([]string, error) {
		who, err := caller(r)
		if err != nil {
			return nil, err
		}
		return keyName(who, r.Header)
	}
}

// keyName returns the parts of the name under which a caller's key is stored.
func keyName(who []string, h http.Header) ([]string, error) {
	if len(who) == 0 || slices.Contains(who, "") {
		return nil, lacks("the caller is unknown")
	}
	key, err := parseKey(h)
	if err != nil {
		return nil, err
	}
	return []string{"idempotency", digest(who, []byte(key))}, nil
}

func parseKey(h http.Header) (string, error) {
	values, err := only(h[keyHeader], "header", keyHeader)
	if err != nil {
		return "", err
	}
	key := values[0]
	const maxQuoted = len(`""`) + 2*maxKey // Each character may be escaped.
	quoted := len(key) <= maxQuoted && quotedKey.MatchString(key)
	if quoted {
		key = unescape.Replace(key[1 : len(key)-1])
	}
	if len(key) > maxKey || !quoted && !bareKey.MatchString(key) {
		return "", lacks("the header %q must be one string of 1 to %d printable ASCII characters, such as a UUID", keyHeader, maxKey)
	}
	return key, nil
}

// fingerprint identifies a request. It uses RequestURI, which http.StripPrefix leaves alone, and
// includes the form because an outer middleware that parsed it has emptied the body.
func fingerprint(r *http.Request, body []byte) (string, error) {
	files, err := parsedFiles(r.MultipartForm)
	if err != nil {
		return "", fmt.Errorf("httpguard: reading an uploaded file: %w", err)
	}
	parts := append([]string{r.Method, cmp.Or(r.RequestURI, r.URL.RequestURI()), r.PostForm.Encode()}, files...)
	// Clients choose a new boundary each time they send a form, so only the text between boundaries counts.
	kind, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if boundary := params["boundary"]; boundary != "" && strings.HasPrefix(kind, "multipart/") {
		return digest(append(parts, strings.Split("\r\n"+string(body), "\r\n--"+boundary)...), nil), nil
	}
	return digest(parts, body), nil
}

// parsedFiles returns a digest of each file in form, which may be nil.
func parsedFiles(form *multipart.Form) (digests []string, _ error) {
	if form == nil {
		return nil, nil
	}
	for _, field := range slices.Sorted(maps.Keys(form.File)) {
		for _, header := range form.File[field] {
			file, err := header.Open()
			if err != nil {
				return nil, err
			}
			content := sha256.New()
			_, err = io.Copy(content, file)
			if err := cmp.Or(err, file.Close()); err != nil {
				return nil, err
			}
			digests = append(digests, digest([]string{field, header.Filename}, content.Sum(nil)))
		}
	}
	return digests, nil
}

// digest hashes its arguments with their lengths. It is part of the stored format.
func digest(parts []string, last []byte) string {
	h := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	fmt.Fprintf(h, "%d:", len(last))
	h.Write(last)
	return hex.EncodeToString(h.Sum(nil))
}

// readRequest returns the fingerprint of r, and a body to replace the one that it has read, also with an error.
func (m *idempotent) readRequest(w http.ResponseWriter, r *http.Request) (request string, body io.ReadCloser, err error) {
	data, err := readWhole(w, r, m.ahead, "Idempotent")
	if err != nil {
		return "", brokenBody(data, err), unreadable(r, err)
	}
	request, err = fingerprint(r, data)
	return request, bodyOf(data), err
}
