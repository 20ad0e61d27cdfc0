package portal

import (
	"crypto/rand"
	"net/http"
)

// A page that shows a secret once survives a reload, and ends when its user leaves it. The portal sees that when they
// open "My account". Any other way of leaving is seen only by the page's script, when the page is opened again.

// secretPageCookie has the id of the one kept page that may still show its secret.
const secretPageCookie = "secret-page"

// leftParameter is added to the page's path by its script, if the user has come back to it.
const leftParameter = "left"

// renderSecretPage is renderPage for a page that shows a secret once.
func (p *keptPages) renderSecretPage(w http.ResponseWriter, r *http.Request, v view) {
	v.SecretID = rand.Text()
	p.setCookie(w, secretPageCookie, v.SecretID, 0)
	p.renderPage(w, r, v)
}

// wasLeft reports whether a page has a secret, and its user has left it.
func (p *keptPages) wasLeft(r *http.Request, v view) bool {
	return v.SecretID != "" && v.SecretID != p.readCookie(r, secretPageCookie)
}

// leaveSecretPages ends the pages with an app password, a link or backup codes.
func (p *keptPages) leaveSecretPages(w http.ResponseWriter, r *http.Request) {
	p.deleteCookie(w, r, secretPageCookie)
	p.deleteCookie(w, r, issuedCodesCookie)
}
