// Package auditreport turns an export of the log into a report for auditors: one HTML page, or a list of events. It reads the export once,
// while package export verifies it, and the report gets its name only if that succeeds. It has nothing of the server.
//
//	command.go    the command, its flags and its files
//	names.go      the names file; people.go: whose account a pseudonym is
//	event.go      an entry in plain words, with what the entries before it add
//	filter.go     which events are listed
//	csv.go        the list for spreadsheets
//	page.go       the HTML page; its texts are in page.html, and table.go bounds its size
//
// signins.go, keys.go, policy.go, leavers.go and reads.go each answer one question. Everything that is remembered about entries has a
// bound, and the page says when one was reached.
package auditreport

//go:generate go test -run TestSettingsAreCurrent -update
