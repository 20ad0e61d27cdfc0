package audit

// IsUrgentRevocation reports whether the entry shuts somebody out in answer to a leaver, a theft or a break-in. A
// restore from an earlier backup would let them back in.
func (e *Entry) IsUrgentRevocation() bool {
	switch e.Operation {
	case "suspend-account", "suspend-credential", "suspend-client", "suspend-tenant",
		"report-device-lost", "reset-account", "redeem-recovery", "change-password-for-security":
		return e.Outcome == "done"
	case "delete-account":
		return e.FindDetail(DetailLeaver) != ""
	}
	return false
}
