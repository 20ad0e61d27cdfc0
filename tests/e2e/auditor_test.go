//go:build e2e

package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// auditorsDesk is a folder with first.policy, in which commands run.
type auditorsDesk struct {
	t   *testing.T
	dir string
}

func newAuditorsDesk(t *testing.T, r *rig.Rack) auditorsDesk {
	key, err := r.IssueClient(rig.Deadline(t, rig.Patience), firmwaresim.Auditor, "", "desk")
	rig.Check(t, err)
	d := auditorsDesk{t, t.TempDir()}
	rig.Write(t, filepath.Join(d.dir, "client.toml"), fmt.Sprintf("nodes = [%q, %q, %q]\ncredentials = %q\n",
		r.Chassis[0].APIAddr(), r.Chassis[1].APIAddr(), r.Chassis[2].APIAddr(), key.Dir))
	d.expectAudit("policy --client-config client.toml >first.policy", "exit 0")
	return d
}

// expectAudit runs `strongroom audit`. Its output, and then its exit code, must match a pattern.
func (d auditorsDesk) expectAudit(args, pattern string) {
	d.t.Helper()
	out := rig.Shell(d.t, d.dir, fmt.Sprintf("%q audit 2>&1 %s && echo exit 0 || echo exit $?", rig.Binary(d.t), args))
	if d.t.Logf("audit %s\n%s", args, out); !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		d.t.Fatalf("that doesn't match %s", pattern)
	}
}

func TestAuditorFollowsTheReplacementOfAllNodes(t *testing.T) {
	t.Parallel()
	r := rig.Open(t, firmwaresim.Config{Dir: t.TempDir()})
	desk := newAuditorsDesk(t, r)
	policy, since, from := "first.policy", "", int64(0)
	for i, c := range r.Chassis {
		ctx, former, end := rig.Deadline(t, 2*rig.Patience), c.ID(), r.Head(t)
		rig.Check(t, c.PowerOff())
		rig.Check(t, r.Replace(ctx, c))
		rig.Check(t, r.Join(ctx, c))
		r.Heal(t)
		rig.Check(t, r.AwaitVoters(ctx))
		rig.Eventually(t, func(ctx context.Context) error { // until both old nodes have signed the addition
			answer, err := r.Auditor(t).GetLogProof(ctx, wire.LogProofQuery{Entry: new(r.Head(t) - 1)})
			if err == nil && strings.Count(string(answer), "/node/") < 3 {
				err = fmt.Errorf("not all nodes have signed:\n%s", answer)
			}
			return err
		})
		// As with a quarter that is exported some days later, the change is after the range.
		name := fmt.Sprint("q", i+1)
		desk.expectAudit(fmt.Sprintf("export --client-config client.toml --from %d --to %d --out %s.tar %s", from, end-1, name, since), "exit 0")
		desk.expectAudit(fmt.Sprintf("verify %s.tar --policy %s --follow %[1]s.policy %[3]s --to %d", name, policy, since, end-1),
			fmt.Sprintf(`changes of nodes +2;.* %s +removed +alice bob .* %s +added +alice bob .*exit 0`, former, c.ID()))
		policy, since, from = name+".policy", "--since "+name+".tar", end
	}
	rig.Shell(t, desk.dir, `diff <(grep -E '^(log|witness)' q3.policy | sort) <(tar xOf q3.tar policy | grep -E '^(log|witness)' | sort)`)
	desk.expectAudit("verify q3.tar --policy first.policy", "no key of the policy has signed it.*exit 4")
	desk.expectAudit("verify q1.tar --policy q3.policy --follow back.policy", "exit 4")
	desk.expectAudit(fmt.Sprint("report q2.tar q3.tar q1.tar --policy q3.policy --out newest.csv --to ", from-1), "3 of the 3 exports.*exit 0")
	desk.expectAudit("report q3.tar q1.tar --policy first.policy --follow q3.policy --out gap.csv", "are missing.*exit 3")

	desk.expectAudit("export --client-config client.toml --since q1.tar --out whole", "exit 0")
	desk.expectAudit("report whole --policy first.policy --since q1.tar --follow q3.policy --out whole.html", "exit 0")
	page, err := os.ReadFile(filepath.Join(desk.dir, "whole.html"))
	if err != nil || strings.Count(string(page), "Approved by alice, bob, and signed by") != 6 {
		t.Errorf("the report doesn't list six changes: %v", err)
	}
}

// tokenProvider signs ID tokens for the wiki, as a portal does.
type tokenProvider struct {
	t         *testing.T
	signer    jose.Signer
	publicKey []byte
	tokens    strings.Builder // all that it has signed, one on each line
}

func newTokenProvider(t *testing.T) *tokenProvider {
	providerKey, errKey := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	publicKey, errPublic := x509.MarshalPKIXPublicKey(providerKey.Public())
	signingKey := jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: providerKey, KeyID: "k1"}}
	signer, err := jose.NewSigner(signingKey, nil)
	rig.Check(t, errors.Join(errKey, errPublic, err))

	return &tokenProvider{t: t, signer: signer, publicKey: publicKey}
}

// signToken signs and keeps a token, and returns its statement for the log.
func (p *tokenProvider) signToken(id, account string, session wire.Session, at time.Time) *wire.TokenStatement {
	now, salt, began := at.Unix(), rand.Text(), session.BegunAt.Unix()
	payload, errPayload := json.Marshal(map[string]any{
		"jti": id, "sub": account, "aud": "wiki", "iat": now, "exp": now + 300, "auth_time": began, "sid": session.ID,
		"strongroom_account": account, "strongroom_method": session.Method, "strongroom_entry": session.Entry,
		audit.ClaimSalt: salt,
	})
	var claims audit.TokenClaims
	signed, err := p.signer.Sign(payload)
	rig.Check(p.t, errors.Join(errPayload, err, json.Unmarshal(payload, &claims)))
	token, err := signed.CompactSerialize()
	rig.Check(p.t, err)

	fmt.Fprintln(&p.tokens, token)
	return &wire.TokenStatement{
		Salt: salt, ClaimsHash: claims.Hash(), AuthTime: began, KeyID: "k1", PublicKey: p.publicKey,
	}
}

func TestAuditorFollowsAThousandTokensAndFindsOneWithoutAnEntry(t *testing.T) {
	const people, tokensEach = 10, 100
	x := rig.Power(t).Tenant(t)
	desk, from := newAuditorsDesk(t, x.Rack), x.Rack.Head(t)
	provider := newTokenProvider(t)

	var session wire.Session
	for range people {
		p := x.Person()
		phone := p.Device()
		public, key, _ := ed25519.GenerateKey(nil)
		uses := []wire.SessionUse{{Kind: wire.SessionSSO, Minutes: 60}}
		p.Enter(0, phone.Code(), p.Begin(0, wire.NewSignIn{Purpose: wire.PurposeBrowser, Session: &wire.NewSession{Key: public, Uses: uses}}))
		session = p.Read(0).Sessions[0]
		for range tokensEach {
			grant := wire.TokenGrant{KeyID: session.KeyID, ID: rand.Text(), Client: "wiki", TimeMS: time.Now().UnixMilli()}
			grant.Signature = ed25519.Sign(key, grant.Message())
			statement := provider.signToken(grant.ID, p.Account, session, time.Now())
			request := wire.TokenRequest{Grant: grant, Statement: statement}
			_, err := x.At(0).IssueToken(t.Context(), p.Account, request)
			rig.Check(t, err)
		}
	}
	rig.Write(t, filepath.Join(desk.dir, "honest.txt"), provider.tokens.String())
	provider.signToken("never-logged", "nobody", session, time.Now().Add(-time.Hour))
	rig.Write(t, filepath.Join(desk.dir, "all.txt"), provider.tokens.String())

	desk.expectAudit(fmt.Sprint("export --client-config client.toml --out part.tar --from ", from), "exit 0")
	desk.expectAudit(fmt.Sprint("verify part.tar --policy first.policy --tokens honest.txt --from ", from),
		"1000 of 1000 followed.*1000 of 1000 agree.*exit 0")
	desk.expectAudit("export --client-config client.toml --out whole.tar", "exit 0")
	desk.expectAudit("verify whole.tar --policy first.policy --tokens all.txt",
		`wrong ID tokens: 1; the first is "never-logged" in line 1001: the log has no entry for it.*exit 4`)
}
