package deviceapp

import (
	"encoding/json"
	"testing"
)

// A device's name is sealed into the app's token and into a cookie, which portals of other releases must read.
func TestSealedDeviceNameIsThatOfTheLastRelease(t *testing.T) {
	const recorded = `{"account":"ann","device":"d1"}` // by 1.10.0
	want := deviceName{Account: "ann", ID: "d1"}

	var read deviceName
	if err := json.Unmarshal([]byte(recorded), &read); err != nil || read != want {
		t.Errorf("it is read as %+v, %v", read, err)
	}
	if written, err := json.Marshal(want); err != nil || string(written) != recorded {
		t.Errorf("it is written as %s, %v", written, err)
	}
}
