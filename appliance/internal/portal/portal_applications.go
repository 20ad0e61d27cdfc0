package portal

import (
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/portal/oidc"
)

// ListApplications describes all that people sign in to at this portal.
func (c Config) ListApplications() []access.Application {
	applications := []access.Application{myAccountApplication}
	applications[0].CanEnrol, applications[0].NeedsReceipts = c.EnrolWithPassword, c.ReceiptsFor != ""
	applications[0].Origin, applications[0].PasswordChecker = originOfURL(c.URL), access.CheckedByConnector
	if c.OIDC != nil {
		for _, client := range c.OIDC.Clients {
			applications = append(applications, c.DescribeClient(client))
		}
	}
	return applications
}

// DescribeClient describes the application behind an OpenID client. It waives nobody at a client without AskPassword,
// which takes any token for a second factor. Nor with receipts, where one node's word must open nothing.
func (c Config) DescribeClient(client *oidc.Client) access.Application {
	a := access.Application{
		Name: client.ID, ShownName: client.Name, Methods: access.WebMethods, AllowedGroups: client.AllowedGroups,
		CanWaive: client.AskPassword && !client.RequirePasskey && c.ReceiptsFor == "", WaiverGroup: c.WaiverGroup,
		Origin: originOfURL(c.URL), PasswordChecker: access.CheckedByApplication, NeedsReceipts: c.ReceiptsFor != "",
	}
	if client.AskPassword {
		a.PasswordChecker = access.CheckedByConnector
	}

	a.CanEnrol = !client.Public && (client.AllowEnrolment || client.AskPassword && c.EnrolWithPassword)
	a.CanChangeAccount = a.CanEnrol || client.AskPassword && c.ChangeExpiredPasswords
	if client.RequirePasskey {
		a.Methods = []string{wire.MethodPasskey}
	}
	return a
}
