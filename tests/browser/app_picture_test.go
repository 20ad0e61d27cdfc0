//go:build e2e

package browser

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"strongroom.internal/api/wire"
	"strongroom.internal/tests/rig"
)

// TestAppShowsTheStoryOfTheREADME makes the README's picture, if STRONGROOM_SCREENSHOTS names a folder: copy its app.png to appliance/docs.
func TestAppShowsTheStoryOfTheREADME(t *testing.T) {
	r := power(t)
	p := r.startAppPortal(t, r.Rack, "")
	p.ldap = "company = \"ACME\"\n" + p.ldap // the usual name has markup in it
	p.reconfigure("")
	ann, link := p.invite("ann")
	computer, phone := p.newComputer(t), p.newPhone(t, androidAgent)
	phone.enrolByInvitation(link)
	push := "as if the phone had subscribed" // the headless browser can't
	_, err := p.At(0).ChangeCredential(ann.Context(), "ann", ann.Told(wire.NoticeCredentialAdded).Credential, wire.CredentialChange{Push: &push})
	rig.Check(t, err)

	computer.beginSignIn("ann")
	computer.see("h1", "Enter your code")
	screens := []image.Image{computer.capture(520)}
	phone.see("dialog dl", "Zürich, Switzerland")
	phone.until("the map", `document.querySelector(".map .land") !== null`)
	screens = append(screens, phone.capture(phoneWidth))
	code := phone.allow()
	screens = append(screens, phone.capture(phoneWidth))
	computer.enterCode(code)
	computer.see("h1", "My account")

	if dir := os.Getenv("STRONGROOM_SCREENSHOTS"); dir != "" {
		var encoded bytes.Buffer
		rig.Check(t, png.Encode(&encoded, placeSideBySide(screens)))
		rig.Check(t, os.MkdirAll(dir, 0o755))
		rig.Check(t, os.WriteFile(filepath.Join(dir, "app.png"), encoded.Bytes(), 0o644))
	}
}

// capture returns the window at a width and a phone's height, when its animations have ended.
func (b appBrowser) capture(width int64) image.Image {
	b.t.Helper()
	b.do("sizing the window", chromedp.EmulateViewport(width, phoneHeight))
	b.until("the end of the animations", `document.getAnimations().every((a) => a.playState !== "running" || a.effect.getTiming().iterations > 1)`)
	encoded := b.run("looking at the window", chromedp.CaptureScreenshot())
	screen, err := png.Decode(bytes.NewReader(encoded))
	rig.Check(b.t, err)
	return screen
}

func placeSideBySide(screens []image.Image) image.Image {
	const gap = 20
	width := gap
	for _, screen := range screens {
		width += screen.Bounds().Dx() + gap
	}
	picture := image.NewRGBA(image.Rect(0, 0, width, phoneHeight+2*gap))
	draw.Draw(picture, picture.Bounds(), image.NewUniform(color.RGBA{R: 0x2b, G: 0x30, B: 0x3b, A: 0xff}), image.Point{}, draw.Src)
	corner := image.Pt(gap, gap)
	for _, screen := range screens {
		draw.Draw(picture, screen.Bounds().Add(corner), screen, image.Point{}, draw.Src)
		corner.X += screen.Bounds().Dx() + gap
	}
	return picture
}
