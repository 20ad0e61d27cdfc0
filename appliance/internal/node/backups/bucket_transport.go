package backups

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"strongroom.internal/cluster/text"
)

// amazonTransport sends requests for AWS to the configured host. minio-go takes the host from its own table of regions
// instead, and sends the requests for a region that it doesn't know to us-east-1.
type amazonTransport struct {
	next          http.RoundTripper
	endpoint      url.URL
	keyID, secret string
}

// amazonDefaultRegion is the region of s3.amazonaws.com.
const amazonDefaultRegion = "us-east-1"

// signedRegion finds the region in the header Authorization of Signature Version 4.
var signedRegion = text.NewPattern(`/\d{8}/([a-z0-9-]+)/s3/aws4_request`)

// isOrdinaryAmazonEndpoint reports whether an endpoint is one of AWS that takes the bucket's name in the path. Those
// for FIPS, PrivateLink, Outposts and directory buckets are left to minio-go.
func isOrdinaryAmazonEndpoint(endpoint url.URL) bool {
	hasUsualName := strings.HasPrefix(endpoint.Host, "s3.") || strings.HasPrefix(endpoint.Host, "s3-")
	return hasUsualName && s3utils.IsAmazonEndpoint(endpoint) && !s3utils.IsAmazonFIPSEndpoint(endpoint)
}

func (t *amazonTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	match := signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))
	if match == nil {
		return t.next.RoundTrip(r)
	}
	region := match[1]

	moved := r.Clone(r.Context())
	moved.Host = t.chooseHost(region, r.URL.Host)
	moved.URL.Host = moved.Host
	return t.next.RoundTrip(signer.SignV4(*moved, t.keyID, t.secret, "", region))
}

// chooseHost returns the endpoint, unless that serves another region than the bucket's.
func (t *amazonTransport) chooseHost(region, libraryChoice string) string {
	switch {
	case region == cmp.Or(s3utils.GetRegionFromURL(t.endpoint), amazonDefaultRegion):
		return t.endpoint.Host
	case libraryChoice == "s3."+amazonDefaultRegion+".amazonaws.com":
		return "s3." + region + ".amazonaws.com"
	}
	return libraryChoice
}

// proxyTransport names the proxy in the errors that it causes. Otherwise, its refusal would read like the bucket's.
// An error has only the proxy's host and port, because its URL can have a password.
type proxyTransport struct{ next *http.Transport }

func newProxyTransport(next *http.Transport) proxyTransport {
	next.OnProxyConnectResponse = func(_ context.Context, proxy *url.URL, r *http.Request, a *http.Response) error {
		if a.StatusCode == http.StatusOK {
			return nil
		}
		return describeProxyRefusal(proxy, r.Host, a.StatusCode)
	}
	return proxyTransport{next}
}

func (t proxyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	proxy, err := t.findProxy(r)
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}

	answer, err := t.next.RoundTrip(r)
	if proxy == nil {
		return answer, err
	}
	if failure, is := errors.AsType[*net.OpError](err); is && failure.Op == "proxyconnect" {
		return nil, fmt.Errorf("the proxy %s can't be reached: %w", proxy.Host, failure.Err)
	}
	if err == nil && isProxyRefusal(answer) {
		answer.Body.Close()
		return nil, describeProxyRefusal(proxy, r.URL.Host, answer.StatusCode)
	}
	return answer, err
}

// findProxy returns nil for a request that needs none.
func (t proxyTransport) findProxy(r *http.Request) (*url.URL, error) {
	if t.next.Proxy == nil {
		return nil, nil
	}

	// A password with / ? or # ends the host early. A part of it would then be taken for the host, and be shown.
	proxy, err := t.next.Proxy(r)
	if err != nil || (proxy != nil && strings.Contains(proxy.Path+proxy.RawQuery+proxy.Fragment, "@")) {
		return nil, errors.New("HTTPS_PROXY or HTTP_PROXY is not a valid URL; percent-encode its password")
	}
	return proxy, nil
}

// isProxyRefusal reports whether an answer is an error that no S3 service has sent. A proxy sends one for an http
// endpoint, or if it inspects TLS. The answer's body stays readable.
func isProxyRefusal(answer *http.Response) bool {
	const peekSize = 512

	switch {
	case answer.StatusCode == http.StatusProxyAuthRequired:
		return true
	case answer.StatusCode < http.StatusBadRequest, answer.Header.Get("X-Amz-Request-Id") != "":
		return false
	case answer.Request.Method == http.MethodHead: // it has no body to tell by
		return false
	}

	start, _ := io.ReadAll(io.LimitReader(answer.Body, peekSize))
	answer.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), answer.Body), answer.Body}
	return !bytes.Contains(start, []byte("<Error"))
}

func describeProxyRefusal(proxy *url.URL, target string, status int) error {
	fix := "allow that host in the proxy, or add it to NO_PROXY"
	switch {
	case status == http.StatusProxyAuthRequired:
		fix = "check the user and the password in the proxy's URL"
	case status >= http.StatusInternalServerError:
		fix = "check that the proxy can reach that host"
	}
	return fmt.Errorf("the proxy %s, not the S3 service, has answered %d %s for %s; %s",
		proxy.Host, status, http.StatusText(status), target, fix)
}
