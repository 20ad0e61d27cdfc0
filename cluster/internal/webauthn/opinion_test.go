package webauthn

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"
	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/protocol/webauthncose"

	"strongroom.internal/cluster/clustertest/passkeytest"
)

// secondOpinion is the verdict of go-webauthn. It is a registration if cose is nil.
func secondOpinion(want Expected, cose []byte, r passkeytest.Response) (Credential, error) {
	text := base64.RawURLEncoding.EncodeToString
	body := fmt.Appendf(nil, `{"id":%q,"rawId":%[1]q,"type":"public-key","response":{"clientDataJSON":%q,"attestationObject":%q,"authenticatorData":%q,"signature":%q}}`,
		text(r.ID), text(r.ClientDataJSON), text(r.AttestationObject), text(r.AuthenticatorData), text(r.Signature))
	said := func(d protocol.AuthenticatorData) Credential {
		return Credential{ID: d.AttData.CredentialID, Flags: Flags{d.Flags.HasUserVerified(), d.Flags.HasBackupEligible(), d.Flags.HasBackupState(), d.Counter}}
	}
	if cose != nil {
		p, err := protocol.ParseCredentialRequestResponseBytes(body)
		if err != nil {
			return Credential{}, err
		}
		return said(p.Response.AuthenticatorData), p.Verify(text(want.Challenge), want.RPID, "", want.Origins, nil, nil,
			protocol.TopOriginExplicitVerificationMode, false, want.UserVerified, true, cose, protocol.SignaturePolicy{})
	}
	p, err := protocol.ParseCredentialCreationResponseBytes(body)
	if err != nil {
		return Credential{}, err
	}
	var offered []protocol.CredentialParameter
	for _, a := range algorithms {
		offered = append(offered, protocol.CredentialParameter{Type: "public-key", Algorithm: webauthncose.COSEAlgorithmIdentifier(a)})
	}
	data := p.Response.AttestationObject.AuthData
	if _, err = p.Verify(text(want.Challenge), want.RPID, want.Origins, nil, nil, protocol.TopOriginExplicitVerificationMode,
		false, want.UserVerified, true, nil, offered, protocol.AttestationPolicy{}, protocol.SignaturePolicy{}); err == nil {
		_, err = webauthncose.ParsePublicKey(data.AttData.CredentialPublicKey)
	}
	return said(data), err
}

// mutate changes, drops or adds one byte, or cuts the end off.
func mutate(random *rand.Rand, data []byte) []byte {
	data, i := slices.Clone(data), random.IntN(len(data))
	switch random.IntN(8) {
	case 0:
		return slices.Delete(data, i, i+1)
	case 1:
		return slices.Insert(data, i+random.IntN(2), byte(random.Uint32()))
	case 2:
		return data[:i]
	}
	data[i] ^= 1 << random.IntN(8)
	return data
}

// disagreement names the intended reason for which only one of the two verifiers refuses, or returns "". good is the response
// before it was mutated.
func disagreement(good, r passkeytest.Response, algorithm Algorithm, ours, theirs error) string {
	onlyWe, onlyThey := ours != nil && theirs == nil, ours == nil && theirs != nil
	beforeData, _, _ := bytes.Cut(good.AttestationObject, []byte("authData"))
	onlyCase := func(a, b []byte) bool { return !bytes.Equal(a, b) && bytes.EqualFold(a, b) }
	switch {
	case onlyThey && !bytes.HasPrefix(r.AttestationObject, beforeData):
		return "we don't check attestation statements"
	case onlyWe && (onlyCase(good.ClientDataJSON, r.ClientDataJSON) || ours == ErrMalformed && onlyCase(good.AttestationObject, r.AttestationObject)):
		return "we compare names and origins with their case"
	case onlyWe && ours == ErrMalformed && !utf8.Valid(r.ClientDataJSON):
		return "we refuse invalid UTF-8"
	case onlyWe && ours == ErrMalformed && !bytes.HasPrefix(r.AttestationObject, beforeData):
		return "we want the member attStmt, also without attestation"
	case onlyWe && ours == ErrMalformed && (flagsOf(r)&(flagBackupEligible|flagBackedUp) == flagBackedUp):
		return "we refuse backed up without eligible, which go-webauthn leaves to its package webauthn"
	case onlyWe && ours == ErrKey && algorithm != ES256 && !bytes.Equal(good.AttestationObject, r.AttestationObject):
		return "we check the curve and the point of Ed25519, and the modulus and the exponent of RSA"
	}
	return ""
}

func flagsOf(r passkeytest.Response) byte {
	object := struct{ AuthData []byte }{r.AuthenticatorData}
	_ = cbor.Unmarshal(r.AttestationObject, &object)
	return object.AuthData[32]
}

func TestVerdictsAgreeWithGoWebAuthn(t *testing.T) {
	counts := map[string]int{}
	for seed := range uint64(4000) {
		random := rand.New(rand.NewPCG(seed, 27))
		seldom := func(usual, other string) string { return []string{other, usual}[min(random.IntN(20), 1)] }
		k, key := registered(algorithms[seed%3], fmt.Sprint(seed))
		k.Counter, k.Flags = random.Uint32(), byte(random.Uint32())&0x2e|flagPresent
		if random.IntN(8) == 0 {
			k.Flags = byte(random.Uint32())
		}
		want := Expected{rpID, []string{origin}, fmt.Appendf(nil, "%016x", random.Uint64()), random.IntN(4) == 0}
		rp, from, challenge := seldom(rpID, "example.com"), seldom(origin, "https://example.org.test"), []byte(seldom(string(want.Challenge), "another"))

		var good, r passkeytest.Response
		var got Credential
		var cose []byte
		var ours error
		if part := random.IntN(5); seed%2 == 0 {
			good = k.Create(rp, from, challenge)
			switch r = good; part {
			case 0:
				r.ClientDataJSON = mutate(random, r.ClientDataJSON)
			case 1, 2:
				r.AttestationObject = mutate(random, r.AttestationObject)
			}
			got, ours = Register(want, r.ClientDataJSON, r.AttestationObject)
			if ours == nil {
				r.ID = got.ID
			}
		} else { // What is mutated is signed again. Otherwise, the signature would hide what the parsers do.
			good, cose = k.Get(rp, from, challenge), must(cbor.Marshal(k.COSE))
			switch r = good; part {
			case 0:
				r = k.Sign(mutate(random, r.ClientDataJSON), r.AuthenticatorData)
			case 1:
				r = k.Sign(r.ClientDataJSON, mutate(random, r.AuthenticatorData))
			case 2:
				r.Signature = mutate(random, r.Signature)
			}
			got.Flags, ours = Assert(want, key, r.ClientDataJSON, r.AuthenticatorData, r.Signature)
		}

		other, theirs := secondOpinion(want, cose, r)
		switch {
		case ours != nil && theirs != nil:
			counts["both refuse"]++
		case ours == nil && theirs == nil && got.Flags == other.Flags && bytes.Equal(got.ID, other.ID):
			counts["both accept"]++
		case disagreement(good, r, key.Algorithm, ours, theirs) != "":
			counts[disagreement(good, r, key.Algorithm, ours, theirs)]++
		default:
			t.Errorf("seed %d: we say %v, go-webauthn says %#v\n%q\n%x %x", seed, ours, theirs, r.ClientDataJSON, r.AttestationObject, r.AuthenticatorData)
		}
	}
	if t.Log(counts); counts["both accept"] < 1000 || counts["both refuse"] < 1000 {
		t.Error("the cases are one-sided")
	}
}
