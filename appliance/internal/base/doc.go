// Package base groups what any program of the appliance may need: files, configuration and the terminal.
//
//	config       reads configurations
//	textfile     reads the files that a person gives to a command
//	certfile     reads certificates and their keys
//	spreadsheet  keeps the cells of a CSV file from running as formulas, and recognises damaged ones
//	term         asks questions, and prints answers
//	exit         exit codes and messages, without the API's client that term imports
//	httpserver   serves HTTP to strangers, and answers health checks
//	ratelimit    token buckets
//	platform     system calls that differ between operating systems
//	keylist      describes a cluster's kinds of keys
//	logqueue     keeps a blocked journal from blocking a service
//	redact       takes secrets and account names out of a support bundle
//	release      the version
//
//	policysetting  describes each setting of a tenant's policy
//
// They import no other group, and reach the cluster only through its API.
package base
