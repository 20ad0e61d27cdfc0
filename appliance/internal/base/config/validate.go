package config

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

var (
	nodeIDPattern   = text.NewPattern(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	hostNamePattern = text.NewPattern(`^[a-zA-Z0-9]([a-zA-Z0-9.-]{0,251}[a-zA-Z0-9])?$`)
)

const maxNames = 16

// CheckID refuses what can't be the id of a node.
func CheckID(id string) error {
	if !nodeIDPattern.MatchString(id) {
		return fmt.Errorf("%q is not valid: use 1 to 63 lower-case letters, digits and inner hyphens", id)
	}
	return nil
}

// CheckHost refuses what can't be the name of a machine.
func CheckHost(name string) error {
	if net.ParseIP(name) == nil && !hostNamePattern.MatchString(name) {
		return fmt.Errorf("%q is neither a host name nor an IP address", name)
	}
	return nil
}

// Validate checks the values, without looking at the disk, and reports everything that is wrong, joined.
func (c *Config) Validate() error {
	var p problems
	p.checkPresent("node.id", c.Node.ID)
	if err := CheckID(c.Node.ID); c.Node.ID != "" && err != nil {
		p.add("node.id: %w", err)
	}
	p.checkPresent("node.data_dir", c.Node.DataDir)
	p.checkAbsolutePath("node.data_dir", c.Node.DataDir)
	p.checkListener("cluster", c.Cluster.Listen, c.Cluster.Advertise)
	p.checkListener("api", c.API.Listen, c.API.Advertise)
	for _, peer := range c.Cluster.Peers {
		id, address, _ := strings.Cut(peer, "=")
		if p.checkHostPort("cluster.peers", address); !nodeIDPattern.MatchString(id) {
			p.add("cluster.peers: %q must be the id of a node, = and its address, such as \"n2=192.0.2.2:7301\"", peer)
		}
	}
	if len(c.API.Names) > maxNames {
		p.add("api.names: has %d names, but the limit is %d", len(c.API.Names), maxNames)
	}
	for _, name := range c.API.Names {
		if err := CheckHost(name); err != nil {
			p.add("api.names: %w", err)
		}
	}
	listeners := [][2]string{
		{"cluster.listen", c.Cluster.Listen},
		{"api.listen", c.API.Listen},
		{"api.metrics_listen", c.API.MetricsListen},
		{"audit.public_listen", c.Audit.PublicListen},
	}
	for _, l := range listeners[2:] {
		if l[1] != "" {
			p.checkHostPort(l[0], l[1])
		}
	}
	for i, l := range listeners {
		for _, other := range listeners[:i] {
			if l[1] != "" && l[1] == other[1] {
				p.add("%s: the same as %s; each listener needs an address of its own", l[0], other[0])
			}
		}
	}
	if c.Cluster.Heartbeat < 20*time.Millisecond || c.Cluster.Heartbeat > time.Minute {
		p.add("cluster.heartbeat: %v is not between 20ms and 1m", c.Cluster.Heartbeat)
	}
	c.Module.validate(&p, c.credentials != "")
	p.checkAbsolutePath("boot.tpm", c.Boot.TPM)
	p.checkAbsolutePath("boot.image_key", c.Boot.ImageKey)
	p.checkAbsolutePath("boot.approvals", c.Boot.Approvals)
	p.checkOneOf("log.level", c.Log.Level, "trace", "debug", "info", "warn", "error")
	p.checkOneOf("log.format", c.Log.Format, "text", "json")
	p.checkRange("limits.requests_in_flight", c.Limits.RequestsInFlight, 1, 1<<20)
	p.checkRange("limits.wrong_codes", c.Limits.WrongCodes, 1, 1<<30)
	p.checkRange("limits.cache_mib", c.Limits.CacheMiB, 1, 1<<20)
	p.checkRange("limits.min_free_mib", c.Limits.MinFreeMiB, 1, 1<<20)
	p.checkAbsolutePath("place.mmdb", c.Place.MMDB)
	c.Backup.validate(&p)
	return errors.Join(p...)
}

// Check reports what is wrong with the table backup, without looking at the disk.
func (b *Backup) Check() error {
	var p problems
	b.validate(&p)
	return errors.Join(p...)
}

func (b *Backup) validate(p *problems) {
	if bucket, remote := strings.CutPrefix(b.To, "s3://"); !remote {
		p.checkAbsolutePath("backup.to", b.To)
	} else if bucket == "" || b.KeyFile == "" {
		p.add("backup.to: S3 needs the name of a bucket, as in s3://BUCKET/PREFIX, and backup.key_file")
	}
	if b.Every < time.Second {
		p.add("backup.every: %v is less than a second", b.Every)
	}
	p.checkRange("backup.keep", b.Keep, 1, 10_000)
	if u, err := url.Parse(b.Endpoint); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		p.add("backup.endpoint: %q is not a URL, such as https://s3.eu-central-1.amazonaws.com", b.Endpoint)
	}
	p.checkAbsolutePath("backup.key_file", b.KeyFile)
}

func (m *Module) validate(p *problems, credentials bool) {
	p.checkOneOf("module.kind", m.Kind, PKCS11, TPM)
	p.checkPresent("module.path", m.Path)
	p.checkAbsolutePath("module.path", m.Path)
	if m.Kind == TPM {
		for _, k := range [][2]string{
			{"init_args", m.InitArgs},
			{"token_label", m.TokenLabel},
			{"serial", m.Serial},
			{"softhsm2_conf", m.SoftHSM2Conf},
		} {
			if k[1] != "" {
				p.add("module.%s: is for PKCS#11 tokens; leave it out for a TPM", k[0])
			}
		}
		p.checkPresent("module.approval_key", m.ApprovalKey)
		p.checkAbsolutePath("module.approval_key", m.ApprovalKey)
		p.checkAbsolutePath("module.owner_password_file", m.OwnerPasswordFile)
	} else {
		m.validateToken(p, credentials)
	}
	p.checkAbsolutePath("module.pin_file", m.PINFile)
	p.checkAbsolutePath("module.socket", m.Socket)
	p.checkRange("module.sessions", m.Sessions, 0, 4096)
	p.checkRange("module.resident", m.Resident, 0, 1<<24)
}

func (m *Module) validateToken(p *problems, credentials bool) {
	switch {
	case m.TokenLabel == "" && m.Serial == "":
		p.add("module.token_label: it or module.serial is needed to find the token")
	}
	if len(m.TokenLabel) > 32 {
		p.add("module.token_label: longer than the 32 bytes of a PKCS#11 label")
	}
	if len(m.Serial) > 16 {
		p.add("module.serial: longer than the 16 bytes of a PKCS#11 serial number")
	}
	if m.PINFile == "" && !credentials && m.Socket == "" { // with a socket, only the module's service needs the PIN
		p.add("module.pin_file: is needed, or a systemd credential named pin (LoadCredentialEncrypted=pin:…)")
	}
	if m.ApprovalKey != "" {
		p.add("module.approval_key: is for a TPM; leave it out for a PKCS#11 token")
	}
	if m.OwnerPasswordFile != "" {
		p.add("module.owner_password_file: is for a TPM; leave it out for a PKCS#11 token")
	}
	if m.NeverBorrow {
		p.add("module.never_borrow: is for a TPM; leave it out for a PKCS#11 token")
	}
	p.checkAbsolutePath("module.softhsm2_conf", m.SoftHSM2Conf)
}

// problems gathers what is wrong.
type problems []error

func (p *problems) add(format string, args ...any) { *p = append(*p, fmt.Errorf(format, args...)) }

func (p *problems) checkPresent(key, value string) {
	if value == "" {
		p.add("%s: is needed", key)
	}
}

func (p *problems) checkAbsolutePath(key, value string) {
	switch {
	case value == "" || filepath.IsAbs(value):
	case strings.HasSuffix(key, "_file") && textfile.MayBeSecret(value):
		p.add("%s: is not an absolute path; give the name of a file, not the secret itself", key)
	default:
		p.add("%s: %q is not an absolute path", key, value)
	}
}

func (p *problems) checkRange(key string, value, least, most int) {
	if value < least || value > most {
		p.add("%s: %d is not between %d and %d", key, value, least, most)
	}
}

func (p *problems) checkOneOf(key, value string, allowed ...string) {
	if !slices.Contains(allowed, value) {
		p.add("%s: %q is not one of %s", key, value, strings.Join(allowed, ", "))
	}
}

func (p *problems) checkHostPort(key, value string) {
	_, port, err := net.SplitHostPort(value)
	if err != nil {
		p.add("%s: %q is not host:port", key, value)
		return
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		p.add("%s: port %q is not between 1 and 65535", key, port)
	}
}

// checkListener checks a listener and what others dial, which must be an address that they can dial.
func (p *problems) checkListener(section, listen, advertise string) {
	p.checkPresent(section+".listen", listen)
	if listen != "" {
		p.checkHostPort(section+".listen", listen)
	}
	key, dialled := section+".advertise", advertise
	if advertise != "" {
		p.checkHostPort(key, advertise)
	} else {
		dialled = listen
	}
	host, _, err := net.SplitHostPort(dialled)
	if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
		p.add("%s: is needed, because nobody can dial %q: a host name or an address that others reach", key, dialled)
	}
}
