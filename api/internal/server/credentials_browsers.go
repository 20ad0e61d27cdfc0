package server

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// trustBrowser trusts the browser in which a sign-in was just finished, and returns its first token. That works once
// for each sign-in. An unknown name is answered as if its sign-in weren't finished.
func (a *API) trustBrowser(ctx context.Context, c *call, signIn string, r *wire.NewCredential) (*wire.Answer, error) {
	if signIn == "" {
		return nil, node.ErrStepUp
	}

	digest, err := a.browserDigest(ctx, c, r.Browser.Reveal())
	if err != nil {
		return nil, err
	}

	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}

	verifier, err := a.nameTrustingVerifier(c)
	if err != nil {
		return nil, err
	}

	c.extendIdempotencyKey("browser")
	answer, err := a.commitNewCredential(ctx, c, account.Command{TrustBrowser: &account.TrustBrowser{
		Browser: account.Browser{ID: id, Digest: digest, Name: r.Name, Verifier: verifier}, SignIn: signIn, MACs: 1,
	}})
	if err != nil {
		return nil, err
	}
	answer.Issued, err = a.issueBrowserToken(ctx, c, answer.Issued.Credential)
	return answer, err
}

// verifyBrowser asks whether a browser is trusted, and gives it its next token. A token that was replaced more than a
// minute ago ends the trust, because two browsers have had it.
func (a *API) verifyBrowser(ctx context.Context, c *call, r *wire.Verification) (*wire.Answer, error) {
	browser, token := r.Browser, r.BrowserToken
	if browser.IsZero() {
		return nil, invalidField("browser", "is required with browser_token")
	}
	if err := a.node.Usable(); err != nil {
		return nil, err
	}

	browserMessage := account.BrowserMessage(c.Tenant, c.Account, browser.Reveal())
	digest, mac, err := a.newAttempt(c).PepperWithTypedMAC(ctx, browserMessage, token.Reveal())
	if err != nil {
		return nil, err
	}

	check, err := a.checkBrowserToken(ctx, c, digest, token)
	if err != nil {
		return nil, err
	}
	if !check.Genuine { // only an account could remember the request, and then a repeated one would tell that there is one
		c.IdempotencyKey = ""
	}

	result, err := a.commitCommand(ctx, c, account.Command{CheckBrowser: check, CodeMAC: mac})
	switch result.Outcome {
	case account.Expired, account.Reused, account.RefusedByPolicy:
		result.Outcome = account.Wrong
	}

	answer, err := a.attemptAnswer(c, result, err)
	if err != nil || answer.Outcome != wire.Accepted {
		return answer, err
	}
	if result.Replayed {
		if err := a.node.Sync(ctx); err != nil {
			return nil, err
		}
	}

	answer.Issued, err = a.issueBrowserToken(ctx, c, result.Credential)
	if errors.Is(err, node.ErrNotFound) { // its trust has ended since
		return &wire.Answer{Outcome: wire.Wrong, Entry: answer.Entry, Replayed: answer.Replayed}, nil
	}
	return answer, err
}

// browserDigest returns the MAC of the front-end's id for a browser. The id itself is never stored.
func (a *API) browserDigest(ctx context.Context, c *call, browser string) ([]byte, error) {
	return a.node.Pepper(ctx, account.BrowserMessage(c.Tenant, c.Account, browser))
}

// issueBrowserToken returns a trusted browser's current token, or ErrNotFound if the browser isn't trusted. Call it
// only after the log entry about the token is committed. If it fails, the client can repeat the request with the same
// Idempotency-Key.
func (a *API) issueBrowserToken(ctx context.Context, c *call, id string) (*wire.Issued, error) {
	state, policy, err := a.readAccountAndPolicy(ctx, c)
	if err != nil {
		return nil, err
	}

	b := state.Browser(id)
	if b == nil {
		return nil, node.ErrNotFound
	}

	until := b.TrustedUntil(policy.BrowserPolicy, max(state.Time, a.node.Time()))
	if until == 0 {
		return nil, node.ErrNotFound
	}

	token, err := a.signBrowserToken(ctx, c, b)
	if err != nil {
		return nil, err
	}
	return &wire.Issued{Credential: id, BrowserToken: moveToWireSecret(token), ExpiresAt: node.Moment(until)}, nil
}

func wireBrowser(p account.Policy, b *account.Browser, now account.Time) wire.Credential {
	return wire.Credential{
		ID: b.ID, Kind: wire.KindBrowser, Name: b.Name, State: wire.StateActive, AddedAt: node.Moment(b.Added),
		UsedAt: node.Moment(b.LastUsed), ExpiresAt: node.Moment(b.TrustedUntil(p.BrowserPolicy, now)),
	}
}

// browserToken is what a trusted browser keeps: URL-safe base64, without padding, of
//
//	version 1, one byte
//	id of the browser's trust, ten bytes
//	number, four bytes, high byte first
//	the device-trust key's signature over account.BrowserTokenMessage: ECDSA P-256 with SHA-256, ASN.1 DER
//
// The account and the browser are only in the signed message, not in the token.
type browserToken struct {
	id        string
	n         uint32
	signature []byte
}

const (
	browserTokenVersion = 1
	browserTokenHead    = 1 + 10 + 4
	maxBrowserSignature = 72
)

var browserTokenEncoding = base64.RawURLEncoding.Strict()

// parseBrowserToken decodes a trusted browser's token, without verifying its signature. ok is false unless the text is
// exactly as encode writes it.
func parseBrowserToken(text []byte) (t browserToken, ok bool) {
	if len(text) > browserTokenEncoding.EncodedLen(browserTokenHead+maxBrowserSignature) {
		return t, false
	}

	b := make([]byte, browserTokenEncoding.DecodedLen(len(text)))
	n, err := browserTokenEncoding.Decode(b, text)
	if err != nil || n <= browserTokenHead || n != len(b) || b[0] != browserTokenVersion {
		return t, false
	}

	for _, c := range text {
		if c == '\r' || c == '\n' { // which the decoder skips
			return t, false
		}
	}
	id := node.IDEncoding.EncodeToString(b[1:11])
	return browserToken{id, binary.BigEndian.Uint32(b[11:]), b[browserTokenHead:]}, true
}

// encode returns the token as it is given out. The id must be one that node.NewID drew.
func (t browserToken) encode() (*hsm.Secret, error) {
	id, err := node.IDEncoding.DecodeString(t.id)
	if err != nil {
		return nil, err
	}
	b := append(make([]byte, 0, browserTokenHead+len(t.signature)), browserTokenVersion)
	b = binary.BigEndian.AppendUint32(append(b, id...), t.n)
	return hsm.NewSecret(browserTokenEncoding.AppendEncode(nil, append(b, t.signature...))), nil
}

func (a *API) signBrowserToken(ctx context.Context, c *call, b *account.Browser) (*hsm.Secret, error) {
	signer, err := a.node.DeviceTrustSigner(ctx)
	if err == nil {
		message := sha256.Sum256(account.BrowserTokenMessage(c.Tenant, c.Account, b.Digest, b.ID, b.N))
		t := browserToken{id: b.ID, n: b.N}
		if t.signature, err = signer.Sign(a.node.Rand, message[:], crypto.SHA256); err == nil {
			return t.encode()
		}
	}
	return nil, fmt.Errorf("signing a browser's token: %w: %w", node.ErrUnknown, err)
}

// checkBrowserToken verifies the signature of a token from the browser with this digest, and returns the command with
// the result. Package account decides whether to accept it.
func (a *API) checkBrowserToken(
	ctx context.Context, c *call, digest []byte, token wire.Secret,
) (*account.CheckBrowser, error) {
	signer, err := a.node.DeviceTrustSigner(ctx)
	if err != nil {
		return nil, node.ModuleError("checking a browser's token", err)
	}
	key, ok := signer.Public().(*ecdsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("internal error: the key that signs browsers' tokens is a %T, not an ECDSA key",
			signer.Public())
	}
	t, _ := parseBrowserToken([]byte(token.Reveal()))
	isRefused, err := a.isBrowserRefusedToCaller(c, t.id)
	if err != nil {
		return nil, err
	}
	message := sha256.Sum256(account.BrowserTokenMessage(c.Tenant, c.Account, digest, t.id, t.n))
	return &account.CheckBrowser{
		ID: t.id, N: t.n, Digest: digest, Genuine: !isRefused && ecdsa.VerifyASN1(key, message[:], t.signature), MACs: 1, Session: c.session,
	}, nil
}
