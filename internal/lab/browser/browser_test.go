package browser_test

import (
	"context"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/clitest"
)

// TestMain ends the browser that the tests share. The tests of the demo start this program as the command.
func TestMain(m *testing.M) {
	clitest.Main(func() int {
		code := m.Run()
		if stop != nil {
			stop()
		}
		return code
	})
}

var stop func()

// browser starts the browser, once.
var browser = sync.OnceValues(func() (context.Context, error) {
	var path string
	var err error
	for _, name := range []string{"chromium-headless-shell", "chromium", "google-chrome", "chrome"} {
		if path, err = exec.LookPath(name); err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.Flag("font-render-hinting", "none"))
	if os.Getuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, end := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, cancel := chromedp.NewContext(ctx)
	stop = func() { cancel(); end() }
	return ctx, chromedp.Do(ctx)
})

// tab is a page of the browser, with what happened in it.
type tab struct {
	context.Context
	t *testing.T

	mu       sync.Mutex
	requests []string
	messages []string // of the console, dialogs, refused by the content security policy
}

// look says how a page is looked at.
type look struct {
	width, height int64
	scale         float64
	dark          bool
	still         bool // without scripts
}

func open(t *testing.T, l look, url string) *tab {
	t.Helper()
	ctx, err := browser()
	require.NoError(t, err, "run .ci/setup chromium")
	b := &tab{t: t}
	ctx, end := chromedp.NewContext(ctx, chromedp.WithListener(b.hear))
	t.Cleanup(end)
	require.NoError(t, chromedp.Do(ctx)) // the tab lives as long as the context of the first action
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	t.Cleanup(cancel)
	b.Context = ctx
	scheme := map[bool]string{false: "light", true: "dark"}[l.dark]
	call(b, network.Enable, network.EnableParams{})
	call(b, log.Enable, cdp.Empty{})
	call(b, emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{
		Width: l.width, Height: l.height, DeviceScaleFactor: max(l.scale, 1), Mobile: l.width < 500,
	})
	call(b, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: l.still})
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	b.do(chromedp.Navigate(url))
	return b
}

// call gives the browser a command of its protocol.
func call[P, R any](b *tab, command cdp.Command[P, R], params P) {
	b.t.Helper()
	_, err := chromedp.Call(b, command, params)
	require.NoError(b.t, err)
}

func (b *tab) hear(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		b.requests = append(b.requests, e.Request.URL)
	case *log.EventEntryAdded:
		b.messages = append(b.messages, e.Entry.Text)
	case *runtime.EventConsoleAPICalled:
		b.messages = append(b.messages, "console."+string(e.Type))
	case *runtime.EventExceptionThrown:
		b.messages = append(b.messages, e.ExceptionDetails.Text)
	case *page.EventJavascriptDialogOpening:
		b.messages = append(b.messages, "dialog: "+e.Message)
	}
}

func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	require.NoError(b.t, chromedp.Do(b, actions...))
}

// eval returns the value of an expression in the page.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	value, err := chromedp.Run(b, chromedp.Evaluate[T](expression))
	require.NoError(b.t, err)
	return value
}

// run runs statements in the page.
func (b *tab) run(statements string) {
	b.t.Helper()
	eval[bool](b, "(() => { "+statements+"; return true })()")
}

// texts returns what is to be seen of the elements that a selector matches.
func (b *tab) texts(selector string) []string {
	b.t.Helper()
	return eval[[]string](b, `[...document.querySelectorAll('`+selector+`')].map(e => e.innerText)`)
}

func (b *tab) text(selector string) string {
	b.t.Helper()
	return eval[string](b, `document.querySelector('`+selector+`').innerText`)
}

// isInView reports whether all of an element is on the screen.
func (b *tab) isInView(selector string) bool {
	b.t.Helper()
	return eval[bool](b, `(r => r.height > 0 && r.top >= 0 && r.bottom <= innerHeight && r.right <= innerWidth)
		(document.querySelector('`+selector+`').getBoundingClientRect())`)
}

// picture returns a PNG of what is to be seen.
func (b *tab) picture() []byte {
	b.t.Helper()
	png, err := chromedp.Run(b, chromedp.CaptureScreenshot())
	require.NoError(b.t, err)
	return png
}
