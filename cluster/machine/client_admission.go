package machine

import "strongroom.internal/cluster/account"

// levelUntilSuspended is the feature level from which a node may propose an admission with NoAdmissionEnd.
const levelUntilSuspended = 8

// NoAdmissionEnd is the RenewUntil of a client that is admitted until it is suspended. Its keys expire as usual.
//
// The value is 9999-01-01T00:00:00Z, because earlier clients expect a date. The last day of that year would have a
// five-digit year in some time zones, which many date types can't hold.
const NoAdmissionEnd account.Time = 253370764800000

// UntilSuspendedText stands for NoAdmissionEnd in proposals and log entries. It is signed: never change it.
const UntilSuspendedText = "suspended (no end date)"

// describeAdmissionEnd returns the end of an admission as proposals and log entries state it at this feature level.
func (l Level) describeAdmissionEnd(end account.Time) string {
	if end == NoAdmissionEnd && l.Number >= levelUntilSuspended {
		return UntilSuspendedText
	}
	return rfc3339(end)
}
