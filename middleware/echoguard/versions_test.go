package echoguard_test

import (
	"html/template"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"time"

	echo4 "github.com/labstack/echo/v4"
	middleware4 "github.com/labstack/echo/v4/middleware"
	echo5 "github.com/labstack/echo/v5"
	middleware5 "github.com/labstack/echo/v5/middleware"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// This file hides the differences between the two versions of echo, so that each test runs on both.

// echoContext has the methods that the Contexts of both versions share, and stands in for the others.
type echoContext interface { //nolint:interfacebloat // It mirrors that of echo.
	Request() *http.Request
	SetRequest(r *http.Request)
	Param(name string) string
	QueryParam(name string) string
	FormValue(name string) string
	Get(key string) any
	Set(key string, value any)
	Bind(target any) error
	SetCookie(cookie *http.Cookie)

	JSON(status int, value any) error
	JSONPretty(status int, value any, indent string) error
	JSONP(status int, callback string, value any) error
	XML(status int, value any) error
	HTML(status int, text string) error
	String(status int, text string) error
	Render(status int, name string, data any) error
	Blob(status int, contentType string, body []byte) error
	Stream(status int, contentType string, body io.Reader) error
	File(path string) error
	Attachment(path, name string) error
	NoContent(status int) error
	Redirect(status int, url string) error

	writer() http.ResponseWriter
	response() response
	wrap(with func(http.ResponseWriter) http.ResponseWriter) (undo func()) // It does so as that version's Gzip does.
	httpError(status int) error
	answer(err error) // It calls the HTTPErrorHandler.
}

// response is an *echo.Response.
type response struct {
	before, after func(hook func())
	beneath       http.ResponseWriter
	status        *int
	size          int64
	committed     bool
}

type context4 struct{ echo4.Context }

func (c context4) writer() http.ResponseWriter { return c.Response() }
func (context4) httpError(status int) error    { return echo4.NewHTTPError(status, "as asked") }
func (c context4) answer(err error)            { c.Error(err) }

func (c context4) response() response {
	r := c.Response()
	return response{r.Before, r.After, r.Writer, &r.Status, r.Size, r.Committed}
}

func (c context4) wrap(with func(http.ResponseWriter) http.ResponseWriter) func() {
	found := c.Response().Writer
	c.Response().Writer = with(found)
	return func() { c.Response().Writer = found }
}

type context5 struct{ *echo5.Context }

func (c context5) writer() http.ResponseWriter { return c.Response() }
func (context5) httpError(status int) error    { return echo5.NewHTTPError(status, "as asked") }
func (c context5) answer(err error)            { c.Echo().HTTPErrorHandler(c.Context, err) }

func (c context5) response() response {
	r, err := echo5.UnwrapResponse(c.Response())
	if err != nil {
		panic(err)
	}
	return response{r.Before, r.After, r.ResponseWriter, &r.Status, r.Size, r.Committed}
}

func (c context5) wrap(with func(http.ResponseWriter) http.ResponseWriter) func() {
	found := c.Response()
	c.SetResponse(with(found))
	return func() { c.SetResponse(found) }
}

type handler = func(c echoContext) error

// layer is one middleware in both versions.
type layer struct {
	v4 echo4.MiddlewareFunc
	v5 echo5.MiddlewareFunc
}

func custom(around func(c echoContext, next func() error) error) layer {
	return layer{
		func(next echo4.HandlerFunc) echo4.HandlerFunc {
			return func(c echo4.Context) error { return around(context4{c}, func() error { return next(c) }) }
		},
		func(next echo5.HandlerFunc) echo5.HandlerFunc {
			return func(c *echo5.Context) error { return around(context5{c}, func() error { return next(c) }) }
		},
	}
}

func lockLayer(locks *guard.Guard, key httpguard.Key, opts ...httpguard.Option) layer {
	return layer{echo4guard.New(locks, key, opts...), echoguard.New(locks, key, opts...)}
}

func idempotentLayer(locks *guard.Guard, caller httpguard.Key, opts ...httpguard.Option) layer {
	return layer{echo4guard.Idempotent(locks, caller, time.Hour, opts...), echoguard.Idempotent(locks, caller, time.Hour, opts...)}
}

func gzipLayer(minLength int) layer {
	return layer{
		middleware4.GzipWithConfig(middleware4.GzipConfig{Level: 1, MinLength: minLength}),
		middleware5.GzipWithConfig(middleware5.GzipConfig{Level: 1, MinLength: minLength}),
	}
}

// logLine is what echo's logger learns of a request.
type logLine struct {
	Status                   int
	Size                     int64
	Method, Path, Route, Err string
	Form                     map[string][]string
	Context                  string
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// loggerLayer is echo's RequestLogger. With handleError it calls the HTTPErrorHandler first, as it does by default.
func loggerLayer(handleError bool, log func(logLine)) layer {
	form := []string{"cents"}
	return layer{
		middleware4.RequestLoggerWithConfig(middleware4.RequestLoggerConfig{
			HandleError: handleError, LogStatus: true, LogResponseSize: true, LogMethod: true, LogRoutePath: true, LogError: true,
			LogURIPath: true, LogFormValues: form,
			LogValuesFunc: func(c echo4.Context, v middleware4.RequestLoggerValues) error {
				log(logLine{v.Status, v.ResponseSize, v.Method, v.URIPath, v.RoutePath, textOf(v.Error), v.FormValues, contextOf(c.Request())})
				return nil
			},
		}),
		middleware5.RequestLoggerWithConfig(middleware5.RequestLoggerConfig{
			HandleError: handleError, LogStatus: true, LogResponseSize: true, LogMethod: true, LogRoutePath: true,
			LogURIPath: true, LogFormValues: form,
			LogValuesFunc: func(c *echo5.Context, v middleware5.RequestLoggerValues) error {
				log(logLine{v.Status, v.ResponseSize, v.Method, v.URIPath, v.RoutePath, textOf(v.Error), v.FormValues, contextOf(c.Request())})
				return nil
			},
		}),
	}
}

var toVersion2 = map[string]string{"/orders/*": "/v2/$1"}

// layersOfEcho are echo's other middlewares.
var layersOfEcho = map[string]layer{
	"gzip":       gzipLayer(0),
	"gzip-large": gzipLayer(1024),
	"recovery": {
		middleware4.RecoverWithConfig(middleware4.RecoverConfig{DisablePrintStack: true}),
		middleware5.RecoverWithConfig(middleware5.RecoverConfig{DisablePrintStack: true}),
	},
	"timeout": {middleware4.ContextTimeout(time.Minute), middleware5.ContextTimeout(time.Minute)},
	"rewrite": {middleware4.Rewrite(toVersion2), middleware5.Rewrite(toVersion2)},
	"limit":   {middleware4.BodyLimit("10B"), middleware5.BodyLimit(10)},
	"dump": {
		middleware4.BodyDump(func(echo4.Context, []byte, []byte) {}),
		middleware5.BodyDump(func(*echo5.Context, []byte, []byte, error) {}),
	},
	"wrapped": {echo4.WrapMiddleware(stamping), echo5.WrapMiddleware(stamping)},
}

// app describes a router with one route.
type app struct {
	use, onRoute []layer
	path         string // It is /orders/:id if empty.
	handler      handler
	onError      func(c echoContext, err error) // If it is nil, echo's default answers.
}

func (a app) route() (methods []string, path string) {
	if a.path == "" {
		a.path = "/orders/:id"
	}
	return []string{http.MethodPost, http.MethodGet}, a.path
}

var page = template.Must(template.New("page").Parse("<p>{{.paid}}</p>"))

func (a app) on4() http.Handler {
	router := echo4.New()
	router.Logger.SetOutput(io.Discard)
	router.Renderer = &echo4.TemplateRenderer{Template: page}
	if a.onError != nil {
		router.HTTPErrorHandler = func(err error, c echo4.Context) { a.onError(context4{c}, err) }
	}
	for _, l := range a.use {
		router.Use(l.v4)
	}
	var onRoute []echo4.MiddlewareFunc
	for _, l := range a.onRoute {
		onRoute = append(onRoute, l.v4)
	}
	methods, path := a.route()
	router.Match(append(methods, http.MethodHead), path, func(c echo4.Context) error { return a.handler(context4{c}) }, onRoute...)
	return router
}

func (a app) on5() http.Handler {
	router := echo5.NewWithConfig(echo5.Config{
		Logger:   slog.New(slog.DiscardHandler),
		Renderer: &echo5.TemplateRenderer{Template: page},
		Router:   echo5.NewRouter(echo5.RouterConfig{AutoHandleHEAD: true}),
	})
	if a.onError != nil {
		router.HTTPErrorHandler = func(c *echo5.Context, err error) { a.onError(context5{c}, err) }
	}
	for _, l := range a.use {
		router.Use(l.v5)
	}
	var onRoute []echo5.MiddlewareFunc
	for _, l := range a.onRoute {
		onRoute = append(onRoute, l.v5)
	}
	methods, path := a.route()
	router.Match(methods, path, func(c *echo5.Context) error { return a.handler(context5{c}) }, onRoute...)
	return router
}

// version is one major version of echo.
type version struct {
	major int
	build func(app) http.Handler
	key   func(f func(c echoContext) ([]string, error)) httpguard.Key
}

var versions = map[string]version{
	"echo 4": {4, app.on4, func(f func(echoContext) ([]string, error)) httpguard.Key {
		return echo4guard.Key(func(c echo4.Context) ([]string, error) { return f(context4{c}) })
	}},
	"echo 5": {5, app.on5, func(f func(echoContext) ([]string, error)) httpguard.Key {
		return echoguard.Key(func(c *echo5.Context) ([]string, error) { return f(context5{c}) })
	}},
}

func onBoth(t *testing.T, test func(t *testing.T, v version)) {
	for name, v := range versions {
		t.Run(name, func(t *testing.T) { test(t, v) })
	}
}
