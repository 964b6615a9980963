package grpcguard

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Rules are the rules of one server. All methods may be called concurrently.
type Rules struct {
	rules         map[string]*rule
	unknown       map[string][]*rule // The program has no generated code for these. The key is the method without its service.
	unary, stream bool               // there are rules known to be for such methods
	unaryOn       atomic.Bool        // UnaryServer was called
	streamOn      atomic.Bool        // StreamServer was called
	reported      sync.Once
}

// New returns Rules with one rule for each method that takes a lock. An error
// matches guard.ErrInvalid and names every rule that is bad: without a class, a
// name function, paths or keys; a full method that is not of the form
// "/package.Service/Method", or is listed twice; MaxWait out of range. No rules
// at all are an error too.
//
// If the code generated for a method's service is part of the program, New also
// refuses a method that the service does not have, a path that the request does
// not have or that cannot be a key, and a request type that is not the method's.
//
// Otherwise the name of the service may be misspelled. So until [Rules.Check] has found that method, each method of the
// same name that has no rule is answered with INTERNAL, and the reason is logged once.
func New(rules ...Rule) (*Rules, error) {
	if len(rules) == 0 {
		return nil, invalid("New: no rules")
	}
	g := &Rules{rules: make(map[string]*rule, len(rules)), unknown: map[string][]*rule{}}
	var bad []error
	for _, one := range rules {
		r := one.r
		r.reported, r.served = new(sync.Once), new(atomic.Bool)
		err := r.resolve()
		if _, twice := g.rules[r.method]; twice && err == nil {
			err = invalid("%s is listed twice", r.method)
		}
		if err != nil {
			bad = append(bad, err)
			continue
		}
		g.rules[r.method] = &r
		switch name := withoutService(r.method); {
		case r.desc == nil:
			g.unknown[name] = append(g.unknown[name], &r)
		case r.streams():
			g.stream = true
		default:
			g.unary = true
		}
	}
	if err := errors.Join(bad...); err != nil {
		return nil, err
	}
	return g, nil
}

// ServerOptions returns both interceptors as options for grpc.NewServer. They
// run inside the interceptors of options that come before.
func (g *Rules) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(g.UnaryServer()),
		grpc.ChainStreamInterceptor(g.StreamServer()),
	}
}

// UnaryServer returns the interceptor for unary methods. No interceptor for
// unary methods ever sees a stream: a server that lists one needs StreamServer
// too. If New found that it does and StreamServer was never called, every unary
// call is answered with INTERNAL, listed or not, so that such a server does not
// get through its first health check. See [Rules.Check] for the rest.
func (g *Rules) UnaryServer() grpc.UnaryServerInterceptor {
	g.unaryOn.Store(true)
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
		if g.stream && !g.streamOn.Load() {
			return nil, g.half(ctx, invalid("a stream is listed and StreamServer is not installed"))
		}
		r := g.rules[info.FullMethod]
		if r == nil {
			if err := g.refuseNamesake(ctx, info.FullMethod); err != nil {
				return nil, err
			}
			resp, err := handler(ctx, req)
			return resp, withoutLockText(err)
		}
		var resp any
		c := call{r, func(md metadata.MD) { _ = grpc.SetTrailer(ctx, md) }} // fails only where there is no client
		err := c.run(ctx, req, false, func(ctx context.Context) (err error) {
			resp, err = handler(ctx, req)
			return err
		})
		if err != nil {
			return nil, err
		}
		return resp, nil
	}
}

// StreamServer returns the interceptor for streaming methods. If unary methods
// are listed and UnaryServer was never called it answers every stream with
// INTERNAL, as [Rules.UnaryServer] does.
func (g *Rules) StreamServer() grpc.StreamServerInterceptor {
	g.streamOn.Store(true)
	return func(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		ctx := ss.Context()
		if g.unary && !g.unaryOn.Load() {
			return g.half(ctx, invalid("a unary method is listed and UnaryServer is not installed"))
		}
		r := g.rules[info.FullMethod]
		if r == nil {
			if err := g.refuseNamesake(ctx, info.FullMethod); err != nil {
				return err
			}
			return withoutLockText(handler(srv, ss))
		}
		c := call{r, ss.SetTrailer}
		first, err := c.first(ss)
		if err != nil {
			return err
		}
		streams := info.IsServerStream || endsOnShutdown(ctx)
		return c.run(ctx, first, streams, func(ctx context.Context) error {
			return newStream(ctx, ss, first).serve(srv, handler)
		})
	}
}

// Check compares the rules with the methods that s serves. Call it once all
// services are registered, before Serve. The error matches guard.ErrInvalid and
// names every listed method that s does not have, and every one whose interceptor was
// never asked for. s is a *grpc.Server, or a wrapper of one. A proxy with a
// grpc.UnknownServiceHandler passes a value that lists the methods which it forwards.
func (g *Rules) Check(s interface {
	GetServiceInfo() map[string]grpc.ServiceInfo
}) error {
	services := s.GetServiceInfo()
	var bad []error
	for method, r := range g.rules {
		service, name, _ := strings.Cut(method[1:], "/")
		methods := services[service].Methods
		i := slices.IndexFunc(methods, func(m grpc.MethodInfo) bool { return m.Name == name })
		if i >= 0 {
			r.served.Store(true)
		}
		switch {
		case i < 0:
			bad = append(bad, invalid("%s is listed and not served", method))
		case methods[i].IsClientStream || methods[i].IsServerStream:
			if !g.streamOn.Load() {
				bad = append(bad, invalid("%s is a stream and StreamServer is not installed", method))
			}
		case !g.unaryOn.Load():
			bad = append(bad, invalid("%s is unary and UnaryServer is not installed", method))
		}
	}
	slices.SortFunc(bad, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(bad...)
}

// refuseNamesake returns the answer to a method without a rule if a rule that misspells its service may be meant for it,
// and otherwise nil.
func (g *Rules) refuseNamesake(ctx context.Context, fullMethod string) error {
	for _, r := range g.unknown[withoutService(fullMethod)] {
		if !r.served.Load() {
			err := invalid("%s has no rule, and the service of the rule for %s is unknown; correct that name, "+
				"or call Rules.Check before Serve", fullMethod, r.method)
			r.report(ctx, err)
			return misconfigured.fail(err, 0)
		}
	}
	return nil
}

func withoutService(fullMethod string) string {
	return fullMethod[strings.LastIndexByte(fullMethod, '/')+1:]
}

// half is the answer where only one interceptor is installed. The
// log says why, once.
func (g *Rules) half(ctx context.Context, err error) error {
	g.reported.Do(func() {
		slog.ErrorContext(ctx, "grpcguard: all calls are refused", "error", err)
	})
	return misconfigured.fail(err, 0)
}
