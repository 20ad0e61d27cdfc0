// Package revocation finds what was revoked after a backup, so that a restore doesn't let it back in.
//
// An export of the audit log has the entries that the backup lacks. The result is a [List] of what the backup has open
// and the export ends with closed. A restore only suspends those, and skips an HOTP token's used codes. It repeats no
// reset, deletion or opening, because an intruder may have made it, and only a suspension can be undone.
//
//	baseline.go  what is open in the backup
//	replay.go    the rules that turn log entries into a list
//	list.go      the list, and the text that operators read
//	request.go   verifying the export
package revocation
