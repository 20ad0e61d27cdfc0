package server

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
)

// browserToken is what a trusted browser keeps: URL-safe base64, without padding, of
//
//	version, one byte
//	id of the browser's trust, ten bytes
//	number, four bytes, high byte first
//	the proof
//
// The account and the browser are only in the message of the proof, not in the token.
type browserToken struct {
	version byte
	id      string
	n       uint32
	proof   []byte
}

// The versions of a browserToken.
const (
	// signedToken has the device-trust key's signature over account.BrowserTokenMessage: ECDSA P-256 with SHA-256, ASN.1
	// DER. It is issued below account.LevelBrowserMACs, and accepted at every level.
	signedToken = 1
	// macToken has the pepper's HMAC-SHA-256 of account.BrowserMACMessage.
	macToken = 2
)

const (
	browserTokenHead = 1 + 10 + 4
	maxBrowserProof  = 72
)

var browserTokenEncoding = base64.RawURLEncoding.Strict()

// parseBrowserToken decodes a trusted browser's token, without verifying its proof. ok is false unless the text is
// exactly as encode writes it.
func parseBrowserToken(text []byte) (t browserToken, ok bool) {
	isTooLong := len(text) > browserTokenEncoding.EncodedLen(browserTokenHead+maxBrowserProof)
	if isTooLong || bytes.ContainsAny(text, "\r\n") { // the decoder would skip those
		return t, false
	}

	b, err := browserTokenEncoding.AppendDecode(nil, text)
	if err != nil {
		return t, false
	}
	if len(b) <= browserTokenHead || (b[0] != signedToken && b[0] != macToken) {
		return t, false
	}

	id := node.IDEncoding.EncodeToString(b[1:11])
	return browserToken{version: b[0], id: id, n: binary.BigEndian.Uint32(b[11:]), proof: b[browserTokenHead:]}, true
}

// encode returns the token as it is given out. The id must be one that node.NewID drew.
func (t browserToken) encode() (*hsm.Secret, error) {
	id, err := node.IDEncoding.DecodeString(t.id)
	if err != nil {
		return nil, err
	}

	b := append(make([]byte, 0, browserTokenHead+len(t.proof)), t.version)
	b = binary.BigEndian.AppendUint32(append(b, id...), t.n)
	b = append(b, t.proof...)
	defer clear(b)
	return hsm.NewSecret(browserTokenEncoding.AppendEncode(nil, b)), nil
}

// browserTokens checks and issues the tokens of the browser that one request is about.
type browserTokens struct {
	api        *API
	call       *call
	browser    wire.Secret // the front-end's id of it
	issuesMACs bool

	// next follows the token that was checked, whether that was right or not. It must stay in this process until the
	// cluster has accepted the browser.
	next browserToken
}

func (a *API) newBrowserTokens(c *call, browser wire.Secret) (*browserTokens, error) {
	policy, err := a.node.PolicyWithLevel(c.Tenant)
	return &browserTokens{api: a, call: c, browser: browser, issuesMACs: policy.Level >= account.LevelBrowserMACs}, err
}

func (t *browserTokens) wipe() { clear(t.next.proof) }

func (t *browserTokens) composeMACMessage(id string, n uint32) []byte {
	return account.BrowserMACMessage(t.call.Tenant, t.call.Account, t.browser.Reveal(), id, n)
}

// check verifies a token's proof, and returns the command with the result, and the token's attempt.TypedMAC. Package
// account decides whether to accept it. All MACs take one call of the module, so a TPM loads the pepper once.
func (t *browserTokens) check(ctx context.Context, token wire.Secret) (_ *account.CheckBrowser, typedMAC []byte, err error) {
	c := t.call
	shown, _ := parseBrowserToken([]byte(token.Reveal())) // other texts have no proof, and so are not genuine

	messages := [][]byte{account.BrowserMessage(c.Tenant, c.Account, t.browser.Reveal())}
	if shown.version == macToken {
		messages = append(messages, t.composeMACMessage(shown.id, shown.n))
	}
	if t.issuesMACs {
		messages = append(messages, t.composeMACMessage(shown.id, shown.n+1))
	}
	macs, typedMAC, err := t.api.newAttempt(c).PeppersWithTypedMAC(ctx, token.Reveal(), messages...)
	if err != nil {
		return nil, nil, err
	}

	if t.issuesMACs {
		t.next = browserToken{version: macToken, id: shown.id, n: shown.n + 1, proof: macs[len(macs)-1]}
	}
	check := &account.CheckBrowser{
		ID: shown.id, N: shown.n, Digest: macs[0], MACs: uint32(len(macs)), IssuesMAC: t.issuesMACs, Session: c.session,
	}
	switch shown.version {
	case macToken:
		check.Genuine = hmac.Equal(macs[1], shown.proof)
		clear(macs[1])
	case signedToken:
		check.Genuine, err = t.hasRightSignature(ctx, shown, check.Digest)
	}
	if err != nil {
		return nil, nil, err
	}

	isRefused, err := t.api.isBrowserRefusedToCaller(c, shown.id)
	check.Genuine = check.Genuine && !isRefused
	return check, typedMAC, err
}

// hasRightSignature verifies a signedToken from the browser with this digest.
func (t *browserTokens) hasRightSignature(ctx context.Context, shown browserToken, digest []byte) (bool, error) {
	signer, err := t.api.node.DeviceTrustSigner(ctx)
	if err != nil {
		return false, node.ModuleError("checking a browser's token", err)
	}
	key, ok := signer.Public().(*ecdsa.PublicKey)
	if !ok {
		return false, fmt.Errorf("internal error: the key that signs browsers' tokens is a %T, not an ECDSA key",
			signer.Public())
	}

	message := sha256.Sum256(account.BrowserTokenMessage(t.call.Tenant, t.call.Account, digest, shown.id, shown.n))
	return ecdsa.VerifyASN1(key, message[:], shown.proof), nil
}

// issue returns the valid token of a trusted browser, which must be that of the request.
func (t *browserTokens) issue(ctx context.Context, b *account.Browser) (_ *hsm.Secret, err error) {
	if t.next.id == b.ID && t.next.n == b.N {
		return t.next.encode()
	}

	token := browserToken{version: macToken, id: b.ID, n: b.N}
	if t.issuesMACs {
		token.proof, err = t.api.node.Pepper(ctx, t.composeMACMessage(b.ID, b.N))
	} else {
		token.version = signedToken
		token.proof, err = t.sign(ctx, b)
	}
	if err != nil {
		return nil, fmt.Errorf("making a browser's token: %w: %w", node.ErrUnknown, err)
	}

	defer clear(token.proof)
	return token.encode()
}

func (t *browserTokens) sign(ctx context.Context, b *account.Browser) ([]byte, error) {
	signer, err := t.api.node.DeviceTrustSigner(ctx)
	if err != nil {
		return nil, err
	}

	message := sha256.Sum256(account.BrowserTokenMessage(t.call.Tenant, t.call.Account, b.Digest, b.ID, b.N))
	return signer.Sign(t.api.node.Rand, message[:], crypto.SHA256)
}
