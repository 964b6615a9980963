package fence

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"mime"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	maxToken = 1<<53 - 1 // see Token
	hashed   = "~"       // starts an owner that is a hash; no lock makes such owners
)

// These limit the text of a grant, in bytes. A storage keeps the name and the holder for good.
const (
	maxName   = 512  // No lock has a longer name.
	maxHolder = 255  // The table of sqlfence has room for no more.
	maxText   = 4096 // Both fit even if each of their bytes is escaped.
)

// Public returns g with a hash in place of its owner. It still tells two holders with
// one token apart, and may be stored or sent where the owner itself must stay
// unknown. [Check] takes an owner and its hash for the same.
func (g Grant) Public() Grant {
	if g.Owner != "" && !strings.HasPrefix(g.Owner, hashed) {
		sum := sha256.Sum256([]byte(g.Owner))
		g.Owner = hashed + base64.RawURLEncoding.EncodeToString(sum[:16])
	}
	return g
}

// MarshalText returns g as text for the header of a request or a message, so that
// the service that receives it can fence its own storage:
//
//	1795972800000000; holder=~3q2-7wSZ…; name="order/42"
//
// The holder is the owner that [Grant.Public] gives. Without a token the text is empty.
func (g Grant) MarshalText() ([]byte, error) {
	if g.Token <= 0 {
		return nil, nil
	}
	with := map[string]string{"name": g.Name}
	if g.Owner != "" {
		with["holder"] = g.Public().Owner
	}
	return []byte(mime.FormatMediaType(strconv.FormatInt(int64(g.Token), 10), with)), nil
}

// UnmarshalText sets g to the grant that [Grant.MarshalText] was called for, with the
// holder as its Owner. Empty text is the zero Grant. It refuses a name of over 512 bytes, which no lock has, a
// holder of over 255 and a text of over 4,096. After an error g is what it was.
func (g *Grant) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*g = Grant{}
		return nil
	}
	if len(text) > maxText {
		return errTooLong
	}
	digits, with, err := mime.ParseMediaType(string(text))
	if err != nil || with["name"] == "" || !utf8.ValidString(with["name"]) {
		return errMalformed
	}
	if len(with["name"]) > maxName || len(with["holder"]) > maxHolder {
		return errTooLong
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || n == 0 || n > maxToken || digits[0] == '0' {
		return errMalformed
	}
	*g = Grant{Name: with["name"], Token: Token(n), Owner: with["holder"]}
	return nil
}

var (
	errMalformed = errors.New("fence: the text is no grant")
	errTooLong   = errors.New("fence: the text, its name or its holder is too long for a grant")
)
