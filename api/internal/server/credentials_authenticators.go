package server

import (
	"cmp"
	"context"
	"crypto/hmac"
	"fmt"
	"strings"

	"rsc.io/qr"

	"strongroom.internal/api/internal/attempt"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/message"
	"strongroom.internal/hsm/otp"
)

// addAuthenticator imports a seed, or makes one that is shown once.
func (a *API) addAuthenticator(ctx context.Context, c *call, r *wire.NewCredential) (*wire.Answer, error) {
	id, err := a.node.NewID()
	if err != nil {
		return nil, err
	}

	k := &account.Credential{ID: id, Kind: account.Authenticator, SeedVersion: 1, Name: r.Name}
	if r.Authenticator.URI.IsZero() {
		return a.addAuthenticatorWithNewSeed(ctx, c, k, r.Authenticator)
	}
	if *r.Authenticator != (wire.Authenticator{URI: r.Authenticator.URI}) {
		return nil, invalidField("authenticator",
			"must have no other field with uri, which already contains the parameters")
	}

	setWorkClass(ctx, node.BulkWork)
	typed := r.Authenticator.URI.Reveal()
	uri, err := otp.ParseURI(typed)
	if err != nil {
		return nil, invalidField("authenticator.uri", err.Error())
	}

	seed := hsm.NewSecret(uri.Secret.Reveal())
	defer seed.Destroy()
	if most := hsm.LastCounter - 1_000_000; uri.Counter > most { // no token shows a million more codes
		return nil, invalidField("authenticator.uri", fmt.Sprintf("must have a counter of at most %d", most))
	}

	k.Params, k.Counter, k.Issuer, k.Label = uri.Params, uri.Counter, uri.Issuer, uri.Account
	wants, err := a.isOnlySeedMissing(ctx, c, k, account.ImportedDoor)
	if err != nil {
		return nil, err
	}

	seedMAC, codeMAC, err := a.computeSeedMACs(ctx, c, &uri, a.newAttempt(c).TypedMessage(typed))
	if err != nil {
		return nil, err
	}

	if wants {
		sealed, err := a.node.Pool.ImportSeed(ctx, machine.Binding(c.Tenant, c.Account, k), hsm.Hash(uri.Params.Hash), seed)
		if err != nil {
			return nil, node.ModuleError("importing a seed", err)
		}
		k.Seed, k.KeyVersion, k.SeedMAC = machine.Encode(sealed), sealed.KeyVersion, seedMAC
	}
	return a.commitNewCredential(ctx, c, account.Command{Enrol: c.enrolCommand(k, account.ImportedDoor), CodeMAC: codeMAC})
}

func (a *API) addAuthenticatorWithNewSeed(
	ctx context.Context, c *call, k *account.Credential, r *wire.Authenticator,
) (*wire.Answer, error) {
	k.Params, k.Issuer, k.Label = otpParamsWithDefaults(r), r.Issuer, cmp.Or(k.Name, a.nameToShow(c))

	// The names are checked before there is a seed; zeros stand in for it.
	uri := otp.URI{
		Params: k.Params, Issuer: k.Issuer, Account: k.Label, Secret: otp.NewSecret(make([]byte, otp.MinSecret)),
	}
	if err := uri.Validate(); err != nil {
		return nil, invalidField("authenticator", err.Error())
	}

	wants, err := a.isOnlySeedMissing(ctx, c, k, account.RevealedDoor)
	if err != nil {
		return nil, err
	}

	if wants {
		sealed, seed, err := a.node.Pool.RevealSeed(ctx, machine.Binding(c.Tenant, c.Account, k), hsm.Hash(k.Params.Hash))
		if err != nil {
			return nil, node.ModuleError("making a seed", err)
		}
		defer seed.Destroy()
		k.Seed, k.KeyVersion = machine.Encode(sealed), sealed.KeyVersion
		uri.Secret = otp.NewSecret(seed.Reveal())
		if k.SeedMAC, _, err = a.computeSeedMACs(ctx, c, &uri, nil); err != nil {
			return nil, err
		}
	}

	answer, err := a.commitNewCredential(ctx, c, account.Command{Enrol: c.enrolCommand(k, account.RevealedDoor)})
	if err != nil || answer.Issued.Credential != k.ID { // a repeated request: its seed was shown before
		return answer, err
	}

	text := uri.Format()
	code, err := qr.Encode(text, qr.M)
	if err != nil {
		return nil, fmt.Errorf("drawing a QR code: %w", err)
	}
	answer.Issued.URI, answer.Issued.QR = wire.NewSecret(text), wire.NewSecret(drawQRCodeSVG(code))
	return answer, nil
}

// computeSeedMACs computes two MACs for an imported seed, in one call to the module. seedMAC detects that the same seed
// is enrolled twice. codeMAC detects a retried request. It is the MAC of typed, an Attempt.TypedMessage, and is nil if
// typed is nil.
func (a *API) computeSeedMACs(ctx context.Context, c *call, uri *otp.URI, typed []byte) (seedMAC, codeMAC []byte, err error) {
	// Different bytes can be the same key: HMAC pads short keys with zeros, and hashes long ones.
	key := hmac.New(uri.Params.Hash.Crypto().New, uri.Secret.Reveal()).Sum(nil)
	messages := [][]byte{message.New("strongroom/same-seed/v1", c.Tenant, c.Account, string(key))}
	if typed != nil {
		messages = append(messages, typed)
	}
	if seedMAC, err = a.node.FindFormerSeedMAC(ctx, c.Tenant, c.Account, messages[0]); err != nil {
		return nil, nil, err
	}

	macs, err := a.node.Peppers(ctx, messages...)
	if err != nil {
		return nil, nil, err
	}

	if seedMAC == nil {
		seedMAC = macs[0]
	}
	if typed != nil {
		codeMAC = macs[1][:account.MinCodeMAC]
	}
	return seedMAC, codeMAC, nil
}

// drawQRCodeSVG draws a QR code as one path, a run of black squares at a time, with the quiet zone of four squares around it.
func drawQRCodeSVG(code *qr.Code) string {
	const quiet = 4
	side := code.Size + 2*quiet
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" shape-rendering="crispEdges">`,
		side, side)
	fmt.Fprintf(&b, `<path fill="#fff" d="M0 0h%dv%dH0z"/><path d="`, side, side)

	for y := range code.Size {
		for x := 0; x < code.Size; x++ {
			from := x
			for code.Black(x, y) {
				x++
			}
			if x > from {
				fmt.Fprintf(&b, "M%d %dh%dv1h-%dz", from+quiet, y+quiet, x-from, x-from)
			}
		}
	}
	b.WriteString(`"/></svg>`)
	return b.String()
}

// resynchroniseAuthenticator searches a wider window for two codes that follow each other (RFC 4226, Section 7.4).
func (a *API) resynchroniseAuthenticator(ctx context.Context, c *call, typed []wire.Secret) (account.Result, error) {
	var codes [2]otp.Code
	for i := range codes {
		var err error
		if codes[i], err = parseCode("codes", typed[i]); err != nil {
			return account.Result{}, err
		}
	}

	ctx, end := a.allowFinishing(ctx, c)
	defer end()
	return a.runAttempt(ctx, c, &attempt.Resync{Codes: codes, Credential: c.ID})
}

// otpParamsWithDefaults returns the requested OTP parameters, with defaults that every authenticator app supports. The
// schema has already checked the names.
func otpParamsWithDefaults(r *wire.Authenticator) otp.Params {
	p := otp.Params{Mode: otp.TOTP, Hash: otp.SHA1, Digits: 6, Period: uint16(r.Period)}
	if r.Type == otp.HOTP.String() {
		p.Mode = otp.HOTP
	}

	for _, h := range []otp.Hash{otp.SHA256, otp.SHA512} {
		if r.Algorithm == h.String() {
			p.Hash = h
		}
	}
	if r.Digits != 0 {
		p.Digits = uint8(r.Digits)
	}
	if p.Period == 0 && p.Mode == otp.TOTP {
		p.Period = 30
	}
	return p
}

func wireAuthenticator(k *account.Credential) wire.Credential {
	return wire.Credential{
		ID: k.ID, Kind: wire.KindAuthenticator, Name: cmp.Or(k.Name, k.Label), State: wire.StateActive,
		AddedAt: node.Moment(k.Added), UsedAt: node.Moment(k.LastUsed), Unused: k.Unused, ExpiresAt: node.Moment(k.Expires),
		DriftSeconds: driftSeconds(k),
		Authenticator: &wire.Authenticator{
			Issuer: k.Issuer, Type: k.Params.Mode.String(), Algorithm: k.Params.Hash.String(), Digits: int(k.Params.Digits),
			Period: int(k.Params.Period),
		},
	}
}

func driftSeconds(k *account.Credential) (seconds int) { return int(k.Drift) * int(k.Params.Period) }
