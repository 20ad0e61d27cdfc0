package audit_test

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
)

func TestTicketNumbersOfRealSystemsAreValid(t *testing.T) {
	for _, number := range []string{
		"INC0012345", "RITM0012345", "INC000000012345", "HELP-123", "IT2-45", "#4711", "4711", "#SR-88",
		"IT_1234", "IT-HELP-123", "ITSERVICEDESK-12", "2027/0105", "1234A",
		"INC-2026-0042", "I2601-001", "T20260104.0001", "2026010410000012", strings.Repeat("1", audit.MaxTicketNumber),
	} {
		if err := audit.CheckTicketNumber(number); err != nil {
			t.Errorf("%q %v", number, err)
		}
	}
}

func TestTicketNumberIsNoFreeText(t *testing.T) {
	for _, text := range []string{
		"", "#", "HELP", "help-123", "HELP 123", "APPROVE-THIS-NOW-1", "APPROVETHISNOW1", "1-APPROVE", "1-2-3-4",
		"=1+1", "-1", "+41445550167", "@SUM(1)", "<b>1</b>", "1, approved by olga", "1\n", "1\nact: unlock-accounts",
		"EVIL.COM", "ann@example.com", "ІNC1", "١٢٣", "1\u202e", strings.Repeat("1", audit.MaxTicketNumber+1),
	} {
		if audit.CheckTicketNumber(text) == nil {
			t.Errorf("%q is a ticket number", text)
		}
	}
}
