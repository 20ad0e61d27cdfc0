package client

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/durable"
)

// Renewal returns the request that replaces the old key by the next one. Both keys sign it.
func Renewal(old, next *ecdsa.PrivateKey) (*wire.ClientRenewal, error) { return signRenewal(old, next) }

func signRenewal(old, next crypto.Signer) (*wire.ClientRenewal, error) {
	before, err := x509.MarshalPKIXPublicKey(old.Public())
	if err != nil {
		return nil, fmt.Errorf("encoding the old key: %w", err)
	}
	after, err := x509.MarshalPKIXPublicKey(next.Public())
	if err != nil {
		return nil, fmt.Errorf("encoding the new key: %w", err)
	}
	text := fmt.Sprintf("strongroom renewal v1\nold: SHA-256 %x\nnew: SHA-256 %x\n", sha256.Sum256(before), sha256.Sum256(after))
	r := &wire.ClientRenewal{PublicKey: after}
	if r.Signature, err = signText(old, text); err == nil {
		r.Proof, err = signText(next, text)
	}
	return r, err
}

// Renew puts a new key in the place of the old one, which works for ten more minutes. If it is interrupted, call it again. It also
// works for 30 days after the key has expired, and if the cluster was restored from a backup with one of the last 40 keys.
func (f Folder) Renew(ctx context.Context, c *Client) (*wire.Client, error) {
	unlock, err := f.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return f.renewLocked(ctx, c)
}

// maxKeptRenewals is how many renewals a folder keeps. A key of seven days that is older than 40 daily ones can't renew itself.
const maxKeptRenewals = 40

func (f Folder) renewLocked(ctx context.Context, c *Client) (*wire.Client, error) {
	if f.IsShared() {
		return nil, fmt.Errorf("replicas share the key in %s, so only `strongroom client renew --shared` renews it. "+
			"If the key is no longer shared, remove %s", f, SharedFile)
	}
	renewed, wasTaken, err := f.moveToNextKey(ctx, c)
	if err == nil && wasTaken { // it may have expired since
		return f.renewLocked(ctx, c)
	}
	return renewed, err
}

// moveToNextKey renews to the next key, which it makes if there is none. wasTaken says that the cluster had that key already.
func (f Folder) moveToNextKey(ctx context.Context, c *Client) (renewed *wire.Client, wasTaken bool, err error) {
	old, public, err := f.loadKey(KeyFile, false)
	if err != nil {
		return nil, false, err
	}
	_, none := os.Stat(f.filePath(NextKeyFile))
	next, _, err := f.loadKey(NextKeyFile, true)
	if err != nil {
		return nil, false, err
	}
	renewal, err := signRenewal(old, next)
	if err != nil {
		return nil, false, err
	}
	earlier, err := f.saveRenewal(wire.EarlierRenewal{OldKey: public, Signature: renewal.Signature, Proof: renewal.Proof})
	if err != nil {
		return nil, false, err
	}
	renewed, err = f.sendRenewalWithKey(ctx, c, old, renewal)
	// Only a restored cluster needs the earlier renewals. Otherwise, a damaged one would fail each routine renewal.
	if isKeyRefused(err) && len(earlier) > 0 {
		renewal.Earlier = earlier
		renewed, err = f.sendRenewalWithKey(ctx, c, old, renewal)
	}
	if isKeyRefused(err) && none == nil { // the cluster may have taken the next key in an interrupted run
		if taken, refusal := f.describeKey(ctx, c, next); refusal == nil {
			renewed, wasTaken, err = taken, true, nil
		}
	}
	if err != nil {
		return nil, false, err
	}
	if err := durable.Rename(f.filePath(NextKeyFile), f.filePath(KeyFile)); err != nil {
		return nil, false, fmt.Errorf("saving the new key: %w", err)
	}
	return renewed, wasTaken, f.saveCertificates(ctx, c, renewed)
}

// saveCertificates writes the certificate of the present key, and moves the authority's from a node's answer into the folder.
func (f Folder) saveCertificates(ctx context.Context, c *Client, answer *wire.Client) error {
	authority, err := f.Authority()
	if err != nil {
		return err
	}
	authority = applySignedRoots(appendRenewedAuthority(authority, []byte(answer.Authority)), answer.Roots)
	wasRotated := len(answer.Roots) > 0
	answer.Authority, answer.Roots = "", nil // `client renew` would print them
	if err := f.Finish(answer.Identity, authority); err != nil || !wasRotated {
		return err
	}
	rootFilesWritten.Add(1)
	_, _ = f.Describe(ctx, c) // names the roots to the cluster, which a restore may have made forget them; if it fails, the next request does
	return nil
}

// describeKey asks for the state of a key, and changes nothing. A node takes an unsigned renewal to the presented key for the
// repetition of one that was done.
func (f Folder) describeKey(ctx context.Context, c *Client, key crypto.Signer) (*wire.Client, error) {
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	noSignature := make([]byte, 64)
	return f.sendRenewalWithKey(ctx, c, key, &wire.ClientRenewal{PublicKey: public, Signature: noSignature, Proof: noSignature})
}

// saveRenewal stores a renewal before it is sent, and returns those before it. A damaged file is begun anew: only a restore needs it.
func (f Folder) saveRenewal(r wire.EarlierRenewal) (earlier []wire.EarlierRenewal, err error) {
	if raw, err := os.ReadFile(f.filePath(RenewalsFile)); err != nil || wire.Unmarshal(raw, &earlier) != nil {
		earlier = nil
	}
	earlier = slices.DeleteFunc(earlier, func(e wire.EarlierRenewal) bool { return bytes.Equal(e.OldKey, r.OldKey) })
	earlier = earlier[max(0, len(earlier)-maxKeptRenewals):]
	raw, err := wire.Marshal(append(slices.Clip(earlier), r))
	if err == nil {
		err = durable.WriteFile(f.filePath(RenewalsFile), raw, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("saving the renewal: %w", err)
	}
	return earlier, nil
}

// sendRenewalWithKey uses a connection of its own, because those of c may still present an earlier key.
func (f Folder) sendRenewalWithKey(ctx context.Context, c *Client, key crypto.Signer, r *wire.ClientRenewal) (*wire.Client, error) {
	own, err := newClientCertificate(key, f.clientName())
	if err != nil {
		return nil, err
	}
	config := c.config
	config.TLS = config.TLS.Clone()
	config.TLS.Certificates, config.TLS.GetClientCertificate, config.TLS.ClientSessionCache = []tls.Certificate{*own}, nil, nil
	other, err := New(config)
	if err != nil {
		return nil, err
	}
	defer other.Close()
	c.nodes.mu.Lock()
	other.nodes.current = c.nodes.current // which answers
	c.nodes.mu.Unlock()
	return other.RenewClient(ctx, *r)
}

// clientName returns the name in the client's certificate. If its key is refused, operators have only this name to find it.
func (f Folder) clientName() string {
	own, err := f.loadPair()
	switch {
	case err != nil || own.Leaf == nil:
		return "client"
	case len(own.Leaf.URIs) > 0:
		return own.Leaf.URIs[0].String()
	}
	return own.Leaf.Subject.CommonName
}

// isKeyRefused reports whether a node doesn't accept the client's key.
func isKeyRefused(err error) bool {
	p, is := errors.AsType[*Problem](err)
	return is && p.Named("unknown-client")
}

// KeepRenewed renews the key every day until ctx ends, and more often if it lasts for less than seven days. It calls failed after each failure,
// and tries again after some minutes. It includes RenewWhenRefused.
func (f Folder) KeepRenewed(ctx context.Context, c *Client, failed func(error)) {
	const daily, again = 24 * time.Hour, 10 * time.Minute
	f.RenewWhenRefused(c, func(error) {}) // the call that was refused reports it
	defer c.replaceKey.Store(nil)
	wait := time.Duration(0)
	if info, err := os.Stat(f.filePath(KeyFile)); err == nil {
		wait = min(daily, daily-time.Since(info.ModTime()))
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		renewed, err := f.Renew(ctx, c)
		switch wait = daily; {
		case err != nil:
			failed(err)
			wait = again
		case renewed.KeyLifetimeSeconds > 0:
			wait = min(daily, max(again, time.Duration(renewed.KeyLifetimeSeconds)*time.Second/7))
		}
	}
}

// RenewWhenRefused makes c renew the key when a node refuses it, and repeat the call. So the first call works after a long time off,
// and after a restore. c must have the configuration of f.TLS. tried gets the result of each such renewal.
func (f Folder) RenewWhenRefused(c *Client, tried func(error)) {
	public, _ := f.PublicKey() // a renewal reports the error
	r := &renewer{folder: f, onResult: tried, lastPublicKey: public}
	c.replaceKey.Store(new(keyReplacer(r.renewUnlessNewer)))
}

// keyReplacer is called after a node has refused the key of a request that left at the time sent. It returns nil if the request is worth
// repeating.
type keyReplacer func(ctx context.Context, c *Client, sent time.Time) error

// renewer renews a refused key once for all calls that were refused with it.
type renewer struct {
	folder   Folder
	onResult func(error)

	mu            sync.Mutex
	lastPublicKey []byte    // the public key that was in the folder at the last look
	finishedAt    time.Time // when the last renewal ended
	err           error     // its result
}

// renewalRetryDelay is how long a failed renewal isn't tried again. Otherwise each call of a suspended client would make four requests.
const renewalRetryDelay = 2 * time.Second

// renewUnlessNewer renews the key after the refusal of a request that left at the time sent. It returns nil if the folder then
// has a newer key than that request may have presented.
func (r *renewer) renewUnlessNewer(ctx context.Context, c *Client, sent time.Time) error {
	unlock, err := r.folder.lock(ctx) // before mu, because it gives up when ctx ends
	if err != nil {
		return err
	}
	defer unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	public, err := r.folder.PublicKey()
	switch {
	case err != nil:
		return err
	case !bytes.Equal(public, r.lastPublicKey): // a timer or another process has renewed it
		r.err = nil
	case r.finishedAt.After(sent) || r.err != nil && time.Since(r.finishedAt) < renewalRetryDelay:
		return r.err
	default:
		_, r.err = r.folder.renewLocked(ctx, c)
		r.onResult(r.err)
		public, _ = r.folder.PublicKey()
	}
	r.lastPublicKey, r.finishedAt = public, time.Now()
	return r.err
}

// keyRefusalRetry counts how often one call was repeated after its key was refused.
type keyRefusalRetry struct {
	client *Client
	sent   time.Time
	tries  int
}

func (c *Client) newKeyRefusalRetry() keyRefusalRetry {
	return keyRefusalRetry{client: c, sent: time.Now()}
}

// renewIfRefused renews the key if err is its refusal, and reports whether to repeat the call. If not, it returns the call's
// error.
func (h *keyRefusalRetry) renewIfRefused(ctx context.Context, err error) (again bool, _ error) {
	replaceKey := h.client.replaceKey.Load()
	if err == nil || replaceKey == nil || h.tries == 2 || !isKeyRefused(err) { // the first try may only find a newer key, which has expired too
		return false, err
	}
	h.tries++
	switch failure := (*replaceKey)(ctx, h.client, h.sent); {
	case isKeyRefused(failure), errors.Is(failure, errKeyNotChosen):
		return false, failure
	case failure != nil: // not wrapped: its outcome isn't that of the call
		return false, fmt.Errorf("%w; renewing the key: %s", err, failure.Error())
	}

	// Closing the idle connections isn't enough: one that another call is using would present the old key again.
	h.client.tlsMu.Lock()
	h.client.reconnect()
	h.client.tlsMu.Unlock()
	h.sent = time.Now()
	return true, nil
}
