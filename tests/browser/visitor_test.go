//go:build e2e

package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"strongroom.internal/tests/rig"
)

// stepTimeout bounds what a person waits for: an election is in it.
const stepTimeout = time.Minute

// tab is a window of a visitor's browser.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// window opens an empty window with cookies of its own.
func (r *lab) window(t *testing.T) tab {
	t.Helper()
	ctx, _ := chromedp.NewContext(r.browser, chromedp.WithNewBrowserContext())
	t.Cleanup(func() {
		if err := chromedp.Cancel(ctx); err != nil {
			t.Error(err)
		}
	})
	rig.Check(t, chromedp.Do(ctx)) // the first run's context is the tab's life: it has no deadline
	return tab{t, ctx}
}

// watch has what the page complains of fail the test: a script's error, or something that the content security policy
// forbids.
func (b tab) watch() {
	b.t.Helper()
	err := chromedp.Listen(b.ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.t.Errorf("the page's script: %v", &chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails})
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError && e.Entry.Source != log.EntrySourceNetwork {
				b.t.Errorf("the browser says: %s", e.Entry.Text)
			}
		}
	})
	rig.Check(b.t, err)
}

// run returns an action's result. If the action fails, so does the test, which then shows the page.
func (b tab) run[T any](what string, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, stepTimeout)
	defer cancel()

	result, err := chromedp.Run(ctx, action)
	// A live page may replace an element after it was found and before it is used. Then nothing
	// was done yet.
	for isServerError(err) && ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
		result, err = chromedp.Run(ctx, action)
	}
	if err != nil {
		late, cancel := context.WithTimeout(b.ctx, 5*time.Second)
		defer cancel()
		at, _ := chromedp.Run(late, chromedp.Location())
		page, _ := chromedp.Run(late, chromedp.Text(chromedp.CSS("body")))
		b.t.Fatalf("%s: %v\nat %s:\n%s", what, err, at, page)
	}
	return result
}

// isServerError is true for the protocol's general error, which Chromium returns for an element that is gone.
func isServerError(err error) bool {
	const serverError = -32000
	refusal, isRefusal := errors.AsType[*cdproto.Error](err)
	return isRefusal && refusal.Code == serverError
}

// do runs actions that have no result, in order.
func (b tab) do(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	b.run(what, chromedp.Steps(steps...))
}

// call sends a command of the DevTools protocol to the tab, and returns its result.
func (b tab) call[P, R any](what string, command cdp.Command[P, R], params P) R {
	b.t.Helper()
	return b.run(what, func(ctx context.Context, target *chromedp.Target) (R, error) {
		return cdp.Call(ctx, target, command, params)
	})
}

// click waits until the element is there, clicks it and, if it leads somewhere, is there.
func (b tab) click(selector string) {
	b.t.Helper()
	b.do("clicking "+selector, chromedp.Click(chromedp.CSS(selector), chromedp.NodeVisible))
}

// send clicks what sends a form, and waits for the page that comes.
func (b tab) send(selector string) {
	b.t.Helper()
	b.exec(`void(window.former = true)`)
	b.click(selector)
	b.until("the page after "+selector, `document.readyState === "complete" && !window.former`)
}

// fill puts a text in the place of what a field has, at once, as pasting does.
func (b tab) fill(selector, text string) {
	b.t.Helper()
	b.do("typing into "+selector, chromedp.Focus(chromedp.CSS(selector), chromedp.NodeVisible),
		chromedp.Evaluate[chromedp.Void](`document.activeElement.select()`))
	b.call("typing into "+selector, input.InsertText, input.InsertTextParams{Text: text})
}

// see waits until an element is there and has a text in it.
func (b tab) see(selector, text string) {
	b.t.Helper()
	b.until(text+" in "+selector, fmt.Sprintf(
		`[...document.querySelectorAll(%q)].some((e) => e.checkVisibility() && e.innerText.replace(/\s+/g, " ").includes(%q))`, selector, text))
}

// until waits until a script is true. Pages are left and loaded meanwhile.
func (b tab) until(what, script string) {
	b.t.Helper()
	b.do("waiting for "+what, chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		for ctx.Err() == nil {
			isTrue, err := chromedp.Evaluate[bool](script)(ctx, target)
			if err == nil && isTrue {
				return nil
			}
			time.Sleep(20 * time.Millisecond) // until the next look
		}
		return ctx.Err()
	}))
}

// text waits until an element is seen and reads it.
func (b tab) text(selector string) string {
	b.t.Helper()
	b.until(selector, fmt.Sprintf(`document.querySelector(%q)?.checkVisibility() ?? false`, selector))
	return b.eval[string](fmt.Sprintf(`document.querySelector(%q).innerText.trim()`, selector))
}

func (b tab) attribute(selector, name string) string {
	b.t.Helper()
	b.until(selector, fmt.Sprintf(`document.querySelector(%q)?.hasAttribute(%q) ?? false`, selector, name))
	return b.eval[string](fmt.Sprintf(`document.querySelector(%q).getAttribute(%q)`, selector, name))
}

// eval returns a script's value.
func (b tab) eval[T any](script string) T {
	b.t.Helper()
	return b.run("running a script", chromedp.Evaluate[T](script))
}

// await is eval for a script that gives a promise.
func (b tab) await[T any](script string) T {
	b.t.Helper()
	return b.run("running a script", chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

// exec runs a script for its effect.
func (b tab) exec(script string) {
	b.t.Helper()
	b.eval[chromedp.Void](script)
}

// allowScripts turns the pages' JavaScript on or off.
func (b tab) allowScripts(isAllowed bool) {
	b.t.Helper()
	b.call("turning scripts on or off", emulation.SetScriptExecutionDisabled,
		emulation.SetScriptExecutionDisabledParams{Value: !isAllowed})
}

// chooseColours sets the preferred colour scheme, light or dark, and other media features.
func (b tab) chooseColours(scheme string, others ...*emulation.MediaFeature) {
	b.t.Helper()
	features := append([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}, others...)
	b.call("choosing colours", emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
}

// pressSlash presses the key that begins a search. b.key would type the slash even if the page prevents that.
func (b tab) pressSlash() {
	b.t.Helper()
	b.call("pressing /", input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kb.KeyDown, Key: "/", Text: "/"})
}

// key presses keys wherever the focus is.
func (b tab) key(keys string) {
	b.t.Helper()
	b.do("pressing keys", chromedp.KeyEvent(keys))
}

// focus walks by Tab until the focus is on an element, which has to be seen to have it.
func (b tab) focus(selector string) {
	b.t.Helper()
	for range 30 {
		if b.eval[bool](fmt.Sprintf(`document.activeElement?.matches(%q) ?? false`, selector)) {
			if !b.eval[bool](`document.activeElement.matches(":focus-visible")`) {
				b.t.Errorf("%s has the focus and does not show it", selector)
			}
			return
		}
		b.key(kb.Tab)
	}
	b.t.Fatalf("%s can't be reached by Tab", selector)
}

// look is how a page is looked at.
type look struct {
	name          string
	width, height int64
	scheme        string
}

var (
	light  = look{"light", 1366, 900, "light"}
	dark   = look{"dark", 1366, 900, "dark"}
	narrow = look{"narrow", 390, 844, "light"}
)

func (b tab) setLook(l look) {
	b.t.Helper()
	b.do("sizing the window", chromedp.EmulateViewport(l.width, l.height))
	b.chooseColours(l.scheme)
}

// shoot keeps a screenshot of the whole page, named after the test.
func (b tab) shoot(name string, looks ...look) {
	b.t.Helper()
	dir := os.Getenv("STRONGROOM_SCREENSHOTS")
	if dir == "" {
		return
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		b.t.Fatal(err)
	}
	for _, l := range looks {
		b.setLook(l)
		png := b.run("looking at the page", chromedp.FullScreenshot(100))
		file := filepath.Join(dir, strings.ReplaceAll(b.t.Name(), "/", "-")+"-"+name+"-"+l.name+".png")
		if err := os.WriteFile(file, png, 0o644); err != nil {
			b.t.Fatal(err)
		}
		if len(png) < 4000 {
			b.t.Errorf("%s is empty", file)
		}
	}
}
