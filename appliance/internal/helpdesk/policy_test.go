package helpdesk

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func TestPolicyProblemsAreNamed(t *testing.T) {
	const desk, portal = "https://desk.acme.example", "https://2fa.acme.example"
	for want, change := range map[string]func(*tenantPolicy){
		"<nil>":                           func(*tenantPolicy) {},
		"set passkey_rp_id":               func(p *tenantPolicy) { p.Passkeys = wire.PasskeyPolicy{} },
		"only under 2fa.acme.example":     func(p *tenantPolicy) { p.Passkeys.RPID = "2fa.acme.example" },
		"only under cme.example":          func(p *tenantPolicy) { p.Passkeys.RPID = "cme.example" },
		"to officer_origins in the":       func(p *tenantPolicy) { p.Passkeys.OfficerOrigins = nil },
		"officers can't sign here":        func(p *tenantPolicy) { p.Passkeys.OfficerOrigins, p.Passkeys.Origins = nil, []string{desk} },
		"the public portal could pass":    func(p *tenantPolicy) { p.Passkeys.OfficerOrigins = []string{desk, portal} },
		"can only read and suspend":       func(p *tenantPolicy) { p.Officers = nil },
		"2 officers must sign, and 1 hav": func(p *tenantPolicy) { p.Officers.List[0].Passkeys = nil },
	} {
		signer := wire.Officer{Passkeys: []wire.OfficerPasskey{{}}}
		p := tenantPolicy{
			Passkeys: wire.PasskeyPolicy{RPID: "acme.example", Origins: []string{portal}, OfficerOrigins: []string{desk}},
			Officers: &wire.Officers{Approvals: 2, List: []wire.Officer{signer, signer}},
		}
		change(&p)
		err := p.checkSignInsAt(Origin("https://Desk.acme.example:443/"))
		if err == nil {
			err = errors.Join(p.listWarnings(desk, portal)...)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}
