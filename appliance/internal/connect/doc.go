// Package connect runs the connectors: services between other software and the cluster. It reads their configurations, keeps their
// client keys renewed, and answers monitoring. The protocols are in other packages.
//
// Each connector has a file with its [Connector] and its settings, and an example of its configuration:
//
//	agent*.go       the API without TLS, for front-ends     ./agent
//	radius*.go      RADIUS, for VPN gateways                ./radius
//	lemonldap.go    the second factor of LemonLDAP::NG      ./lemonldap
//	siem.go         the key-usage log, sent to a SIEM       ./siem
//	portal.go       enrolment and self-service pages        ../portal
//	helpdesk.go     the help desk's pages                   ../helpdesk
//	privacyidea.go  the plugins of privacyIDEA              ./privacyidea
//	directory.go    newcomers and leavers of a directory    ./dirsync
//	sms.go          text messages and calls                 ./sms
//
// The package ./pam checks a code for the PAM module. It is no service, and reads the configuration of a client.
// pam.go describes it for checks and explanations, and ./pamcheck judges a machine's PAM services.
//
// These tables of a configuration have a file of their own:
//
//	ldap.go  [ldap], for all that know people   ../people/directory
//	mail.go  [smtp], for all that send mail     ../people/mail
//	oidc.go  [oidc], for the portal             ../portal/oidc
//	push.go  [push], for the portal             ../portal/push
//
// oidc_module.go, deviceapp.go, password_reset.go and languages.go have more settings of the portal, and portal_check.go has its
// checks. brand.go has the settings of all that show pages, and gateways.go of all that invite people. All connectors share the rest:
//
//	connector.go    what a connector is, and the settings of a client
//	settings.go     reads settings and the secrets that they name
//	service*.go     checks and runs a connector as its user, and renews its key
//	check*.go       tries its directory, a name and its admission; warnings.go and stale_nodes.go have more checks
//	setup_*.go      trials and surveys for `connect plan` and `apply`
//	access.go       groups and access rules; portal_access.go has the portal's part
//	explain*.go     says who gets in, now or after a change
//	closures.go     finds the applications that nobody can sign in to
//	company.go      the settings of a company's file
//	listener*.go    HTTP with TLS or on loopback, behind proxies
//	loopback.go     HTTP on loopback, also for the console
//	monitor*.go     metrics and health checks
//
// A connector's settings are a struct that config.Decode fills. The comments of its fields are the text of reference.md in the
// manual: run `go generate` here after a change.
//
// It may import portal, helpdesk, people and base, and reaches the cluster only through its API.
package connect

//go:generate go test -run TestReferenceIsCurrent -update
