package firmwaresim

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"github.com/google/go-tpm/tpm2/transport"

	"strongroom.internal/firmware-sim/firmware"
)

// ErrNotMeasured: the rack's chassis don't have images.
var ErrNotMeasured = errors.New("this rack doesn't measure what it boots; make one with --measured")

// These are in the folder of a chassis with images. The firmware makes bootedLink point to the slot that it has booted.
const (
	bootedLink    = "booted"
	eventLogFile  = "measurements" // what the firmware has measured, in the format of the TCG
	uncheckedFile = "unchecked"    // is there while the check of signatures is turned off
)

func (c *Chassis) imageSlots() []firmware.Image {
	return []firmware.Image{firmware.Image(c.path("slot-a")), firmware.Image(c.path("slot-b"))}
}

// bootedImage is the image that runs, or ran last.
func (c *Chassis) bootedImage() firmware.Image { return firmware.Image(c.path(bootedLink)) }

// runFirmware has the firmware choose an image and measure it. The TPM has just got power. The caller holds mu.
func (c *Chassis) runFirmware() error {
	vendor, err := c.rack.loadVendorKey()
	if err != nil {
		return err
	}
	_, unchecked := os.Stat(c.path(uncheckedFile))
	return c.tpm.withTransport(func(t transport.TPM) error {
		i, log, refused, err := firmware.Board{
			TPM: t, Slots: c.imageSlots(), Vendor: &vendor.PublicKey, Unchecked: unchecked == nil,
		}.Boot()
		if refused != nil {
			c.rack.printProgress("%s: %v", c.ID(), refused)
		}
		if err != nil {
			return err
		}
		if err := os.Remove(c.path(bootedLink)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return errors.Join(os.Symlink(string(i), c.path(bootedLink)), os.WriteFile(c.path(eventLogFile), log, 0o600))
	})
}

// sealPIN has the TPM seal the PIN of the token, or one for the keys that the TPM gets: it opens on images of the vendor
// only.
func (c *Chassis) sealPIN(ctx context.Context) error {
	pin, err := rand.Text(), error(nil)
	if c.chip == nil {
		pin, err = readLine(c.PINFile())
	}
	if err == nil {
		err = c.boot(ctx)
	}
	if err == nil {
		_, err = c.rack.Run(ctx, pin, "module", "seal-pin", "--config", c.ConfigFile())
	}
	return errors.Join(err, c.tpm.shutDown())
}

// Update puts the rack's program into the slot that isn't in use, in an image that the vendor has signed. A chassis
// that wasn't off starts again with it.
func (c *Chassis) Update(ctx context.Context) error {
	if !c.rack.measured {
		return fmt.Errorf("updating %s: %w", c.ID(), ErrNotMeasured)
	}
	off := c.Power() == Off
	err := c.PowerOff()
	if err == nil {
		err = c.writeImage()
	}
	if err != nil {
		return fmt.Errorf("updating %s: %w", c.ID(), err)
	}
	if off {
		return nil
	}
	return c.PowerOn(ctx)
}

func (c *Chassis) writeImage() error {
	vendor, err := c.rack.loadVendorKey()
	if err != nil {
		return err
	}
	slots := c.imageSlots()
	a, _ := slots[0].Version() // 0: it is empty
	b, _ := slots[1].Version()
	idle := slots[0]
	if a > b {
		idle = slots[1]
	}
	if err := os.Remove(c.path(uncheckedFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return idle.Write(c.rack.binary, max(a, b)+1, vendor)
}

// hasOutdatedImages says whether the rack's program was built after the chassis got its images.
func (c *Chassis) hasOutdatedImages() bool {
	built, err := os.Stat(c.rack.binary)
	for _, i := range c.imageSlots() {
		updated, none := os.Stat(i.Program())
		if err != nil || none == nil && !built.ModTime().After(updated.ModTime()) {
			return false
		}
	}
	return c.rack.measured
}

// Tamper makes the program in the image that was booted one byte longer, and turns the check of signatures off. The
// chassis has to be off.
func (c *Chassis) Tamper() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := ErrNotMeasured
	if c.isOn() {
		err = ErrOn
	} else if c.rack.measured {
		var program *os.File
		if program, err = os.OpenFile(c.bootedImage().Program(), os.O_APPEND|os.O_WRONLY, 0); err == nil {
			_, err = program.Write([]byte{0})
			err = errors.Join(err, program.Close(), os.WriteFile(c.path(uncheckedFile), nil, 0o600))
		}
	}
	if err != nil {
		return fmt.Errorf("tampering with %s: %w", c.ID(), err)
	}
	return nil
}

// OpenCase opens the case. A switch in it cuts the power, and destroys all keys in the token and in the TPM.
func (c *Chassis) OpenCase(ctx context.Context) error {
	err := c.Kill()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && !c.TokenIn() {
		err = ErrNoToken
	}
	if err == nil && c.chip == nil {
		err = errors.Join(os.RemoveAll(c.path(tokenDir)), os.Mkdir(c.path(tokenDir), 0o700))
		if err == nil {
			err = c.initToken(ctx)
		}
	}
	if err == nil && c.tpm != nil {
		err = c.tpm.powerOn(ctx)
		if err == nil {
			err = errors.Join(c.tpm.withTransport(firmware.Clear), c.tpm.shutDown())
		}
	}
	if err != nil {
		return fmt.Errorf("opening the case of %s: %w", c.ID(), err)
	}
	return nil
}

// vendorFile has the key that signs images.
const vendorFile = "vendor.pem"

func (r *Rack) generateVendorKey() error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	der := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	return os.WriteFile(r.path(vendorFile), der, 0o600)
}

func (r *Rack) loadVendorKey() (*rsa.PrivateKey, error) {
	text, err := os.ReadFile(r.path(vendorFile))
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s has no key", vendorFile)
	}
	return x509.ParsePKCS1PrivateKey(block.Bytes)
}
