package portal

import (
	"context"
	"maps"
	"net/http"
	"net/url"
)

// retry is how a page about a passing error repeats the request that has failed.
type retry struct {
	Address string
	Fields  url.Values `json:",omitzero"` // of the form to send; nil: Address is a link
}

// retryPage shows the page on which the user can try again, with the error.
type retryPage func(said flash, status int)

type retryPageKey struct{}

// withRetryPage returns a request whose passing errors are answered by show. It is for forms with a password or a code,
// which no other page may keep.
func withRetryPage(r *http.Request, show retryPage) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), retryPageKey{}, show))
}

// explainFailedCall logs why a call has failed, and returns the page that says so. If the error may pass, that page
// offers to try again. If answered, the request's retryPage has been shown instead.
func (p *site) explainFailedCall(r *http.Request, doing string, err error) (_ view, answered bool) {
	said, status := p.logAndExplainError(doing, err)
	v := messagePage{Title: "error.title", Body: said.Sentences}.view(status)
	if status != http.StatusServiceUnavailable {
		return v, false
	}

	if show, ok := r.Context().Value(retryPageKey{}).(retryPage); ok {
		show(said, status)
		return view{}, true
	}
	v.Retry = newRetry(r)
	return v, false
}

// newRetry returns how to repeat a request, or nil for another site's form. A form with a password is opened anew.
func newRetry(r *http.Request) *retry {
	switch {
	case r.Method != http.MethodPost, r.PostForm.Has("password"):
		return &retry{Address: r.URL.RequestURI()}
	case !r.PostForm.Has("csrf"):
		return nil
	}

	fields := maps.Clone(r.PostForm) // with its key, so that the cluster acts once
	fields.Del("csrf")
	return &retry{Address: r.URL.Path, Fields: fields}
}
