package connect

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/pkcs11"
	"strongroom.internal/hsm/tpm"
)

// oidcModuleSettings is the portal's table [oidc.module].
type oidcModuleSettings struct {
	// The kind of hardware. Limits: `tpm` or `pkcs11`. Required.
	Kind string `toml:"kind"`
	// The TPM's device, or the vendor's PKCS#11 library. Default: for a TPM, `/dev/tpmrm0`. Limits: an absolute path.
	Path string `toml:"path"`
	// The file with the PIN. For a TPM, `strongroom connect portal key` generates it. Limits: one line of up to 255
	// bytes, mode 600. Required.
	PINFile string `toml:"pin_file" path:""`
	// The token's label. A token needs this, `serial`, or both. Limits: not for a TPM.
	TokenLabel string `toml:"token_label"`
	// The token's serial number. Limits: not for a TPM.
	Serial string `toml:"serial"`
	// Arguments for a library that wants some when it is initialised, such as NSS. Limits: not for a TPM.
	InitArgs string `toml:"init_args"`
	// The value of `SOFTHSM2_CONF`, for virtual hardware. Limits: not for a TPM.
	SoftHSM2Conf string `toml:"softhsm2_conf" path:""`

	ownerPasswordFile string // from the command line: a running portal doesn't need it
}

const (
	// DefaultTPM is the device that several programs can use at once.
	DefaultTPM = "/dev/tpmrm0"
	// PortalTPMDropIn gives the portal's service the TPM once PortalTPMDropInLink points to it. The package makes no such link, because
	// the machine's TPM may be that of a node.
	PortalTPMDropIn     = "/usr/share/strongroom/portal-tpm.conf"
	PortalTPMDropInLink = "/etc/systemd/system/strongroom-connect@portal.service.d/portal-tpm.conf"

	maxModulePIN = 255
)

// newKeySource checks the settings of the keys, and reads no file.
func (s *oidcSettings) newKeySource(report config.Report) oidc.KeySource {
	source := oidc.KeySource{File: s.TokenKeysFile, Folder: s.PublicKeysDir}
	source.HasES256 = slices.ContainsFunc(s.Clients, func(c oidcClientSettings) bool { return c.TokenAlgorithm == string(jose.ES256) })
	switch {
	case s.Module != nil:
		source.OpenModule = s.Module.openModule
		s.Module.checkSettings(report.Table("module"))
		if s.PublicKeysDir == "" {
			report.Addf(`public_keys_dir: is needed with [oidc.module]: a folder for the public keys of all portals, such as "portal-keys"`)
		}
	case s.PublicKeysDir != "":
		report.Addf("public_keys_dir: needs the table [oidc.module]")
	case s.TokenKeysFile == "":
		report.Addf(`token_keys_file: is needed, unless there is a table [oidc.module]. See "The signing key" in oidc.md`)
	}
	return source
}

// openTokenKeys loads the keys that sign ID tokens, and reports any problem.
// It returns nil if their settings are invalid.
func (s *oidcSettings) openTokenKeys(report config.Report, log hclog.Logger) *oidc.TokenKeys {
	before := report.Count()
	source := s.newKeySource(report)
	if report.Count() > before {
		return nil
	}
	if s.Module != nil {
		if pin, err := s.Module.readPIN(); err != nil {
			report.Table("module").Add(err)
		} else {
			pin.Destroy()
		}
	}
	keys, err := source.Open(log)
	report.Add(err)
	return keys
}

func (s *oidcModuleSettings) checkSettings(report config.Report) {
	switch s.Kind {
	case config.TPM:
		s.Path = cmp.Or(s.Path, DefaultTPM)
		if s.TokenLabel+s.Serial+s.InitArgs+s.SoftHSM2Conf != "" {
			report.Addf(`token_label, serial, init_args and softhsm2_conf need kind = "pkcs11"`)
		}
	case config.PKCS11:
		if s.TokenLabel == "" && s.Serial == "" {
			report.Addf("token_label: is needed, or serial")
		}
	default:
		report.Addf(`kind: must be "tpm" or "pkcs11", not %q`, s.Kind)
		return
	}
	if !filepath.IsAbs(s.Path) {
		report.Addf("path: must be the absolute path of the TPM or of the PKCS#11 library, not %q", s.Path)
	}
	if s.PINFile == "" {
		report.Addf("pin_file: is needed; for a TPM, `strongroom connect portal key` makes the file")
	}
}

func (s *oidcModuleSettings) readPIN() (*hsm.Secret, error) {
	pin, err := config.ReadConnectorSecret(s.PINFile, "the PIN", 1, maxModulePIN)
	if err != nil {
		return nil, fmt.Errorf("pin_file: %w", err)
	}
	return pin, nil
}

func (s *oidcModuleSettings) readOwnerPassword() (*hsm.Secret, error) {
	password, err := config.ReadOwnerPassword(s.ownerPasswordFile)
	if err != nil {
		return nil, fmt.Errorf("--owner-password-file: %w", err)
	}
	return password, nil
}

func (s *oidcModuleSettings) openModule() (hsm.SigningModule, error) {
	if s.Kind == config.TPM {
		return tpm.OpenSigningModule(tpm.Config{Path: s.Path, PIN: s.readPIN, OwnerPassword: s.readOwnerPassword})
	}
	if s.SoftHSM2Conf != "" {
		if err := os.Setenv("SOFTHSM2_CONF", s.SoftHSM2Conf); err != nil {
			return nil, fmt.Errorf("softhsm2_conf: %w", err)
		}
	}
	return pkcs11.OpenSigningModule(pkcs11.Config{
		Module: s.Path, InitArgs: s.InitArgs, TokenLabel: s.TokenLabel, TokenSerial: s.Serial, PIN: s.readPIN,
	})
}

func (s *oidcModuleSettings) isTPMWithoutPIN() bool {
	_, err := os.Lstat(s.PINFile)
	return s.Kind == config.TPM && errors.Is(err, fs.ErrNotExist)
}

// ensureTPMPIN makes the PIN of a TPM if there is none. Its file gets the owner of another secret, which the service can read.
func (s *oidcModuleSettings) ensureTPMPIN(otherSecret string) error {
	if !s.isTPMWithoutPIN() {
		return nil
	}
	if err := durable.WriteFile(s.PINFile, []byte(rand.Text()+rand.Text()+"\n"), 0o600); err != nil {
		return err
	}
	if info, err := os.Stat(otherSecret); err == nil && os.Geteuid() == 0 {
		return os.Chown(s.PINFile, int(platform.OwnerOf(info).UID), -1)
	}
	return nil
}

// CheckPortalTPM says why a portal can't have its keys in this TPM. It changes nothing.
func CheckPortalTPM(path string) error {
	module, err := tpm.OpenSigningModule(tpm.Config{Path: path})
	if err != nil {
		return err
	}
	return errors.Join(module.CheckFitness(), module.Close())
}

// PortalKeyRequest says what MakePortalKey does.
type PortalKeyRequest struct {
	Config            string        // the path of the portal's configuration
	KeepExisting      bool          // a module that has a key gets no other
	Delay             time.Duration // until the key signs, if another one does now; 0: oidc.DefaultKeyDelay
	OwnerPasswordFile string        // of a TPM; may be empty
}

// PortalKey is the newest key of a portal's module.
type PortalKey struct {
	oidc.Planned
	IsNew bool `json:"new"`
	oidc.ModuleSpeed
}

// readKeySettings reads only the settings that the keys in a module depend on.
func readKeySettings(path string) (settings portalSettings, source oidc.KeySource, _ error) {
	report, err := config.Decode(path, &settings, "secret_file", "oidc")
	if err != nil {
		return settings, source, err
	}
	if settings.OIDC == nil || settings.OIDC.Module == nil {
		report.Addf(`oidc.module: is needed, unless you name the FILE of token_keys_file. See "The signing key" in oidc.md`)
	} else {
		source = settings.OIDC.newKeySource(report.Table("oidc"))
	}
	return settings, source, report.Err()
}

// FindPortalKeyFile returns the file in public_keys_dir whose keys this machine's module has, or nothing. It changes nothing.
func FindPortalKeyFile(configPath string) (string, error) {
	settings, source, err := readKeySettings(configPath)
	if err != nil {
		return "", term.WithExit(term.ExitConfig, err)
	}
	if settings.OIDC.Module.isTPMWithoutPIN() {
		return "", nil
	}
	return source.FindModuleKeyFile()
}

// MakePortalKey makes the first key in a portal's module or plans the next one, and measures the module.
func MakePortalKey(request PortalKeyRequest) (key PortalKey, _ error) {
	settings, source, err := readKeySettings(request.Config)
	if err != nil {
		return key, term.WithExit(term.ExitConfig, err)
	}
	settings.OIDC.Module.ownerPasswordFile = request.OwnerPasswordFile
	if err := settings.OIDC.Module.ensureTPMPIN(settings.SecretFile); err != nil {
		return key, fmt.Errorf("oidc.module: pin_file: %w", err)
	}
	plan := oidc.KeyPlan{Delay: cmp.Or(request.Delay, oidc.DefaultKeyDelay), KeepExisting: request.KeepExisting}
	if key.Planned, key.IsNew, err = source.PlanModuleKey(plan, time.Now()); err != nil {
		return key, err
	}
	keys, err := source.Open(hclog.NewNullLogger())
	if err == nil {
		key.ModuleSpeed, err = keys.MeasureModule()
	}
	return key, err
}
