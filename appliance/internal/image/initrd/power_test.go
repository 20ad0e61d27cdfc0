package initrd

import (
	"bytes"
	"encoding/binary"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyAPressOfThePowerKeyCounts(t *testing.T) {
	for event, counts := range map[inputEvent]bool{
		{Type: unix.EV_KEY, Code: powerKey, Value: keyPressed}:     true,
		{Type: unix.EV_KEY, Code: powerKey}:                        false,
		{Type: unix.EV_KEY, Code: powerKey + 1, Value: keyPressed}: false,
	} {
		var events bytes.Buffer
		if err := binary.Write(&events, binary.NativeEndian, []inputEvent{{}, event}); err != nil {
			t.Fatal(err)
		}
		if err := awaitPowerKey(&events); (err == nil) != counts {
			t.Errorf("%+v: %v", event, err)
		}
	}
}
