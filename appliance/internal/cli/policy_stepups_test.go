package cli

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/policyfile"
)

func TestStepUpSettingCanBeTrueButNotFalse(t *testing.T) {
	for _, name := range []string{"enforce_step_ups", "signed_step_ups"} {
		for _, value := range []string{"true", "false"} {
			setting := name + "=" + value
			_, errOfFile := policyfile.Parse([]byte(setting), wire.Policy{})
			for _, err := range []error{errOfFile, applyPolicySettings(&wire.Policy{}, []string{setting})} {
				isExplained := strings.Contains(fmt.Sprint(err), name+": can't be false")
				if (err == nil) != (value == "true") || isExplained != (value == "false") {
					t.Errorf("%s gives %v", setting, err)
				}
			}
		}
		if strings.Contains(policySettingsHelp(), name) {
			t.Errorf("the help offers %s", name)
		}
	}
}
