package rig

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/softhsm"
	"strongroom.internal/hsm/hsmtest/swtpm"
)

// PortalModule is the TPM or the token of a portal. A portal in the test's own process needs a TPM: SoftHSM has one folder for a process.
type PortalModule struct {
	Table   string     // [oidc] and [oidc.module]. The tables of the clients must follow
	Config  string     // a file with only that, for the command that makes keys
	KeysDir string     // its public_keys_dir
	PINFile string     // its pin_file
	TPM     *swtpm.TPM // nil with SoftHSM

	t testing.TB
}

// NewPortalModule makes a module without a key.
func NewPortalModule(t testing.TB, hardware firmwaresim.Hardware) *PortalModule {
	t.Helper()
	dir := t.TempDir()
	m := &PortalModule{t: t, KeysDir: filepath.Join(dir, "portal-keys"), PINFile: filepath.Join(dir, "module.pin")}
	m.Table = fmt.Sprintf("\n[oidc]\npublic_keys_dir = %q\n[oidc.module]\npin_file = %q\n", m.KeysDir, m.PINFile)
	if hardware == firmwaresim.TPM {
		m.TPM = swtpm.New(t)
		m.Table += fmt.Sprintf("kind = \"tpm\"\npath = %q\n", m.TPM.Path)
	} else {
		conf := Write(t, filepath.Join(dir, "softhsm2.conf"), "directories.tokendir = "+t.TempDir()+"\nlog.level = ERROR\n")
		Write(t, m.PINFile, softhsm.UserPIN)
		Shell(t, dir, "SOFTHSM2_CONF=softhsm2.conf softhsm2-util --init-token --free --label portal --pin "+softhsm.UserPIN+" --so-pin "+softhsm.OfficerPIN)
		m.Table += fmt.Sprintf("kind = \"pkcs11\"\npath = %q\ntoken_label = \"portal\"\nsofthsm2_conf = %q\n", softhsm.Library, conf)
	}
	m.Config = Write(t, filepath.Join(dir, "portal.toml"), m.Table)
	return m
}

// PortalKey is what `strongroom connect portal key` prints.
type PortalKey struct {
	File      string    `json:"file"`
	ID        string    `json:"kid"`
	SignsFrom time.Time `json:"signs_from"`
}

// MakeKey runs the program, which makes the first key or plans the next one.
func (m *PortalModule) MakeKey(flags ...string) (key PortalKey) {
	m.t.Helper()
	arguments := append([]string{"connect", "portal", "key", "--output", "json", "--config", m.Config}, flags...)
	command, messages := exec.CommandContext(m.t.Context(), Binary(m.t), arguments...), new(strings.Builder)
	command.Stderr = messages
	answer, err := command.Output()
	if err != nil {
		m.t.Fatalf("making a key: %v: %s%s", err, answer, messages)
	}
	Check(m.t, json.Unmarshal(answer, &key))
	return key
}

// OIDCInModule is OIDC with the key in a module.
func OIDCInModule(t testing.TB, hardware firmwaresim.Hardware) string {
	t.Helper()
	m := NewPortalModule(t, hardware)
	m.MakeKey()
	return m.Table
}
