// Package people groups what the portal, the help desk and the connectors share to deal with employees.
//
//	directory   finds a person in LDAP or Active Directory, and checks passwords
//	access      applies a tenant's access rules
//	credential  says whether a credential works
//	guard       protects pages: cookies, origins and rate limits
//	web         the styles, scripts, headers and CSRF tokens that all pages have
//	brand       the company's logo and accent colour
//	texts       all that people read, in each language
//	naming      the name by which people know a credential
//	letters     links to the portal, and the mails that carry them
//	mail        sends mail by SMTP
//	report      who is enrolled, and with what
//
// They may import only the group base, and reach the cluster only through its API.
package people
