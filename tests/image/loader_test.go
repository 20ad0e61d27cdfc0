//go:build image

package image

import (
	"os"
	"strings"
	"unicode/utf16"

	"strongroom.internal/tests/rig"
)

const installedLoader = "::EFI/BOOT/BOOTX64.EFI"

// lowerLoaderVersion makes the boot loader of a machine that is off seem older, so that the next update replaces it.
func (s *site) lowerLoaderVersion() {
	const present, older = "systemd-boot 2", "systemd-boot 1"
	m := s.machine
	m.shell("mcopy " + bootPartition + " " + installedLoader + " unsigned; sbattach --remove unsigned")
	loader, err := os.ReadFile(m.dir + "/unsigned")
	rig.Check(s.t, err)

	widen := func(text string) string { return string(m.encode(utf16.Encode([]rune(text)))) }
	versions := strings.NewReplacer(present, older, widen(present), widen(older))
	rig.Write(s.t, m.dir+"/unsigned", versions.Replace(string(loader)))

	key := s.dir + "/keys/image"
	m.shell("sbsign --key " + key + ".key --cert " + key + ".crt --output older unsigned")
	m.shell("mcopy -o " + bootPartition + " older " + installedLoader)
}

// expectPresentLoader looks at the disk of a machine that is off.
func (m *machine) expectPresentLoader() {
	m.shell("mcopy " + bootPartition + " " + installedLoader + " renewed; grep -q 'LoaderInfo: systemd-boot 2' renewed")
}
