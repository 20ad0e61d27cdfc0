package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
)

const softHSM = "/usr/lib/softhsm/libsofthsm2.so"

// usualModulePaths are where vendors install their libraries, and where Linux has the TPM.
var usualModulePaths = []string{
	"/opt/nfast/toolkits/pkcs11/libcknfast.so", "/usr/safenet/lunaclient/lib/libCryptoki2_64.so", "/dev/tpmrm0", softHSM,
}

// listModulesAt lists the tokens of a library, or the TPM at a path.
func listModulesAt(path string) (found []config.Module, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Mode()&(fs.ModeDevice|fs.ModeSocket) != 0 {
		return []config.Module{{Kind: config.TPM, Path: path}}, nil
	}
	tokens, err := pkcs11.Tokens(path)
	for _, token := range tokens {
		m := config.Module{Kind: config.PKCS11, Path: path, TokenLabel: token.Label, Serial: token.Serial}
		if filepath.Base(path) == filepath.Base(softHSM) {
			m.SoftHSM2Conf = cmp.Or(os.Getenv("SOFTHSM2_CONF"), "/etc/softhsm/softhsm2.conf")
		}
		found = append(found, m)
	}
	slices.SortFunc(found, func(a, b config.Module) int { return cmp.Compare(a.TokenLabel, b.TokenLabel) })
	return found, err
}

// chooseModule offers what it finds. If the node has a module already, it offers the others of that kind.
func (s *installer) chooseModule(of string, taken config.Module) (config.Module, error) {
	var offered []config.Module
	offer := func(path string) error {
		found, err := listModulesAt(path)
		for _, m := range found {
			if slices.Contains(offered, m) || taken.Kind != "" && (m.Kind != taken.Kind || m.Path == taken.Path && m.Serial == taken.Serial) {
				continue
			}
			offered = append(offered, m)
			name := fmt.Sprintf("token %q, serial %s", m.TokenLabel, m.Serial)
			if m.Kind == config.TPM {
				name = "TPM"
			} else if m.SoftHSM2Conf != "" {
				name += ", in software"
			}
			fmt.Fprintf(s.Err, "  %d  %s (%s)\n", len(offered), name, m.Path)
		}
		return err
	}
	for _, path := range append([]string{taken.Path}, usualModulePaths...) {
		if err := offer(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.Say("%s: %v", path, err)
		}
	}
	for {
		if len(offered) == 0 {
			s.Say("found no token and no TPM for %s. Initialise a token with its vendor's tool first. To try Strongroom without "+
				"hardware, run `strongroom setup --lab`, or see \"SoftHSM\" in hsm.md", of)
		}
		number := 0
		_, err := s.askUntilValid("Module of "+of+": its number, or the path of another PKCS#11 library or TPM", "", func(answer string) error {
			if number, _ = strconv.Atoi(answer); filepath.IsAbs(answer) {
				return offer(answer)
			}
			if number < 1 || number > len(offered) {
				return errors.New("give a number from the list, or an absolute path")
			}
			return nil
		})
		if err != nil {
			return config.Module{}, err
		}
		if number > 0 {
			return offered[number-1], nil
		}
	}
}

// askModuleAndPIN has the person choose a module, and asks for its PIN. A TPM gets a random one.
func (s *installer) askModuleAndPIN(of string, taken config.Module) (config.Module, *hsm.Secret, error) {
	m, err := s.chooseModule(of, taken)
	if err != nil {
		return m, nil, err
	}
	if m.Kind == config.PKCS11 {
		pin, err := s.SecretOr(term.UserPINFile, s.PIN, "User PIN of "+of)
		return m, pin, err
	}
	_, err = s.askUntilValid("File with the cluster's approval key (see tpm.md)", "approval.pub", func(path string) (err error) {
		if m.ApprovalKey, err = filepath.Abs(path); err == nil {
			_, err = (&config.Config{Module: m}).ApprovalKey()
		}
		return err
	})
	return m, hsm.NewSecret([]byte(rand.Text())), err
}

// writeModuleSandboxDropIn opens the sandbox of the module's service as far as this module needs it.
func (s *installer) writeModuleSandboxDropIn(m config.Module) error {
	unit := "# Written by strongroom setup.\n[Service]\n"
	if m.Network {
		unit += "PrivateNetwork=no\nIPAddressDeny=\nRestrictAddressFamilies=AF_INET AF_INET6\n"
	}
	if strings.HasPrefix(m.Path, "/dev/") {
		unit += "DeviceAllow=" + m.Path + " rw\n"
	}
	if path := findSoftHSMTokenDir(m); path != "" {
		unit += "SupplementaryGroups=softhsm\nReadWritePaths=" + path + "\n"
		if err := os.Lchown(path, s.moduleUID, -1); err != nil {
			return err
		}
	}
	dir := filepath.Dir(moduleDropIn)
	return errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755), writeFileOwnedBy(0, 0o644, moduleDropIn, []byte(unit)))
}

var uuid = text.NewPattern(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// findSoftHSMTokenDir finds the files of a SoftHSM token; empty for other modules. The name of the folder is a UUID that ends with the
// serial number. All users of SoftHSM can make folders there, and another name could add lines to the unit of a service.
func findSoftHSMTokenDir(m config.Module) string {
	dir := datadir.TokenDir(m.SoftHSM2Conf)
	if dir == "" || m.Serial == "" {
		return ""
	}
	all, _ := os.ReadDir(dir)
	for _, e := range all {
		if e.IsDir() && uuid.MatchString(e.Name()) && strings.HasSuffix(strings.ReplaceAll(e.Name(), "-", ""), m.Serial) {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}
