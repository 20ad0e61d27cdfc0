package company

import (
	"reflect"
	"slices"

	"strongroom.internal/appliance/internal/connect"
)

// addDerivedSettings gives a connector what it has to know of the others, unless the file sets that for it.
func (c *Company) addDerivedSettings(p *part, settings table) {
	if p == portalPart || p == deskPart || p == syncPart {
		if gateways := c.describeGateways(); len(gateways) > 0 {
			setDefault(settings, "gateways", newList(gateways...))
		}
	}

	hasWaiver := tableAt(c.document.Values, "policy")["enrol_until"] != nil
	if (p == portalPart || p == radiusPart) && hasWaiver && tableAt(settings, "ldap") != nil {
		setDefault(settings, "enrol_group", c.findSynchronisedGroup())
	}
}

// describeGateways lists what people have to be told about the gateways of all RADIUS servers. It leaves out a gateway
// with a mistake, so that RADIUS reports it, with the line that has it.
func (c *Company) describeGateways() (gateways []table) {
	for _, name := range listAt[string](c.tableOf(radiusPart), "servers") {
		settings := c.newInstance(radiusPart, server(name)).settings
		for _, client := range listAt[table](settings, "clients") {
			gateway := withoutEmpty(pickKeys(client, "service", "accepts", "code_digits", "allowed_groups", "sends_address"))
			if settings["ldap"] == nil || client["gateway_checks_password"] == true { // the cluster finds the code's start
				delete(gateway, "code_digits")
			}

			isListed := slices.ContainsFunc(gateways, func(other table) bool { return reflect.DeepEqual(other, gateway) })
			if !isListed && connect.IsValidGateway(c.document.NewReport(), gateway) {
				gateways = append(gateways, gateway)
			}
		}
	}
	return gateways
}

// findSynchronisedGroup returns the group whose members have accounts. It is empty unless all servers name the same.
func (c *Company) findSynchronisedGroup() string {
	var groups []string
	own := c.tableOf(syncPart)
	for _, name := range listAt[string](own, "servers") {
		groups = append(groups, stringAt(mergeTables(own, tableAt(tableAt(own, "on"), name)), "group"))
	}
	if groups = slices.Compact(groups); len(groups) != 1 {
		return ""
	}
	return groups[0]
}
