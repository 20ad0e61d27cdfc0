package privacyidea

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/api/wire"
)

// request is what a plugin asks about a person.
type request struct {
	name        string // as it was typed
	account     string
	pass        wire.Secret
	transaction string // its id; empty before the challenge
	address     string // of the person; the client leaves out what is no IP address
}

// Limits in bytes.
const (
	maxBody        = 16 << 10
	maxTransaction = 64
)

// readRequest reads a form, URL-encoded or multipart. The query doesn't count, and other fields are ignored. Errors quote nothing
// of the request, because plugins show them on their pages.
func readRequest(r *http.Request, from Client) (request, error) {
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(maxBody) // so no part goes to a file
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return request{}, fmt.Errorf("the request must be a form of at most %d bytes, URL-encoded or multipart", maxBody)
	}
	form := map[string]string{}
	for _, key := range []string{"user", "realm", "pass", "transaction_id", "state", "client", "clientip"} {
		if len(r.PostForm[key]) > 1 {
			return request{}, fmt.Errorf("the request has the field %s twice", key)
		}
		if form[key] = r.PostForm.Get(key); from.DoubleEncoded {
			if form[key], err = url.QueryUnescape(form[key]); err != nil {
				return request{}, fmt.Errorf("the field %s isn't encoded twice, but the connector has double_encoded for this plugin", key)
			}
		}
	}
	q := request{
		name: form["user"], account: from.AccountOf(form["user"]), pass: wire.NewSecret(form["pass"]),
		transaction: cmp.Or(form["transaction_id"], form["state"]), address: cmp.Or(form["client"], form["clientip"]),
	}
	isText := utf8.ValidString(q.name)
	switch realm := form["realm"]; {
	case !isText || q.account == "" || len(q.account) > wire.MaxAccountName:
		return request{}, fmt.Errorf("the request's form must have the field user, with 1 to %d bytes in UTF-8",
			wire.MaxAccountName)
	case len(q.transaction) > maxTransaction || strings.ContainsFunc(q.transaction, func(c rune) bool { return (c < '0' || c > '9') && (c < 'a' || c > 'z') }):
		return request{}, fmt.Errorf("transaction_id must have at most %d lower-case letters and digits, "+
			"so start the sign-in again", maxTransaction)
	case realm != "" && !slices.ContainsFunc(from.StripDomains, func(d string) bool { return strings.EqualFold(d, realm) }):
		// Ann of another realm is another person.
		return request{}, errors.New("the request's realm is unknown: an administrator has to empty the plugin's " +
			"realm, or add it to the connector's strip_domains")
	}
	return q, nil
}
