package grpcguard

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/credential"
)

// Rule says which lock the calls of one method take. It is a plain value; [New]
// reports what is wrong with it.
type Rule struct{ r rule }

// MaxWait returns a copy of r whose calls wait at most d for the lock: 0 or
// more, 5 s without it. 0 means not to wait. It never makes a call wait longer
// than the guard's options say.
func (r Rule) MaxWait(d time.Duration) Rule {
	r.r.maxWait, r.r.hasMaxWait = d, true
	return r
}

// Method is a rule for a method whose lock is named by a function of its request,
// a Req such as *shop.PayRequest. An error of name that has a status is the
// answer; any other error becomes INVALID_ARGUMENT, and so does a name that is
// empty or too long. The client does not see the text of such an error. name is called on the call's goroutine, before
// the wait, with the request's context, and must not keep or change the request.
func Method[Req any](fullMethod string, name func(ctx context.Context, req Req) (guard.Name, error)) Rule {
	if name == nil {
		return MethodAll[Req](fullMethod, nil)
	}
	return MethodAll(fullMethod, func(ctx context.Context, req Req) ([]guard.Name, error) {
		n, err := name(ctx, req)
		return []guard.Name{n}, err
	})
}

// MethodAll is [Method] for a method that holds several locks, such as both accounts of a transfer. A call for which names
// returns no name, or more than 100, gets INVALID_ARGUMENT. The names must come from one Guard and its classes.
//
// They are held by the rules of [guard.All], so calls with the same names in another order do not deadlock. The loss of any
// of them cancels the handler. [Rule.MaxWait] limits the wait for all of them together, and the other differences from All
// are those of httpguard.JSON too.
func MethodAll[Req any](fullMethod string, names func(ctx context.Context, req Req) ([]guard.Name, error)) Rule {
	r := newRule(fullMethod)
	r.req = reflect.TypeFor[Req]()
	if names == nil {
		r.err = invalid("%s: the name function is nil", fullMethod)
	}
	r.names = func(ctx context.Context, req any) ([]guard.Name, error) {
		typed, ok := req.(Req)
		if !ok {
			return nil, invalid("%s: the request is a %T, the rule is for a %v", fullMethod, req, r.req)
		}
		all, err := names(ctx, typed)
		if _, chosen := status.FromError(err); !chosen {
			err = &keyError{noKey, err}
		}
		return all, err
	}
	return Rule{r}
}

// Metadata is a rule for a method whose lock is c.Name of the values of the
// call's metadata under keys, in order. A key is missing if it has no value, an
// empty one, or several: it is not for this package to choose which one counts.
//
// A credential stays out of the name. For authorization, proxy-authorization, cookie and x-api-key, also with the prefix
// grpcgateway-, the name has the SHA-256 of the value in lower-case hexadecimal digits.
func Metadata(fullMethod string, c *guard.Guard, keys ...string) Rule {
	r := newRule(fullMethod)
	r.blind = true
	lower := make([]string, len(keys))
	for i, key := range keys {
		lower[i] = strings.ToLower(key)
		if strings.Trim(lower[i], "0123456789abcdefghijklmnopqrstuvwxyz-_.") != "" || key == "" {
			r.err = invalid("%s: %q is no metadata key", fullMethod, key)
		}
	}
	r.needs(c, len(keys), "metadata keys")
	r.names = func(ctx context.Context, _ any) ([]guard.Name, error) {
		parts := make([]string, len(lower))
		for i, key := range lower {
			values := metadata.ValueFromIncomingContext(ctx, key)
			switch {
			case len(values) > 1:
				return nil, lacks("the metadata key %q has %d values", key, len(values))
			case len(values) == 0 || values[0] == "":
				return nil, lacks("the metadata key %q is missing or empty", key)
			}
			parts[i] = values[0]
			if credential.IsHeader(key) {
				parts[i] = credential.Hash(values[0])
			}
		}
		return []guard.Name{c.Name(parts...)}, nil
	}
	return Rule{r}
}

// rule is a Rule that New has looked at.
type rule struct {
	method     string
	names      func(ctx context.Context, req any) ([]guard.Name, error)
	maxWait    time.Duration
	hasMaxWait bool // The program has chosen maxWait.
	err        error

	req   reflect.Type // what names wants; nil for any message
	blind bool         // names needs no message
	paths []path

	desc     protoreflect.MethodDescriptor // nil if the program does not know the service
	fresh    func() any                    // an empty request; nil if its type is not known
	reported *sync.Once
	served   *atomic.Bool // Check has found the method on a server.
}

func newRule(fullMethod string) rule { return rule{method: fullMethod, maxWait: 5 * time.Second} }

// needs notes what a rule that names its lock by a guard cannot do without.
func (r *rule) needs(c *guard.Guard, n int, what string) {
	switch {
	case c == nil:
		r.err = invalid("%s: the guard is nil", r.method)
	case c.Err() != nil:
		r.err = invalid("%s: %v", r.method, c.Err())
	case n == 0:
		r.err = invalid("%s: no %s", r.method, what)
	}
}

func (r *rule) streams() bool { return r.desc.IsStreamingClient() || r.desc.IsStreamingServer() }

// resolve checks the rule and looks its method up among those of the program.
func (r *rule) resolve() error {
	if r.names == nil {
		return invalid("the zero Rule")
	}
	desc, err := findMethod(r.method)
	switch {
	case err != nil:
		return err
	case r.err != nil:
		return r.err
	case r.maxWait < 0:
		return invalid("%s: MaxWait(%v): want 0 or more", r.method, r.maxWait)
	}
	if r.req != nil && r.req.Kind() == reflect.Pointer {
		r.fresh = func() any { return reflect.New(r.req.Elem()).Interface() }
	}
	if desc == nil {
		return nil
	}
	r.desc = desc
	return r.resolveRequest()
}

// findMethod checks the name of a method. Its descriptor is nil if the program has no generated code for the service.
func findMethod(fullMethod string) (desc protoreflect.MethodDescriptor, _ error) {
	path, rooted := strings.CutPrefix(fullMethod, "/")
	service, method, _ := strings.Cut(path, "/")
	hasTwoParts := service != "" && method != "" && !strings.Contains(method, "/")
	if !rooted || !hasTwoParts {
		return nil, invalid("full method %q: want /package.Service/Method", fullMethod)
	}
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(service))
	if err != nil {
		return nil, nil //nolint:nilerr // A service needs no generated code.
	}
	if sd, ok := found.(protoreflect.ServiceDescriptor); ok {
		desc = sd.Methods().ByName(protoreflect.Name(method))
	}
	if desc == nil {
		return nil, invalid("%s: %s has no such method", fullMethod, service)
	}
	return desc, nil
}

func (r *rule) resolveRequest() error {
	input := r.desc.Input()
	for _, p := range r.paths {
		if err := p.check(input); err != nil {
			return fmt.Errorf("%w of %s", err, r.method)
		}
	}
	mt, err := protoregistry.GlobalTypes.FindMessageByName(input.FullName())
	if err != nil || r.blind {
		return nil //nolint:nilerr // as above
	}
	request := reflect.TypeOf(mt.Zero().Interface())
	switch {
	case r.req == nil, r.req.Kind() == reflect.Interface && request.Implements(r.req):
		r.fresh = func() any { return mt.New().Interface() }
	case r.req != request && (r.req.Kind() == reflect.Interface || r.req.Implements(reflect.TypeFor[proto.Message]())):
		return invalid("%s: the request is a %v, the rule is for a %v", r.method, request, r.req)
	}
	return nil
}

// invalidError is a guard.ErrInvalid that says what is wrong with a rule, or with
// the server under it.
type invalidError struct{ what string }

func invalid(format string, args ...any) error { return &invalidError{fmt.Sprintf(format, args...)} }

func (e *invalidError) Error() string        { return "grpcguard: " + e.what }
func (e *invalidError) Is(target error) bool { return target == guard.ErrInvalid }

// keyError is what is wrong with the key of a call.
type keyError struct {
	text string // for the client
	err  error
}

func lacks(format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	return &keyError{text, errors.New("grpcguard: " + text)}
}

func (e *keyError) Error() string { return e.err.Error() }
func (e *keyError) Unwrap() error { return e.err }
