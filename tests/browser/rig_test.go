//go:build e2e

// Package browser uses the portal, its app, the console and the manual as people do, in headless Chromium.
// The portal and the console have three real nodes.
//
// If STRONGROOM_SCREENSHOTS names a directory, the tests keep screenshots there.
package browser

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"strongroom.internal/tests/need"
	"strongroom.internal/tests/rig"
)

// lab is the rack and the browser that all tests share.
type lab struct {
	*rig.Rack
	browser context.Context
	end     []func() error // last first
}

var shared struct {
	sync.Once
	lab
	err error
}

func TestMain(m *testing.M) { os.Exit(rig.Main(m, shared.close)) }

func power(t *testing.T) *lab {
	t.Helper()
	chromium := need.Chromium(t)
	rack := rig.Power(t)
	shared.Do(func() {
		shared.Rack = rack
		shared.err = shared.startBrowser(chromium)
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return &shared.lab
}

func (r *lab) startBrowser(program string) error {
	dir, err := os.MkdirTemp("", "strongroom-browser-")
	if err != nil {
		return err
	}
	r.end = append(r.end, func() error { return os.RemoveAll(dir) })
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(program), chromedp.UserDataDir(filepath.Join(dir, "profile")), chromedp.Headless,
		chromedp.DisableGPU, chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck,
		chromedp.Flag("force-color-profile", "srgb"), chromedp.Flag("lang", "en-GB"),
		chromedp.Env("HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir),
	}
	for _, flag := range []string{
		"disable-background-networking", "disable-component-update", "disable-dev-shm-usage", "disable-quic", "disable-sync",
		"hide-scrollbars", "process-per-site",
	} {
		options = append(options, chromedp.Flag(flag, true))
	}
	if os.Geteuid() == 0 { // otherwise Chromium doesn't start
		options = append(options, chromedp.NoSandbox)
	}
	allocator, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	browser, closeBrowser := chromedp.NewContext(allocator)
	r.end = append(r.end, func() error {
		err := chromedp.Cancel(browser) // ends Chromium in order and waits for it
		closeBrowser()
		cancel()
		return err
	})
	r.browser = browser
	return chromedp.Do(browser)
}

func (r *lab) close() (err error) {
	for i := len(r.end) - 1; i >= 0; i-- {
		err = errors.Join(err, r.end[i]())
	}
	return err
}
