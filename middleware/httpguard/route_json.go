package httpguard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// JSON returns a middleware that decodes the request's body into a T, and runs a handler while it holds all the locks that
// names returns for it. The handler gets the decoded value from [Body], and can also read the body unchanged.
//
// The options, status codes and panics are those of [New], and an error of names means what that of a [Key] does. These
// requests are refused before they wait:
//
//	415  the Content-Type is neither application/json nor a type that ends in +json; its parameters are ignored
//	413  the body exceeds 1 MiB, or the limit set by [ReadAhead]
//	400  [json.Unmarshal] refuses the body, or it is null
//	400  names returns no name, more than 100, or one that has an empty part or is too long
//	500  a name is not one of the Guard that locks belongs to, or the body was consumed before JSON (guard.ErrInvalid)
//
// The names may be of any classes of that Guard, and each has the options of its own class. They are held by the rules of
// [guard.All], so requests with the same names in another order do not deadlock, and a name that is there twice is held once.
// The loss of any of them cancels the handler and gives 500, and a fence checks all their tokens. These rules differ from All's:
//
//   - [MaxWait] and the guard.Wait of each class count from the start of the request's wait. Once that time is over, the
//     request still takes the remaining names if they are free, and the store has a second to answer for each.
//   - Free names share round trips under any wait but 0.
//   - The time of guard.MaxHold begins when all names are held.
//   - As under New, the handler outlasts its client, and all spellings of an id exclude each other. It is cancelled no sooner
//     than the guard.RunToCompletion of any of its names allows.
//   - The usual spellings are waited for first, whereas All sorts its names as text. With ids such as 0042 and 1000, a request
//     and an All can therefore block each other until MaxWait is over. To avoid that, name the lock 42 in both. That is another
//     lock than 0042, so stop the replicas that hold only the latter first.
//
// The middleware and its handlers are safe for concurrent use if names is.
func JSON[T any](locks *guard.Guard, names func(*http.Request, T) ([]guard.Name, error), opts ...Option) func(http.Handler) http.Handler {
	if locks == nil || names == nil {
		panic("httpguard: JSON: the guard or the function is nil")
	}
	newRoute := routes(locks, nil, append([]Option{ReadAhead(wholeBodyLimit)}, opts...))
	closed := locks.Name("any").Closed()
	return func(next http.Handler) http.Handler {
		refuseTimeoutHandler("JSON", next)
		return &jsonRoute[T]{route: newRoute(next), names: names, closed: closed}
	}
}

// Body returns the value that [JSON] has decoded, and from which it has named the locks. ctx is the context of the
// handler's request, or one that is derived from it. Body panics unless a JSON with exactly this T is around the handler.
func Body[T any](ctx context.Context) T {
	value, found := ctx.Value(bodyKey[T]{}).(*T)
	if !found {
		panic(fmt.Sprintf("httpguard: Body: the context is not that of a request under JSON with the type %v", reflect.TypeFor[T]()))
	}
	return *value
}

type bodyKey[T any] struct{}

// jsonRoute is a route that takes its names from the body, and so has no key.
type jsonRoute[T any] struct {
	*route
	names  func(*http.Request, T) ([]guard.Name, error)
	closed <-chan struct{} // All names of a Guard and its classes share this channel, and no others do.
}

func (m *jsonRoute[T]) ServeHTTP(w http.ResponseWriter, original *http.Request) {
	d, value := m.decode(w, original)
	if d.err != nil {
		m.serve(w, original, d)
		return
	}
	r := original.WithContext(context.WithValue(original.Context(), bodyKey[T]{}, value))
	defer handBack(original, r)
	r.Body = rewound(d.body)
	d.names, d.err = m.namesOf(r, *value)
	r.Body = d.body // The function may have read the other copy.
	m.serve(w, r, d)
}

// decode reads the body of r. It returns a value unless the demand has an error.
func (m *jsonRoute[T]) decode(w http.ResponseWriter, r *http.Request) (d demand, value *T) {
	d = demand{began: time.Now(), body: r.Body}
	if !isJSON(r.Header.Get("Content-Type")) {
		d.err = &lackError{status: http.StatusUnsupportedMediaType, what: "the Content-Type must be application/json"}
		return d, nil
	}
	data, err := readWhole(w, r, m.ahead, "JSON")
	if err != nil {
		d.body, d.err = brokenBody(data, err), unreadable(r, err)
		return d, nil
	}
	d.body = bodyOf(data)
	switch err := json.Unmarshal(data, &value); {
	case err != nil:
		d.err = undecodable(err)
	case value == nil: // If T is a pointer, the program's function would get nil.
		d.err = lacks("the body is null")
	}
	return d, value
}

// isJSON reports whether contentType is that of JSON.
//
// Source: RFC 6839, section 3.1, https://www.rfc-editor.org/rfc/rfc6839#section-3.1
func isJSON(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return kind == "application/json" || strings.HasSuffix(kind, "+json")
}

// undecodable describes an error of json.Unmarshal. Its text, and even the path of its field, can quote the body.
func undecodable(err error) error {
	what := "the body has an invalid value"
	if syntax, is := errors.AsType[*json.SyntaxError](err); is {
		what = fmt.Sprintf("the body is not valid JSON near byte %d", syntax.Offset)
	} else if mismatch, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		what = fmt.Sprintf("the body has a value of the wrong type or size near byte %d", mismatch.Offset)
	}
	return &lackError{http.StatusBadRequest, what, err}
}

// namesOf returns the locks of a request with that value, in a slice that the route may change.
func (m *jsonRoute[T]) namesOf(r *http.Request, value T) ([]guard.Name, error) {
	names, err := m.names(r, value)
	if err := m.keyError(err); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, lacks("the body names no lock")
	}
	if len(names) > scope.MaxNames {
		return nil, lacks("the body names %d locks, and the limit is %d", len(names), scope.MaxNames)
	}
	for _, n := range names {
		if err := checkName(n); err != nil {
			return nil, err
		}
		if n.Closed() != m.closed {
			return nil, fmt.Errorf("%w: JSON: the function has returned a name of another Guard", guard.ErrInvalid)
		}
	}
	return slices.Clone(names), nil
}
