package setup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/hsm"
)

// LabPolicy has the settings of the lab's tenant, as `policy set` takes them.
const LabPolicy = "allow_reveal=true passkey_rp_id=localhost passkey_origins=" + labPortalURL

// labDir has all that belongs to other people and machines in a real cluster: the safe, the operator, a front-end, and a seed.
const labDir = "/var/lib/strongroom-lab"

// labOperator has the key of the lab's operator.
const labOperator client.Folder = labDir + "/admin"

const labInstructions = `The lab runs. Ask it whether this is really alice. A code works once:

  oathtool --totp -b @LAB/alice.seed | strongroom account verify alice --client-config LAB/web.toml

Look at it as its operator:

  strongroom cluster status --client-config LAB/admin.toml
  strongroom console --client-config LAB/admin.toml
`

// setUpLab creates a cluster of one node, with one account and the portal. It skips each step that an earlier run has done.
func (s *installer) setUpLab() error {
	if cfg, err := config.Read(datadir.DefaultConfig); pathExists(datadir.DefaultConfig) && (err != nil || cfg.Node.ID != "lab") {
		return fmt.Errorf("this machine has a configuration, %s, which the lab must not replace; "+
			"nothing was done", datadir.DefaultConfig)
	}
	if err := errors.Join(os.MkdirAll(labDir, 0o700), os.Chdir(labDir)); err != nil {
		return err
	}
	for _, step := range []struct {
		done bool
		do   func() error
	}{
		{pathExists(datadir.DefaultConfig), s.writeLabFiles},
		{pathExists(nodeData+"/"+datadir.IdentityFile) && !pathExists(nodeData+"/"+datadir.FoundingFile), s.createLabCluster},
		{false, s.startServices},
		{pathExists("alice.seed"), s.createLabAccount},
	} {
		if step.done {
			continue
		}
		if err := step.do(); err != nil {
			return err
		}
	}
	var invitation bytes.Buffer
	if err := s.setUpLabPortal(&invitation); err != nil { // the lab is of use without it
		s.Say("the lab has no portal: %v. Correct that, and run this command again", err)
	}
	_, err := fmt.Fprintf(s.Out, "%s%s\nTo remove it with all its data: apt-get purge strongroom\n", strings.ReplaceAll(labInstructions, "LAB", labDir), &invitation)
	return err
}

func (s *installer) writeLabFiles() error {
	if err := datadir.CheckUnused(nodeData); err != nil {
		return err
	}
	pin := rand.Text() // of both tokens, and of their security officers
	safe, errSafe := SoftToken{Conf: labDir + "/lab.conf", Dir: labDir, PIN: pin}.Create(s.ctx)
	ownConf := filepath.Dir(datadir.DefaultConfig) + "/softhsm2.conf"
	own, err := SoftToken{Conf: ownConf, Dir: moduleData, PIN: pin}.Create(s.ctx)
	if err = errors.Join(errSafe, err); err != nil {
		return err
	}
	cfg := newPackagedConfig("lab", "127.0.0.1", own)
	cfg.API.Listen, cfg.Cluster.Listen = cfg.API.Advertise, cfg.Cluster.Advertise
	_, err = WriteLabClients(labDir, cfg.APIAddress())
	noTrial := func(*config.Config) error { return nil } // the lab has just made this token
	if err = errors.Join(err, writeSafeConfig(labDir+"/safe.toml", safe, []byte(pin), noTrial), datadir.Inherit(moduleData)); err != nil {
		return err
	}
	return s.installConfigAndPIN(cfg, hsm.NewSecret([]byte(pin)))
}

func (s *installer) createLabCluster() error {
	pin, err := os.ReadFile("safe.pin")
	if err == nil {
		_, err = s.runSubcommandQuietly(pin, "init --safe safe.toml --trust-domain lab.internal --operator admin=admin.pub")
	}
	return err
}

func (s *installer) createLabAccount() error {
	authority, err := os.ReadFile(filepath.Join(nodeData, datadir.AuthorityFile))
	if err = errors.Join(err, writeFileOwnedBy(0, 0o644, "admin/"+datadir.AuthorityFile, authority), os.RemoveAll("web")); err != nil {
		return err
	}
	if err := s.awaitFeatureLevel(labOperator, labNode); err != nil {
		return err
	}
	var out string
	for _, command := range []string{
		"policy set lab " + LabPolicy + " --yes --client-config admin.toml",
		"client admit --role frontend --tenant lab --name web --out web --yes --client-config admin.toml",
		"account create alice --client-config web.toml",
		"credential add authenticator alice --issuer Lab --client-config web.toml",
	} {
		if out, err = s.runSubcommandQuietly(nil, command); err != nil {
			return err
		}
	}
	uri, err := url.Parse(strings.TrimSpace(out))
	if err != nil {
		return errors.New("internal error: the new authenticator has no valid otpauth URI") // the cause would quote the seed
	}
	return writeFileOwnedBy(0, 0o600, "alice.seed", []byte(uri.Query().Get("secret")+"\n"))
}

// runSubcommandQuietly shows a command, runs it, and returns its data. It shows its messages only if it fails.
func (s *installer) runSubcommandQuietly(in []byte, command string) (string, error) {
	s.Say("running strongroom %s", command)
	var out, said bytes.Buffer
	quiet := installer{Terminal: &term.Terminal{Err: &said}, ctx: s.ctx}
	err := quiet.runSubcommand(bytes.NewReader(in), &out, strings.Fields(command)...)
	if err != nil {
		_, _ = said.WriteTo(s.Err)
	}
	return out.String(), err
}
