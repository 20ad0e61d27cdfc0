package client

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"strongroom.internal/api/wire"
)

// rootFile is an authority.pem as it was read last.
type rootFile struct {
	folder Folder // empty: the roots aren't from a folder
	text   []byte
	header []string // the value of wire.RootsHeader

	readAt  time.Time
	written uint64 // rootFilesWritten at that time
}

var (
	// rootFilesByPool has the rootFile of each pool that a Folder has made. A Client gets only a tls.Config, whose RootCAs can't change.
	// This way it finds the file behind them, and programs follow a rotation without a restart, and without a change to their code.
	rootFilesByPool sync.Map // by weak.Pointer[x509.CertPool]
	// rootFilesWritten counts the changes that this process has made. Clients see those at once, and others within rootReloadInterval.
	rootFilesWritten atomic.Uint64
)

const rootReloadInterval = time.Second

func (f Folder) rememberRootPool(pool *x509.CertPool, text []byte) {
	key := weak.Make(pool)
	rootFilesByPool.Store(key, rootFile{folder: f, text: text, header: formatRootsHeader(text)})
	runtime.AddCleanup(pool, rootFilesByPool.Delete, any(key))
}

func findRootFile(pool *x509.CertPool) rootFile {
	found, _ := rootFilesByPool.Load(weak.Make(pool))
	file, _ := found.(rootFile)
	return file
}

func formatRootsHeader(authority []byte) []string {
	var names []string
	for _, c := range parseCertificates(authority) {
		sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
		names = append(names, hex.EncodeToString(sum[:8]))
	}
	return []string{strings.Join(names[max(0, len(names)-16):], " ")}
}

// reload returns the new roots if the file has changed. A file that is missing or empty changes nothing: somebody may be copying it.
func (r *rootFile) reload() *x509.CertPool {
	written := rootFilesWritten.Load()
	if r.folder == "" || r.written == written && time.Since(r.readAt) < rootReloadInterval {
		return nil
	}
	r.readAt, r.written = time.Now(), written
	text, err := r.folder.Authority()
	if err != nil || bytes.Equal(text, r.text) {
		return nil
	}
	pool := parseRootPool(text)
	if pool != nil {
		r.text, r.header = text, formatRootsHeader(text)
	}
	return pool
}

// sendWithPresentRoots sends a request over a connection that the present roots have verified, and names these to the node.
func (c *Client) sendWithPresentRoots(address string, r *http.Request) (*http.Response, error) {
	if c.config.Agent != nil {
		c.config.Agent.adaptRequest(r)
	}

	c.tlsMu.Lock()
	if pool := c.roots.reload(); pool != nil {
		c.tls.RootCAs = pool
		c.reconnect()
	}
	if c.roots.header != nil {
		r.Header[wire.RootsHeader] = c.roots.header
	}
	web := c.openRoute(address)
	c.tlsMu.Unlock()
	return web.Do(r)
}
