package setup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/bootstrap"
	"strongroom.internal/cluster/text"
	"strongroom.internal/hsm"
)

// chooseForPairing returns the configuration of a node that waits for an operator. It asks only what it can't find out.
func (s *installer) chooseForPairing() (cfg *config.Config, pin *hsm.Secret, err error) {
	hostname, _ := os.Hostname()
	id := cmp.Or(s.ID, newNodeID(hostname))
	if err := config.CheckID(id); err != nil {
		return nil, nil, fmt.Errorf("--id: %w", err)
	}
	host := s.Address
	if host == "" {
		if host, err = s.findOwnAddress(hostname); err != nil {
			return nil, nil, err
		}
	}
	if err := config.CheckHost(host); err != nil {
		return nil, nil, fmt.Errorf("--address: %w; give it without a port", err)
	}
	m, err := s.findOwnModule()
	if err != nil {
		return nil, nil, err
	}
	if m.Kind == config.TPM {
		m.ApprovalKey = approvalKey
		pin, err = readOrDrawTPMPIN()
		err = errors.Join(err, bootstrap.ProvideApprovalKey(m))
	} else if pin, err = s.SecretOr(term.UserPINFile, s.PIN, "User PIN of this node"); err == nil {
		err = s.askWhetherNetworked(&m)
	}
	if s.Backup.To == "" {
		s.Backup.To = backupFolder
	}
	s.Say("this node is %s at %s, with the module %s. Its backups go to: %s", id, host, m.Path, s.Backup.To)
	return newPackagedConfig(id, host, m), pin, err
}

var notInNodeID = text.NewPattern(`[^a-z0-9-]+`)

// newNodeID adds four random letters to the host's name. A cluster never takes an id twice, and a replacement often has the name of the
// machine before it.
func newNodeID(hostname string) string {
	short, _, _ := strings.Cut(strings.ToLower(hostname), ".")
	short = notInNodeID.ReplaceAllString(short, "-")
	return cmp.Or(strings.Trim(short[:min(len(short), 50)], "-"), "node") + "-" + strings.ToLower(rand.Text()[:4])
}

// findOwnAddress prefers a name that resolves to this machine, then its only address.
func (s *installer) findOwnAddress(hostname string) (string, error) {
	own, err := listOwnAddresses()
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(s.ctx, dialTimeout)
	defer cancel()
	if name, err := net.DefaultResolver.LookupCNAME(ctx, hostname); err == nil {
		name = strings.TrimSuffix(name, ".")
		resolved, _ := net.DefaultResolver.LookupHost(ctx, name)
		// A name without a domain is often known only to its own machine.
		if strings.Contains(name, ".") && slices.ContainsFunc(resolved, func(address string) bool { return slices.Contains(own, address) }) {
			return name, nil
		}
	}
	if name := readNameServers().findOwnName(s.ctx, hostname, s.findFullName(hostname), own); name != "" {
		return name, nil
	}
	if len(own) == 1 {
		return own[0], nil
	}
	if len(own) > 1 {
		s.Say("this machine has the addresses %s", strings.Join(own, ", "))
	}
	return s.askUntilValid(hostQuestion, "", config.CheckHost)
}

// findFullName returns the name that `hostname --fqdn` shows, or "". Only Go's own resolver reads it from /etc/hosts.
func (s *installer) findFullName(hostname string) string {
	ctx, cancel := context.WithTimeout(s.ctx, dialTimeout)
	defer cancel()
	name, _ := (&net.Resolver{PreferGo: true}).LookupCNAME(ctx, hostname)
	return name
}

// listOwnAddresses lists the IPv4 addresses that other machines can reach, or else those of IPv6.
func listOwnAddresses() ([]string, error) {
	all, err := net.InterfaceAddrs()
	var four, six []string
	for _, a := range all {
		prefix, err := netip.ParsePrefix(a.String())
		switch address := prefix.Addr(); {
		case err != nil || !address.IsGlobalUnicast():
		case address.Is4():
			four = append(four, address.String())
		default:
			six = append(six, address.String())
		}
	}
	if four == nil {
		return six, err
	}
	return four, err
}

// findOwnModule takes a TPM without a question if the machine has no token.
func (s *installer) findOwnModule() (config.Module, error) {
	var found []config.Module
	for _, path := range usualModulePaths {
		modules, _ := listModulesAt(path) // chooseModule shows the errors
		found = append(found, modules...)
	}
	if len(found) == 1 && found[0].Kind == config.TPM {
		return found[0], nil
	}
	return s.chooseModule("this node", config.Module{})
}

// readOrDrawTPMPIN keeps the PIN of an earlier run, because the TPM may have keys that need it.
func readOrDrawTPMPIN() (*hsm.Secret, error) {
	const leastForTPM = 16
	if pin, err := config.ReadSecret(modulePIN, "the PIN", leastForTPM, 255); err == nil {
		return pin, nil
	}
	return hsm.NewSecret([]byte(rand.Text())), nil
}

// pair runs the command that shows the pairing code, and waits.
func (s *installer) pair() error {
	return s.runSubcommand(s.In, s.Out, append([]string{"pair"}, s.PairFlags...)...)
}
