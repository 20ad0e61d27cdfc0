package platform

import (
	"errors"
	"fmt"
	"html"
	"os"
	"os/exec"
	"runtime"
)

// Browser opens one secret link in the user's browser. Other users of the machine can read the arguments of a process.
// So the browser gets the name of a private file, which redirects to the link.
type Browser struct {
	redirectFile string // empty: no link was opened
}

const redirectPage = `<!doctype html>
<title>Strongroom</title>
<meta http-equiv="refresh" content="0; url=%[1]s">
<a href="%[1]s">Continue</a>
`

// OpenLink starts the browser, and doesn't wait for it. Call ForgetLink later, even after an error.
func (b *Browser) OpenLink(link string) error {
	home, err := os.UserHomeDir() // a browser in a snap can read neither /tmp nor hidden folders
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(home, "strongroom-link-*.html")
	if err != nil {
		return err
	}
	b.redirectFile = file.Name()
	_, err = fmt.Fprintf(file, redirectPage, html.EscapeString(link))
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}

	opener := newOpenCommand(b.redirectFile)
	if err := opener.Start(); err != nil {
		return err
	}
	go func() { _ = opener.Wait() }() // it may run for as long as the browser
	return nil
}

// ForgetLink deletes the file with the link, if there is one.
func (b *Browser) ForgetLink() {
	if b.redirectFile != "" {
		_ = os.Remove(b.redirectFile)
	}
}

// newOpenCommand returns the command that opens a file with its default application.
func newOpenCommand(path string) *exec.Cmd {
	switch runtime.GOOS {
	case "windows":
		return exec.Command("rundll32", "url.dll,FileProtocolHandler", path)
	case "darwin":
		return exec.Command("open", path)
	}
	return exec.Command("xdg-open", path)
}
