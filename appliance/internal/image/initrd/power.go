package initrd

import (
	"encoding/binary"
	"io"
	"log"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// inputEvent is the kernel's struct input_event.
type inputEvent struct {
	Time       unix.Timeval
	Type, Code uint16
	Value      int32
}

const (
	powerKey   = 116 // KEY_POWER
	keyPressed = 1
)

// WatchPowerButtons has each press of an ACPI power button call powerOff. Hypervisors and BMCs press them too.
// Linux drops a press for which nobody listens, so this loads the drivers and opens the buttons before it returns.
func WatchPowerButtons(powerOff func() error) {
	if err := run("modprobe", "-a", "button", "evdev"); err != nil {
		log.Printf("loading the power button's drivers: %v", err)
	}

	for _, folder := range glob("/sys/class/input/event*") {
		if readOrEmpty(folder+"/device/name") != "Power Button\n" {
			continue
		}
		events, err := os.Open("/dev/input/" + filepath.Base(folder))
		if err != nil {
			log.Printf("opening the power button: %v", err)
			continue
		}
		go obeyPowerButton(events, powerOff)
	}
}

// allowPowerOff lets the power button end a boot that is stuck. No disk is mounted for writing yet.
var allowPowerOff = sync.OnceFunc(func() {
	WatchPowerButtons(func() error { return unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF) })
})

func obeyPowerButton(events *os.File, powerOff func() error) {
	defer events.Close()

	for {
		if err := awaitPowerKey(events); err != nil {
			log.Printf("reading the power button: %v", err)
			return
		}

		log.Print("shutting down, because the power button was pressed")
		if err := powerOff(); err != nil {
			log.Printf("shutting down: %v", err)
		}
	}
}

func awaitPowerKey(events io.Reader) error {
	for {
		var event inputEvent
		if err := binary.Read(events, binary.NativeEndian, &event); err != nil {
			return err
		}
		if event.Type == unix.EV_KEY && event.Code == powerKey && event.Value == keyPressed {
			return nil
		}
	}
}
