//go:build e2e

package audit

import (
	"fmt"

	"strongroom.internal/appliance/tests/internal/site"
	"strongroom.internal/tests/rig"
)

// lifeClientTables has the ordinary OpenID clients of a life. No worker is in the group that the console is for.
var lifeClientTables = site.RuledClientTable(site.ChatClient, "name = 'Chat'\ntrusted_browsers = true") +
	site.RuledClientTable(site.TicketsClient, "name = 'Tickets'") +
	site.RuledClientTable(site.ConsoleClient, fmt.Sprintf("name = 'Console'\nallowed_groups = [%q]", rig.Admins))

// webDoor is an application for which the portal signs people in.
type webDoor struct {
	id   string // as rules name it
	name string // as the report must name it
}

var (
	myAccountDoor = webDoor{"my-account", "My account"}
	wikiDoor      = webDoor{site.OIDCClientID, "wiki.acme.example"}
	chatDoor      = webDoor{site.ChatClient, "Chat"}
	ticketsDoor   = webDoor{site.TicketsClient, "Tickets"}
	consoleDoor   = webDoor{site.ConsoleClient, "Console"}

	webDoors      = []webDoor{myAccountDoor, wikiDoor, chatDoor, ticketsDoor}
	trustingDoors = []webDoor{myAccountDoor, wikiDoor, chatDoor}
)

// pickAddress returns an address of which the rack knows the country.
func (l *life) pickAddress() (address, country string) {
	place := choose(l, [][2]string{{"203.0.113.", "Switzerland"}, {"198.51.100.", "Kenya"}, {"192.0.2.", "Brazil"}})
	return fmt.Sprint(place[0], 1+l.random.IntN(250)), place[1]
}

// webVisit is a person with a browser at one application.
type webVisit struct {
	*site.Browser
	life    *life
	login   string
	door    webDoor
	country string
}

// visit brings a person to an application, with a new browser.
func (l *life) visit(login string, d webDoor) webVisit {
	return webVisit{Browser: l.NewBrowser(), life: l, login: login}.moveTo(d)
}

// moveTo takes the browser to an application, and to any country.
func (v webVisit) moveTo(d webDoor) webVisit {
	v.door = d
	v.Address, v.country = v.life.pickAddress()
	return v
}

// begin returns the page that follows the right password.
func (v webVisit) begin() *site.Page {
	v.life.T.Helper()
	switch v.door {
	case myAccountDoor:
		return v.EnterPassword(v.login)
	case wikiDoor:
		return v.OpenPrompt(v.login)
	}
	return v.Authorise(v.door.id).EnterSSOPassword(v.login)
}

// end checks that the last page lets the person in unless the row says otherwise, and notes the row.
func (v webVisit) end(last *site.Page, row lifeRow) {
	v.life.T.Helper()
	isIn := last.Name() == "account" || last.GivesToken(v.door.id)
	if isIn == (row.What == refused) {
		v.life.T.Fatalf("%s at %s: want %v, got %v", v.login, v.door.name, row, last)
	}
	v.note(row)
}

func (v webVisit) note(row lifeRow) {
	row.Person, row.Application, row.Country = v.login, v.door.name, v.country
	v.life.note(row)
}

// typeAnywhere types a code after the password, in a browser or at a RADIUS gateway.
func (l *life) typeAnywhere(login, code string, row lifeRow) {
	l.T.Helper()
	switch l.random.IntN(4) {
	case 0:
		l.typeAtWiFi(login, rig.Password+","+code, row)
	case 1:
		request := site.RADIUSRequest{Gateway: site.VPNGateway, Name: login, Typed: rig.Password}
		request.Address, row.Country = l.pickAddress()
		row.Application = "vpn"
		l.endAtGateway(login, l.AskRADIUS(request).EnterCode(code), row)
	default:
		v := l.visit(login, choose(l, webDoors))
		v.end(v.begin().EnterCode(code), row)
	}
}

func (l *life) typeAtWiFi(login, typed string, row lifeRow) {
	l.T.Helper()
	row.Application, row.Country = "wifi", "not recorded"
	l.endAtGateway(login, l.JoinWiFi(login, typed), row)
}

func (l *life) endAtGateway(login string, reply site.RADIUSReply, row lifeRow) {
	l.T.Helper()
	if reply.IsAccept() == (row.What == refused) {
		l.T.Fatalf("%s at a gateway: want %v, got %v", login, row, reply)
	}
	row.Person = login
	l.note(row)
}
