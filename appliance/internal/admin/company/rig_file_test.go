package company

import (
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/tests/rig"
)

const office = "192.0.2.0/24"

var (
	gatewayNames = []string{"switches", "vpn"}
	clientNames  = []string{"wiki", "git"}
)

// companyFile describes a company's file. The portal and the synchronisation are on the server a.
type companyFile struct {
	Applications  map[string][]string // with their allowed_groups
	RADIUSServers []string
	Rules         []wire.Rule
	Accounts      string // the group of the synchronisation
	Filtered      string // somebody whom the filter of the portal and of RADIUS leaves out
	More          table
}

// newGuardedFile keeps the switches for admins.
func newGuardedFile() companyFile {
	return companyFile{
		Applications: map[string][]string{"switches": nil, "vpn": nil, "wiki": nil}, RADIUSServers: []string{"a"},
		Rules: []wire.Rule{
			{Name: "only-admins", ExceptGroups: []string{"Admins"}, Applications: []string{"switches"}, Deny: true},
		},
		Accounts: "All",
	}
}

// allows says whether the file lets somebody in. It is written from rules.md, and calls nothing of the product.
func (f companyFile) allows(a attempt) bool {
	isIn := func(groups ...string) bool {
		return slices.ContainsFunc(groups, func(group string) bool { return slices.Contains(members[group], a.person) })
	}
	allowed, exists := f.Applications[a.application]
	exists = exists || a.application == "my-account"
	if !exists || allowed != nil && !isIn(allowed...) || !isIn(f.Accounts) || a.person == f.Filtered {
		return false
	}

	for _, rule := range f.Rules {
		switch {
		case rule.ReportOnly, rule.Applications != nil && !slices.Contains(rule.Applications, a.application):
		case rule.Groups != nil && !isIn(rule.Groups...), isIn(rule.ExceptGroups...):
		case rule.ExceptNetworks != nil && a.isInOffice:
		default:
			return !rule.Deny && (rule.Methods == nil || slices.Contains(rule.Methods, "otp"))
		}
	}
	return true
}

func (f companyFile) format(s *site) string {
	file, err := config.ParseTOML([]byte(s.directory.Table()))
	rig.Check(s.t, err)
	delete(tableAt(file, "ldap"), "bind_password_file")
	file["tenant"], file["folder"], file["company"], file["help"] = "acme", "etc", "ACME", "the desk"
	file["policy"], file["groups"] = table{"allow_import": true}, table{}
	for group := range members {
		tableAt(file, "groups")[group] = s.directory.DN(group)
	}
	if len(f.Rules) > 0 {
		file["rules"] = encodeWire(wire.Policy{Rules: f.Rules})["rules"]
	}

	placed := table{"servers": newList("a"), "nodes": newList(s.address)}
	file["directory"] = mergeTables(placed, table{"group": f.Accounts})
	if f.Filtered != "" {
		placed["ldap"] = table{"filter": "(&(uid={name})(!(uid=" + f.Filtered + ")))"}
	}
	file["portal"] = mergeTables(placed, table{"url": "https://localhost", "proxies": newList("127.0.0.1")})

	gateways, clients := f.listClients()
	if clients != nil {
		tableAt(file, "portal")["oidc"] = table{"clients": clients, "token_keys_file": tokenKeysFile}
	}
	if gateways != nil {
		own := table{"servers": newList(f.RADIUSServers...), "listen": "127.0.0.1:1812", "clients": gateways}
		file["radius"] = mergeTables(placed, own)
	}
	return formatCompany(mergeTables(file, f.More))
}

func (f companyFile) listClients() (gateways, clients []any) {
	for _, name := range sortedKeys(f.Applications) {
		own := table{"secret_file": name + ".secret"}
		if allowed := f.Applications[name]; allowed != nil {
			own["allowed_groups"] = newList(allowed...)
		}

		if i := slices.Index(gatewayNames, name); i >= 0 {
			own["service"], own["network"] = name, fmt.Sprintf("127.0.0.%d/32", i+1)
			own["accepts"], own["sends_address"] = newList("password_and_code"), true
			gateways = append(gateways, own)
		} else {
			own["id"], own["redirect_uris"], own["ask_password"] = name, newList("https://localhost/"+name), true
			clients = append(clients, own)
		}
	}
	return gateways, clients
}
